using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Entries;
using Pinyon.Groups.Calls;
using Pinyon.Observation;
using Pinyon.Peers;

namespace Pinyon.Groups;

/// <summary>A group as the second level of an object cache: reads come with permits to keep them (R4).</summary>
internal sealed class SecondLevel(GroupCaller caller, ViewPublisher views, NodeContext node)
{
    private readonly MemberCalls _members = new(caller.Owner, views, node) { SkipsLost = true };

    public NodeContext Node => node;

    public GroupCounters Counters => caller.Owner.Counters;

    /// <inheritdoc cref="Owned.LoadRights.LoadTime"/>
    public long LoadTime => caller.Owner.Rights.LoadTime;

    /// <summary>What was cleared. Every member has these floors, also one that owns nothing.</summary>
    public EntryFloors Floors { get; } = caller.Owner.Floors;

    /// <summary>Asks the owner for an entry, and for a copy of it however seldom it is read.</summary>
    /// <param name="item">The key, with the version and flags of the entry that the caller has already.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>Found, unchanged or not found; without a permit it is good for this read alone.</returns>
    /// <exception cref="CacheException">The owner could not be asked.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<(PeerResult Result, CopyPermit? Permit)> ReadAsync(
        PeerItem item, CancellationToken cancellationToken)
    {
        // A key of this node needs no lease. A write marks the key's stripe, raises its stamp, and is then applied. If
        // the stripe is not marked, each write is over, or will raise the stamp that the permit has already read.
        caller.Owner.Counters.Gets.Add(1);
        GroupCopies? copies = item.IsHot ? caller.Owner.Copies : null;
        CopyPermit? permit = copies?.NewPermit(item.Key);
        var call = new OwnerCall(views.Current, PeerOperation.Get, [item], caller.NewDeadline());
        bool isOwn = call.View.IsMine(item.Key.Slot) && copies?.IsWritten(item.Key) == false;
        long sentAt = node.Time.Now;

        PeerResult result = await caller.AskAsync(call, cancellationToken);
        if (!isOwn && call.Lease is null) return (result, null);
        permit?.Grant(call.Lease, sentAt + Math.Min(result.CopyFor, EntryTimes.CopyLife));
        return (result, permit);
    }

    /// <inheritdoc cref="GroupCaller.AskAsync(PeerOperation, PeerItem, CancellationToken)"/>
    public ValueTask<PeerResult> AskAsync(
        PeerOperation operation, PeerItem item, CancellationToken cancellationToken) =>
        caller.AskAsync(operation, item, cancellationToken);

    /// <summary>Raises a floor at all members that are not down.</summary>
    /// <param name="tag">The tag; null: the floor of the whole group.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="CacheException">Some members did not do it; the message names them.</exception>
    public ValueTask ClearAsync(string? tag, CancellationToken cancellationToken) => tag is null
        ? _members.AskAllAsync(PeerOperation.Clear, default, caller.NewDeadline(), cancellationToken)
        : _members.AskAllAsync(PeerOperation.RemoveTag, new PeerItem(tag), caller.NewDeadline(), cancellationToken);
}
