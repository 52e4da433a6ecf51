using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Handoff;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Replicas;

/// <summary>Calls that bring entries of a group to one replica: for a write that waits, or later (R9).</summary>
/// <param name="options">The group.</param>
/// <param name="entries">What it has here.</param>
/// <param name="views">The cluster.</param>
/// <param name="moves">Slots on their way to other members.</param>
/// <param name="node">This node.</param>
/// <param name="patience">How long a replica has to take what it is sent.</param>
internal sealed class ReplicaCalls(
    GroupOptions options,
    ReplicaEntries entries,
    ViewPublisher views,
    CurrentMoves moves,
    NodeContext node,
    TimeSpan patience)
    : IReplicaSource, IDisposable
{
    /// <summary>How long a replica has to take what it has missed. Nothing waits for it.</summary>
    private static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(3);

    /// <summary>Before a write follows `moved`: during a handoff the two members name each other.</summary>
    private static readonly TimeSpan RedirectPause = TimeSpan.FromMilliseconds(100);

    /// <summary>Bytes of keys and values after which a call is full; one item more is less than what peers accept.
    /// </summary>
    private const long FullCall = 4 << 20;

    private const int UsualItems = 512;

    private readonly CancellationTokenSource _ended = new();

    public string Group => options.Name;

    /// <summary>How many members keep an entry besides its owner.</summary>
    public int Replicas => options.ReplicaCount;

    /// <summary>Entries that replicas have taken, once for each replica.</summary>
    public Counter Kept { get; } = new();

    /// <summary>Those that a replica did not take.</summary>
    public Counter Skipped { get; } = new();

    /// <summary>Whether a replica did not answer, had no room, or refused because it sees another view. Busy with a
    /// version is no miss: the replica has a later write that it made as a stand-in.</summary>
    public static bool IsMissed(PeerResult? result) =>
        result is null or { Status: PeerStatus.Moved } or { Status: PeerStatus.Busy, Version: 0 };

    /// <summary>The other members that are to have a write. A stand-in owes it to the owner, and while that is down to
    /// every replica: the owner may never return.</summary>
    public List<MemberLink> KeepersOf(ClusterView view, in ReplicaWrite write)
    {
        int slot = write.Key.Slot;
        bool isBehindAll = write.IsInstead && view.LinksBefore(slot).Count() > Replicas
            && (Replicas == 0 || view.LinkToOwner(slot) is { State: LinkState.Down });
        return view.OthersOf(slot, isBehindAll ? Replicas + 1 : Replicas);
    }

    /// <summary>Sends a replica what a caller waits for.</summary>
    /// <returns>A result for each; null for one that was not answered in time.</returns>
    public Task<PeerResult?[]> AskAsync(MemberLink replica, ReplicaWrite[] writes, Deadline until) =>
        AskAsync(replica, writes, isLate: false, until.Remaining, pace: null, CancellationToken.None);

    /// <inheritdoc/>
    public void Miss(MemberLink replica, IReadOnlyList<ReplicaWrite> missed)
    {
        if (missed.Count == 0) return;
        Skipped.Add(missed.Count);
        replica.Missed.Add(this, missed);
    }

    /// <inheritdoc/>
    public void Redirect(IReadOnlyList<ReplicaWrite> writes)
    {
        if (views.IsEnded) return;
        foreach (ReplicaWrite write in writes) SendToHolder(views.Current.LinkToOwner(write.Key.Slot), write);
    }

    /// <inheritdoc/>
    public void Redirect(SlotSet slots, ulong since)
    {
        if (views.IsEnded) return;
        ClusterView view = views.Current;
        foreach (MemberLink owner in view.Links) owner.Missed.Owe(this, slots & view.OwnedBy(owner), since);
    }

    /// <inheritdoc/>
    public async Task SendAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        Miss(replica, await CatchUpAsync(replica, writes, patience));

    /// <inheritdoc/>
    public Task<IReadOnlyList<ReplicaWrite>> CatchUpAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        CatchUpAsync(replica, writes, CatchUpTime);

    /// <summary>The same for a pass over whole slots, which keeps to the node's rate.</summary>
    public Task<IReadOnlyList<ReplicaWrite>> BringAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        CatchUpAsync(replica, writes, CatchUpTime, node.Handoff);

    /// <inheritdoc cref="ReplicaEntries.MayBeProvisional"/>
    public bool MayBeProvisional(in ReplicaWrite write) => entries.MayBeProvisional(write);

    /// <summary>Ends what is being sent, unless a caller waits for it.</summary>
    public void Dispose() => _ended.Cancel();

    private async Task<IReadOnlyList<ReplicaWrite>> CatchUpAsync(
        MemberLink replica, IReadOnlyList<ReplicaWrite> writes, TimeSpan timeout, Pace? pace = null)
    {
        try
        {
            return [.. await SendPartAsync(isForHolder: false), .. await SendPartAsync(isForHolder: true)];
        }
        catch (Exception fault) when (fault is OperationCanceledException or ObjectDisposedException)
        {
            return _ended.IsCancellationRequested ? [] : writes;   // the node has ended, or the link
        }

        async Task<ReplicaWrite[]> SendPartAsync(bool isForHolder)
        {
            ReplicaWrite[] sent = PartOf(writes, replica, isForHolder);
            if (sent.Length == 0) return [];
            PeerResult?[] results = await AskAsync(replica, sent, isLate: true, timeout, pace, _ended.Token);
            if (pace is not null && HoldsMovingSlot(replica, sent[0], results[0])) moves.All?.Pace?.End();
            if (!Array.Exists(results, IsMissed)) return [];
            if (isForHolder && replica.State is not LinkState.Down) await views.DelayAsync(RedirectPause);
            return [.. sent.Where((write, i) => IsMissed(results[i]) && !TryFollow(replica, write, results[i]))];
        }
    }

    // If true, both members answer for the slot, and the rest has to move at full speed.
    private bool HoldsMovingSlot(MemberLink receiver, in ReplicaWrite write, PeerResult? result) =>
        result is { Status: PeerStatus.Stored or PeerStatus.ConditionFailed, Flags: not ReplicaIntake.SlotAwaited }
        && moves.NextHolderOf(write.Key.Slot) == receiver;

    // Avoids a copy when all writes match, which is usual in a pass.
    private ReplicaWrite[] PartOf(IReadOnlyList<ReplicaWrite> writes, MemberLink replica, bool isForHolder)
    {
        Predicate<ReplicaWrite> isSent = write => write.IsForHolder == isForHolder && IsFor(replica, write);
        ReplicaWrite[] all = writes as ReplicaWrite[] ?? [.. writes];
        return Array.TrueForAll(all, isSent) ? all : Array.FindAll(all, isSent);
    }

    // The owner may have given the slot away, and end in a moment: the write goes where the slot has gone. If that
    // member is lost, it goes back to the owner.
    private bool TryFollow(MemberLink asked, in ReplicaWrite write, PeerResult? result)
    {
        if (!write.IsForHolder) return false;
        ClusterView view = views.Current;
        if (result is { Status: PeerStatus.Moved } && view.IsMine(write.Key.Slot))
        {
            SendToHolder(holder: null, write);
            return true;
        }

        MemberLink? next = result switch
        {
            { Status: PeerStatus.Moved, Owner: { } named } => view.Find(named.Name),
            _ => asked.State is LinkState.Down ? view.LinkToOwner(write.Key.Slot) : null,
        };
        if (next is null or { State: LinkState.Down } || next == asked) return false;
        SendToHolder(next, write);
        return true;
    }

    /// <param name="holder">The slot's holder; null if it is this node, whose replicas then get the write.</param>
    /// <param name="write">What this node has written in place of the owner.</param>
    public void SendToHolder(MemberLink? holder, in ReplicaWrite write)
    {
        List<MemberLink> members = holder is null ? views.Current.OthersOf(write.Key.Slot, Replicas) : [holder];
        ReplicaWrite[] next = [write with { IsForHolder = holder is not null }];
        foreach (MemberLink member in members) member.Missed.Add(this, next);
    }

    /// <summary>Whether a member is to have a key: as its owner, as a replica or as its next holder. Keys of a slot
    /// that this node no longer keeps are not sent.</summary>
    private bool IsFor(MemberLink replica, in ReplicaWrite write)
    {
        ClusterView view = views.Current;
        int slot = write.Key.Slot;
        if (write.IsForHolder) return true;
        if (moves.NextHolderOf(slot) == replica || (Replicas > 0 && view.States.Spare.Contains(slot))) return true;
        return (write.IsInstead || view.Keeps(slot, options.ReplicaCount))
            && (view.LinkToOwner(slot) == replica || KeepersOf(view, write).Contains(replica));
    }

    /// <summary>Asks a replica to take entries, in calls of a few megabytes, and counts what it took.</summary>
    /// <returns>A result for each; null for one that was not answered in time.</returns>
    private async Task<PeerResult?[]> AskAsync(
        MemberLink replica,
        ReplicaWrite[] writes,
        bool isLate,
        TimeSpan timeout,
        Pace? pace,
        CancellationToken cancellationToken)
    {
        var results = new PeerResult?[writes.Length];
        if (replica.State is LinkState.Down) return results;   // do not read what cannot be sent
        var call = new ReplicaCall(options.Name, replica, views, node)
        {
            IsLate = isLate,
            IsForHolder = writes is [{ IsForHolder: true }, ..],
            Until = Deadline.After(timeout, node.TimeProvider),
        };
        try
        {
            for (int next = 0; next < writes.Length;)
            {
                if (isLate) call.Until = Deadline.After(timeout, node.TimeProvider);
                long sent = call.Sent;
                PeerItem[] items = ReadFrom(writes.AsSpan(next));
                if (items.Length > 0)
                {
                    await call.AskAsync(items, new(results, next, items.Length), cancellationToken);
                    next += items.Length;
                }
                else
                {
                    results[next] = await call.AskAsync(writes[next], entries, cancellationToken);
                    next++;
                }

                if (pace is not null) await pace.PayAsync(call.Sent - sent, cancellationToken);
            }
        }
        catch (PeerException)
        {
            // What was answered before counts.
        }

        HandOver(replica, writes, results);
        Count(results);
        return results;
    }

    private void Count(PeerResult?[] results)
    {
        (int kept, int skipped) = (0, 0);
        foreach (ref readonly PeerResult? result in results.AsSpan())
        {
            if (result is { Status: PeerStatus.Stored }) kept++;
            if (result is { Status: PeerStatus.TooLarge or PeerStatus.NoSuchGroup or PeerStatus.Late }) skipped++;
        }

        Kept.Add(kept);
        Skipped.Add(skipped);
    }

    /// <summary>An owner is back and has what was written in its place: it is the only one to keep it again.</summary>
    private void HandOver(MemberLink owner, ReplicaWrite[] writes, PeerResult?[] results)
    {
        ClusterView view = views.Current;
        for (int i = 0; i < results.Length; i++)
        {
            if (writes[i] is not { IsInstead: true, Key.Slot: var slot }) continue;
            if (!IsMissed(results[i]) && view.LinkToOwner(slot) == owner
                && results[i] is not { Flags: ReplicaIntake.SlotAwaited }
                && !view.Keeps(slot, options.ReplicaCount) && !view.IsBroughtBack(slot))
            {
                entries.Forget(writes[i]);
            }
        }
    }

    /// <summary>The entries of one call, up to the first long value; none: the next one is long.</summary>
    private PeerItem[] ReadFrom(ReadOnlySpan<ReplicaWrite> writes)
    {
        var items = new PeerItem[Math.Min(writes.Length, UsualItems)];
        int count = 0;
        for (long bytes = 0; count < writes.Length && bytes < FullCall; count++)
        {
            if (count == items.Length) Array.Resize(ref items, Math.Min(writes.Length, 2 * count));
            if (!entries.TryRead(writes[count], out items[count])) break;
            bytes += items[count].Key.Bytes.Length + items[count].Value.Length;
        }

        return count == items.Length ? items : items[..count];
    }
}
