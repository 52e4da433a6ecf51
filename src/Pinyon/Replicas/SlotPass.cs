using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Handoff;
using Pinyon.Routing;
using Pinyon.Store;

namespace Pinyon.Replicas;

/// <summary>Brings all entries of some slots to their next holders, in one pass over a group's store.</summary>
/// <param name="store">The group's entries.</param>
/// <param name="floors">What does not count any more.</param>
/// <param name="calls">How they are sent.</param>
/// <param name="node">This node.</param>
internal sealed class SlotPass(EntryStore store, EntryFloors floors, ReplicaCalls calls, NodeContext node) : ISlotSource
{
    // Keys are collected for each member and sent in calls (PassWindow), each with what the entry is at that moment.
    //
    // The keys that are read most go first: if time runs out, they are there.

    private const int KeysPerStep = 512;
    private const int MostHottest = 4_096;

    /// <summary>How often a member is asked again that has no room, or has yet to see the change.</summary>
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
            await Task.Yield();   // not on the thread of a lane, where replies to clients would wait
            position = store.Scan(position, KeysPerStep, node.Time.Now, ref found, ref found);
            await Task.WhenAll(windows.Values.Select(static window => window.SendFullAsync()));
        }
        while (position != 0 && moves.All.Any(move => move.IsWhole));

        // A member may be back before the other groups have ended.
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
        await Task.Yield();   // so that it is read and sent while the next keys are collected
        IReadOnlyList<ReplicaWrite> writes = move.IsInstead ? OwedTo(move.To, all) : all;
        for (int i = 0; i < MostTries && move.To.CanTake; i++)
        {
            writes = await calls.BringAsync(move.To, writes);
            if (writes.Count == 0)
            {
                moves.Count(all);
                return;
            }

            if (move.IsDeferred) break;   // the member has refused an earlier call to the end
            await Task.Delay(RetryAfter, node.TimeProvider);
        }

        move.IsDeferred = true;
        move.To.Missed.Add(calls, writes);
    }

    // Older entries are a replica's, and the owner may have removed them since.
    private ReplicaWrite[] OwedTo(MemberLink owner, ReplicaWrite[] all)
    {
        ulong since = owner.Missed.OwedSince(calls);
        SlotSet forHolder = owner.Missed.ForHolder.Slots;
        return [.. all
            .Where(write => write.Version >= since)
            .Select(write => write with { IsInstead = true, IsForHolder = forHolder.Contains(write.Key.Slot) })];
    }

    /// <summary>Wants no entry, and counts them.</summary>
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

    /// <summary>What a step of the pass has found.</summary>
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
            // A stand-in's load is not owed. If it expired on its way, it would be sent as a removal of the key.
            if (_isOwed && hasPrefix && calls.MayBeProvisional(write)) return;
            if (moves.NextHolderOf(write.Key.Slot) is { } next) windows[next].Add(write);
        }
    }
}
