using Pinyon.Cluster;
using Pinyon.Routing;

namespace Pinyon.Migration;

/// <summary>
/// Selects the members that should own and replicate each slot. They are the first members of the slot's preference
/// list, skipping those that are leaving or unreachable.
/// </summary>
internal sealed class Placement
{
    private readonly SlotTable _table;
    private readonly Presence[] _presences;
    private readonly Dictionary<string, SlotSet> _preferred;
    private (SlotSet Slots, Dictionary<string, SlotSet>?[] ByReplicaCount) _copies = (SlotSet.Empty, []);

    /// <summary>Computes the preferred owners.</summary>
    /// <param name="slots">The slots to place.</param>
    /// <param name="table">The preference lists.</param>
    /// <param name="presences">The presence of each member of the table. A leaving member counts as absent.</param>
    public Placement(SlotSet slots, SlotTable table, Presence[] presences)
    {
        _table = table;
        _presences = presences;
        _preferred = SelectFirst(slots, count: 1, (member, _) => presences[member] is Presence.Up or Presence.Unknown);
    }

    /// <summary>Whether any member can own slots.</summary>
    public bool HasPreferredOwners => _preferred.Count > 0;

    /// <summary>Returns whether this placement was computed from the given inputs.</summary>
    public bool Matches(SlotTable table, Presence[] presences) =>
        table == _table && presences.AsSpan().SequenceEqual(_presences);

    /// <summary>Returns the slots in which a member is the first one that is neither leaving nor unreachable.</summary>
    public SlotSet GetPreferred(string member) => _preferred.GetValueOrDefault(member, SlotSet.Empty);

    /// <summary>
    /// Returns the subset of <paramref name="slots"/> that a member should store, as owner or replica, in a group with
    /// the given replica count. A member that is down but not absent keeps its place.
    /// </summary>
    public SlotSet GetCopies(string member, SlotSet slots, int replicaCount)
    {
        if (!slots.Equals(_copies.Slots) || _copies.ByReplicaCount.Length == 0)
        {
            _copies = (slots, new Dictionary<string, SlotSet>?[GroupOptions.MaxReplicaCount + 1]);
        }

        Dictionary<string, SlotSet> copies = _copies.ByReplicaCount[replicaCount] ??=
            SelectFirst(slots, replicaCount + 1, (index, _) => _presences[index] is not Presence.Absent);
        return copies.GetValueOrDefault(member, SlotSet.Empty) | (GetPreferred(member) & slots);
    }

    /// <summary>Assigns each slot to the first member in its preference list that has a complete copy of it.</summary>
    /// <param name="slots">The slots to assign.</param>
    /// <param name="getComplete">Returns the slots of which a member has a complete copy.</param>
    public Dictionary<string, SlotSet> SelectFirstCopies(SlotSet slots, Func<string, SlotSet> getComplete)
    {
        if (slots.IsEmpty) return [];
        SlotSet[] complete = [.. _table.Members.Members.Select(member => getComplete(member.Name))];
        SlotSet copied = complete.Aggregate(SlotSet.Empty, (all, each) => all | (each & slots));
        return SelectFirst(copied, count: 1, (member, slot) => complete[member].Contains(slot));
    }

    // Returns the slots of each member that is among the first `count` eligible members of a slot's preference list.
    private Dictionary<string, SlotSet> SelectFirst(SlotSet slots, int count, Func<int, int, bool> isEligible)
    {
        var selected = new SlotSet.Builder?[_presences.Length];
        var rankedFor = new int[_presences.Length];
        foreach (int slot in slots)
        {
            // Beyond the last fallback node, the members follow in a rotating order. Their real ranks would take
            // seconds to compute in a large cluster.
            int rankCount = Math.Min(ClusterView.MaxFallbackNodes + 1, selected.Length);
            for (int rank = 0, found = 0; found < count && rank < rankCount + selected.Length; rank++)
            {
                int member = rank < rankCount ? _table.MemberAt(slot, rank) : (slot + rank) % selected.Length;
                if (rankedFor[member] == slot + 1) continue;
                rankedFor[member] = slot + 1;
                if (!isEligible(member, slot)) continue;
                (selected[member] ??= new SlotSet.Builder()).Add(slot);
                found++;
            }
        }

        return selected.Index()
            .Where(each => each.Item is not null)
            .ToDictionary(each => _table.Members.Members[each.Index].Name, each => each.Item!.ToSet());
    }
}
