using System.Runtime.InteropServices;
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
    // Keys are collected for each member and sent in calls that fit a lane, each with what the entry is at that moment.
    // One call is under way to each member, while the next keys are collected: with four, the p99 of clients doubled.
    // Only a node that leaves sends more, because it loses what it has not brought in time.
    //
    // The keys that are read most go first: if time runs out, they are there.

    private const int KeysPerStep = 4_096;
    private const int KeysPerCall = 512;
    private const int CallsWhileLeaving = 8;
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
        var found = new Found(moves);
        FindHottest(found);
        var underWay = moves.All.ToDictionary(move => move.To, _ => new Queue<Task>());
        int mostCalls = node.IsLeaving ? CallsWhileLeaving : 1;
        ulong position = 0;
        do
        {
            await Task.Yield();   // not on the thread of a lane, where replies to clients would wait
            position = store.Scan(position, KeysPerStep, node.Time.Now, ref found, ref found);
            foreach (SlotMove move in moves.All)
            {
                List<ReplicaWrite> writes = found.Writes[move.To];
                if (writes.Count < KeysPerCall && position != 0) continue;
                for (int first = 0; first < writes.Count; first += KeysPerCall)
                {
                    ReplicaWrite[] part = PartOf(writes, first);
                    if (underWay[move.To].Count == mostCalls) await underWay[move.To].Dequeue();
                    underWay[move.To].Enqueue(BringAsync(move, part, moves));
                }

                writes.Clear();
            }
        }
        while (position != 0 && moves.All.Any(move => move.IsWhole));

        await Task.WhenAll(underWay.Values.SelectMany(static calls => calls));
    }

    private static ReplicaWrite[] PartOf(List<ReplicaWrite> writes, int first) =>
        CollectionsMarshal.AsSpan(writes).Slice(first, Math.Min(KeysPerCall, writes.Count - first)).ToArray();

    private void FindHottest(Found found)
    {
        foreach (HotKey hot in store.Hottest(MostHottest, node.Time.Now))
        {
            var key = new CacheKey(hot.Key);
            if (!store.TryPin(key.Entry, node.Time.Now, out EntryPin? pin)) continue;
            using (pin) found.Add(new ReplicaWrite(key, pin.Info.Version));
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

            await Task.Delay(RetryAfter, node.TimeProvider);
        }

        move.IsDeferred = true;
        move.To.Missed.Add(calls, writes);
    }

    // Older entries are a replica's, and the owner may have removed them since. A load must not beat its writes (R3).
    private ReplicaWrite[] OwedTo(MemberLink owner, ReplicaWrite[] all)
    {
        ulong since = owner.Missed.OwedSince(calls);
        SlotSet forHolder = owner.Missed.ForHolder.Slots;
        return [.. all
            .Where(write => write.Version >= since && !calls.IsProvisional(write.Key))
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
    private sealed class Found(SlotMoves moves) : IEntryFilter, IScanSink
    {
        public Dictionary<MemberLink, List<ReplicaWrite>> Writes { get; } =
            moves.All.ToDictionary(move => move.To, _ => new List<ReplicaWrite>());

        public uint Readers(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
            moves.NextHolderOf(KeySlot.Of(key)) is null ? 0u : 1u;

        public void Visit(scoped in ScannedEntry entry)
        {
            Add(new ReplicaWrite(new CacheKey(entry.Key.ToArray()), entry.Info.Version, entry.Info.IsTombstone)
            {
                Bytes = entry.Info.IsTombstone ? 0 : entry.Key.Length + (int)entry.Info.Length,
            });
        }

        public void Add(in ReplicaWrite write)
        {
            if (moves.NextHolderOf(write.Key.Slot) is { } next) Writes[next].Add(write);
        }
    }
}
