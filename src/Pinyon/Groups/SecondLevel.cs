using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Entries;
using Pinyon.Groups.Calls;
using Pinyon.Observation;
using Pinyon.Peers;

namespace Pinyon.Groups;

/// <summary>
/// Exposes a group as the distributed tier (L2) of an in-process object cache (L1). Reads return a change token that
/// indicates how long the L1 object remains valid.
/// </summary>
internal sealed class SecondLevel(GroupCaller caller, ViewPublisher views, NodeContext node)
{
    private readonly MemberCalls _members = new(caller.Owner, views, node) { SkipsLost = true };

    public NodeContext Node => node;

    public GroupCounters Counters => caller.Owner.Counters;

    /// <inheritdoc cref="Owned.LoadRights.LoadTime"/>
    public long LoadTime => caller.Owner.Rights.LoadTime;

    /// <summary>
    /// The group's invalidation watermarks, which record clears and tag removals. Every member has them, including lite
    /// members.
    /// </summary>
    public EntryFloors Floors { get; } = caller.Owner.Floors;

    /// <summary>
    /// Reads an entry from its owner, and requests permission to cache it in L1 even if the key is rarely read.
    /// </summary>
    /// <param name="item">The key, with the version and flags of the entry that the caller already has, if any.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>
    /// The result (found, unchanged or not found) and a change token. If the token is null, the result must not be
    /// cached.
    /// </returns>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<(PeerResult Result, CopyPermit? Permit)> ReadAsync(
        PeerItem item, CancellationToken cancellationToken)
    {
        // A key that this node owns needs no read lease. A write first marks the key's stripe, then increments the
        // key's change counter, and is then applied. So if the stripe is unmarked after the token was created, every
        // write has either completed or will still increment the counter and invalidate the token.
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

    /// <summary>Invalidates the entries with a tag, or the whole group, on all reachable members.</summary>
    /// <param name="tag">The tag to invalidate, or null to clear the whole group.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <exception cref="CacheException">The operation failed on some members, which the message lists.</exception>
    public ValueTask ClearAsync(string? tag, CancellationToken cancellationToken) => tag is null
        ? _members.AskAllAsync(PeerOperation.Clear, default, caller.NewDeadline(), cancellationToken)
        : _members.AskAllAsync(PeerOperation.RemoveTag, new PeerItem(tag), caller.NewDeadline(), cancellationToken);
}
