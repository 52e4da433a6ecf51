using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Handoff;
using Pinyon.Routing;
using Pinyon.Store;

namespace Pinyon.Replicas;

/// <summary>
/// Streams all of one group's entries in a set of slots to other members, in a single scan of the group's store. Used
/// for slot migration and replica resync.
/// </summary>
/// <param name="store">The group's store.</param>
/// <param name="floors">The group's invalidation watermarks.</param>
/// <param name="calls">Sends the batches of entries.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class SlotPass(EntryStore store, EntryFloors floors, ReplicaCalls calls, NodeContext node) : ISlotSource
{
    // The scan collects keys for each target member, and a PassWindow sends them in batches. Each entry is read when
    // its batch is sent, so the target receives the latest state.
    //
    // The most frequently read keys are sent first, so that they survive even if the migration times out.

    private const int KeysPerStep = 512;
    private const int MostHottest = 4_096;

    /// <summary>
    /// The maximum number of attempts to send a batch to a member that has no space or has not received the view change
    /// yet.
    /// </summary>
    private const int MostTries = 50;

    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(100);

    public string Name => calls.Group;

    public int Replicas => calls.Replicas;

    public bool IsEmpty => store.Statistics is { Entries: 0, Tombstones: 0 } && floors is { Group: 0, Tags: 0 };

    public void DropUpTo(SlotSet slots, ulong version) => floors.RaiseSlots(slots, version);

    public SlotSet ForgottenSince(SlotSet slots, ulong version) =>
        slots.Where(slot => store.FloorAt(slot % store.Floors) >= version);

    public void Owe(MemberLink owner, SlotSet slots) => owner.Missed.Owe(calls, slots, since: 1);

    public long CountOf(SlotSet slots)
    {
        var count = new Count(slots);
        ulong position = 0;
        do position = store.Scan(position, KeysPerStep, node.Time.Now, ref count, ref count);
        while (position != 0);
        return count.Entries;
    }

    public async Task BringAsync(SlotMoves moves)
    {
        var windows = moves.All.ToDictionary(
            move => move.To, move => new PassWindow(writes => BringAsync(move, writes, moves), moves.Pace, node));
        var found = new Found(moves, windows, calls);
        FindHottest(found);
        ulong position = 0;
        do
        {
            await Task.Yield(); // Do not scan on a peer connection's thread, where that would delay replies to clients.
            position = store.Scan(position, KeysPerStep, node.Time.Now, ref found, ref found);
            await Task.WhenAll(windows.Values.Select(static window => window.SendFullAsync()));
        }
        while (position != 0 && moves.All.Any(move => move.IsWhole));

        // Mark an incomplete scan as aborted, because the target may become reachable again before the other groups
        // finish.
        foreach (SlotMove move in moves.All.Where(_ => position != 0)) move.IsCutShort = true;
        await Task.WhenAll(windows.Values.Select(static window => window.FlushAsync()));
    }

    private void FindHottest(Found found)
    {
        foreach (HotKey hot in store.Hottest(MostHottest, node.Time.Now))
        {
            var key = new CacheKey(hot.Key);
            if (!store.TryPin(key.Entry, node.Time.Now, out EntryPin? pin)) continue;
            using (pin) found.Add(new ReplicaWrite(key, pin.Info.Version), hasPrefix: pin.Info.Mark);
        }
    }

    private async Task BringAsync(SlotMove move, ReplicaWrite[] all, SlotMoves moves)
    {
        await Task.Yield(); // Yield so that this batch is read and sent while the scan collects the next keys.
        IReadOnlyList<ReplicaWrite> writes = move.IsInstead ? OwedTo(move.To, all) : all;
        for (int i = 0; i < MostTries && move.To.CanTake; i++)
        {
            writes = await calls.BringAsync(move.To, writes);
            if (writes.Count == 0)
            {
                moves.Count(all);
                return;
            }

            // Do not retry, because an earlier batch to this member has already failed all of its attempts.
            if (move.IsDeferred) break;
            await Task.Delay(RetryAfter, node.TimeProvider);
        }

        move.IsDeferred = true;
        move.To.Missed.Add(calls, writes);
    }

    // Selects the writes that must be returned to the owner. Entries below the resync's minimum version are only
    // replicas, and the owner may have removed them since.
    private ReplicaWrite[] OwedTo(MemberLink owner, ReplicaWrite[] all)
    {
        ulong since = owner.Missed.OwedSince(calls);
        SlotSet forHolder = owner.Missed.ForHolder.Slots;
        return [.. all
            .Where(write => write.Version >= since)
            .Select(write => write with { IsInstead = true, IsForHolder = forHolder.Contains(write.Key.Slot) })];
    }

    /// <summary>A scan filter that counts the entries in some slots without reading them.</summary>
    private sealed class Count(SlotSet slots) : IEntryFilter, IScanSink
    {
        public long Entries { get; private set; }

        public uint Readers(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info)
        {
            if (!info.IsTombstone && slots.Contains(KeySlot.Of(key))) Entries++;
            return 0;
        }

        public void Visit(scoped in ScannedEntry entry)
        {
        }
    }

    /// <summary>
    /// A scan filter and sink that adds each key of a migrating slot to the send window of the slot's target.
    /// </summary>
    private sealed class Found(SlotMoves moves, Dictionary<MemberLink, PassWindow> windows, ReplicaCalls calls)
        : IEntryFilter, IScanSink
    {
        private readonly bool _isOwed = moves.All is [{ IsInstead: true }];

        public uint Readers(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
            moves.NextHolderOf(KeySlot.Of(key)) is null ? 0u : 1u;

        public void Visit(scoped in ScannedEntry entry)
        {
            var write = new ReplicaWrite(new CacheKey(entry.Key.ToArray()), entry.Info.Version, entry.Info.IsTombstone)
            {
                Bytes = entry.Info.IsTombstone ? 0 : entry.Key.Length + (int)entry.Info.Length,
            };
            Add(write, hasPrefix: entry.Info is { Mark: true, IsTombstone: false });
        }

        public void Add(in ReplicaWrite write, bool hasPrefix)
        {
            // Skip entries that this node loaded as a fallback; only writes go back to the owner as hints. A loaded
            // entry could expire before it is sent, and the owner would then receive a delete for the key.
            if (_isOwed && hasPrefix && calls.MayBeProvisional(write)) return;
            if (moves.NextHolderOf(write.Key.Slot) is { } next) windows[next].Add(write);
        }
    }
}
