using Pinyon.Cluster;
using Pinyon.Observation;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>Slots that this node holds and is bringing to their next holders.</summary>
internal sealed class SlotMoves
{
    private static readonly TimeSpan LogInterval = TimeSpan.FromSeconds(5);

    /// <summary>By slot: its place in <see cref="All"/>, from 1; 0 = it is not moving.</summary>
    private readonly ushort[] _places = new ushort[KeySlot.Count];

    private readonly Lock _lock = new();

    /// <summary>By slot; null until something was brought.</summary>
    private (int Entries, long Bytes)[]? _brought;

    /// <param name="all">One for each member.</param>
    public SlotMoves(IReadOnlyList<SlotMove> all)
    {
        All = all;
        for (int i = 0; i < all.Count; i++)
        {
            foreach (int slot in all[i].Slots) _places[slot] = (ushort)(i + 1);
        }
    }

    /// <summary>One for each member.</summary>
    public IReadOnlyList<SlotMove> All { get; }

    /// <summary>Slows the passes over all groups; null for full speed.</summary>
    public BackgroundPace? Pace { get; init; }

    /// <summary>The member that a slot is being brought to; null: it is not moving.</summary>
    public MemberLink? NextHolderOf(int slot) => _places[slot] is > 0 and var place ? All[place - 1].To : null;

    /// <summary>Counts entries that have arrived.</summary>
    public void Count(ReplicaWrite[] writes)
    {
        lock (_lock)
        {
            _brought ??= new (int, long)[KeySlot.Count];
            foreach (ref readonly ReplicaWrite write in writes.AsSpan())
            {
                ref (int Entries, long Bytes) sum = ref _brought[write.Key.Slot];
                if (write.Bytes > 0) sum = (sum.Entries + 1, sum.Bytes + write.Bytes);
            }
        }
    }

    /// <summary>The entries of some slots that were brought so far, and the bytes of their keys and values.</summary>
    public (long Entries, long Bytes) CountOf(SlotSet slots)
    {
        lock (_lock)
        {
            (long entries, long bytes) = (0, 0);
            if (_brought is null) return (entries, bytes);
            foreach (int slot in slots)
            {
                entries += _brought[slot].Entries;
                bytes += _brought[slot].Bytes;
            }

            return (entries, bytes);
        }
    }

    /// <summary>Logs regularly how much was brought, until the timer is disposed.</summary>
    public ITimer LogProgress(NodeContext node) => node.TimeProvider.CreateTimer(
        _ =>
        {
            (long entries, long bytes) = CountOf(SlotSet.All);
            NodeLog.StillBringing(node.Logger, entries, bytes);
        },
        state: null,
        LogInterval,
        LogInterval);

    /// <summary>The slots that this node holds and others are to have, by their next holders.</summary>
    /// <param name="view">What this node holds, and who shall own it.</param>
    /// <param name="isLeaving">Whether all of it goes: what is this node's own, to the next member in its order.
    /// </param>
    public static Dictionary<MemberLink, SlotSet> Due(ClusterView view, bool isLeaving) =>
        ByNextHolder(view, isLeaving ? view.Mine : view.Mine - view.Owned, isLeaving);

    /// <summary>Groups slots by their next holders, and omits those that have none.</summary>
    public static Dictionary<MemberLink, SlotSet> ByNextHolder(ClusterView view, SlotSet left, bool isLeaving)
    {
        Dictionary<MemberLink, SlotSet> due = [];
        while (!left.IsEmpty)
        {
            // A link may go down at any time, so that a member comes twice.
            MemberLink? next = NextHolderOf(view, left.Slots().First(), isLeaving);
            SlotSet slots = left.Where(slot => NextHolderOf(view, slot, isLeaving) == next);
            if (next is not null && !slots.IsEmpty) due[next] = due.GetValueOrDefault(next, SlotSet.Empty) | slots;
            left -= slots;
        }

        return due;
    }

    /// <summary>The next holder of a slot of this node: the first member in its order that can take it. Null if that
    /// is this node, or there is none.</summary>
    public static MemberLink? NextHolderOf(ClusterView view, int slot, bool isLeaving)
    {
        for (int rank = 0; rank < view.Members.Length; rank++)
        {
            MemberLink? link = view.LinkAt(slot, rank);
            if (link is { CanTake: true }) return link;
            if (link is null && !isLeaving) return null;
        }

        return null;
    }
}
