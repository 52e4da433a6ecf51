using Pinyon.Placement;
using Pinyon.Views;

namespace Pinyon.Migration;

/// <summary>
/// Selects the members that should own and replicate each slot. They are the first members of the slot's preference
/// list, skipping those that are leaving or unreachable.
/// </summary>
internal sealed class OwnerSelector
{
    private readonly SlotTable _table;
    private readonly Presence[] _presences;
    private readonly Dictionary<string, SlotSet> _preferred;
    private readonly Dictionary<int, Dictionary<string, SlotSet>> _allCopies = [];
    private (SlotSet Slots, Dictionary<string, SlotSet>?[] ByReplicaCount) _copies = (SlotSet.Empty, []);

    /// <summary>Computes the preferred owners.</summary>
    /// <param name="slots">The slots to place.</param>
    /// <param name="table">The preference lists.</param>
    /// <param name="presences">The presence of each member of the table. A leaving member counts as absent.</param>
    public OwnerSelector(SlotSet slots, SlotTable table, Presence[] presences)
    {
        _table = table;
        _presences = presences;
        _preferred = SelectFirst(slots, count: 1, WithPresence(each => each is Presence.Up or Presence.Unknown));
    }

    /// <summary>Whether any member can own slots.</summary>
    public bool HasPreferredOwners => _preferred.Count > 0;

    /// <summary>The length of a preference list, without the members that follow in the order of the ring.</summary>
    private int RankCount => Math.Min(ClusterView.MaxFallbackNodes + 1, _presences.Length);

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

        Dictionary<string, SlotSet> copies =
            _copies.ByReplicaCount[replicaCount] ??= SelectCopiesAndOwners(slots, replicaCount);
        return copies.GetValueOrDefault(member, SlotSet.Empty);
    }

    /// <summary>Returns how many of all slots a member should store in a group with the given replica count.</summary>
    public int CountCopies(string member, int replicaCount)
    {
        if (!_allCopies.TryGetValue(replicaCount, out Dictionary<string, SlotSet>? copies))
        {
            copies = SelectCopies(SlotSet.All, replicaCount);
            _allCopies[replicaCount] = copies;
        }

        return copies.GetValueOrDefault(member, SlotSet.Empty).Count;
    }

    /// <summary>Assigns each slot to the first member in its preference list that has a complete copy of it.</summary>
    /// <param name="slots">The slots to assign.</param>
    /// <param name="getComplete">Returns the slots of which a member has a complete copy.</param>
    public Dictionary<string, SlotSet> SelectFirstCopies(SlotSet slots, Func<string, SlotSet> getComplete)
    {
        if (slots.IsEmpty) return [];
        SlotSet[] complete = [.. _table.Members.Members.Select(member => getComplete(member.Name) & slots)];

        // Only the slots with several copies need their preference lists.
        SlotSet copied = SlotSet.Empty;
        SlotSet contested = SlotSet.Empty;
        foreach (SlotSet copy in complete)
        {
            contested |= copied & copy;
            copied |= copy;
        }

        Dictionary<string, SlotSet> heirs = SelectFirst(contested, count: 1, complete);
        foreach ((Member member, SlotSet copy) in _table.Members.Members.Zip(complete))
        {
            heirs[member.Name] = heirs.GetValueOrDefault(member.Name, SlotSet.Empty) | (copy - contested);
        }

        return heirs;
    }

    private Dictionary<string, SlotSet> SelectCopiesAndOwners(SlotSet slots, int replicaCount)
    {
        Dictionary<string, SlotSet> copies = SelectCopies(slots, replicaCount);
        foreach ((string member, SlotSet preferred) in _preferred)
        {
            copies[member] = copies.GetValueOrDefault(member, SlotSet.Empty) | (preferred & slots);
        }

        return copies;
    }

    private Dictionary<string, SlotSet> SelectCopies(SlotSet slots, int replicaCount) =>
        SelectFirst(slots, replicaCount + 1, WithPresence(each => each is not Presence.Absent));

    private SlotSet[] WithPresence(Func<Presence, bool> isEligible) =>
        Array.ConvertAll(_presences, presence => isEligible(presence) ? SlotSet.All : SlotSet.Empty);

    // Returns the slots of each member that is among the first `count` eligible members of a slot's preference list.
    // `eligible` has the slots for which each member is eligible. Each slot needs enough eligible members.
    private Dictionary<string, SlotSet> SelectFirst(SlotSet slots, int count, SlotSet[] eligible)
    {
        SlotSet[] selected = [.. eligible.Select(_ => SlotSet.Empty)];
        count = Math.Min(count, eligible.Count(each => !each.IsEmpty));

        // lacking[n] has the slots that need more than n further members.
        SlotSet[] lacking = [.. Enumerable.Repeat(slots, count), SlotSet.Empty];
        for (int rank = 0; !lacking[0].IsEmpty; rank++)
        {
            SlotSet[] added = rank < RankCount
                ? [.. GroupByMember(lacking[0], rank)]
                : lacking[0].Partition(eligible.Length, FindNextMember);
            for (int member = 0; member < added.Length; member++)
            {
                added[member] = (added[member] & eligible[member]) - selected[member];
                selected[member] |= added[member];
            }

            var found = SlotSet.Union(added, each => each);
            for (int n = 0; n < count; n++) lacking[n] = (lacking[n] - found) | lacking[n + 1];
        }

        return selected.Index()
            .Where(each => !each.Item.IsEmpty)
            .ToDictionary(each => _table.Members.Members[each.Index].Name, each => each.Item);

        // The order of the ring does not change when other members join or leave, so these slots move only once.
        int FindNextMember(int slot) =>
            _table.FindNextMember(slot, member => eligible[member].Contains(slot) && !selected[member].Contains(slot));
    }

    // Returns, for each member, the subset of the slots that have the member at the given rank.
    private IEnumerable<SlotSet> GroupByMember(SlotSet slots, int rank)
    {
        // Selecting whole sets is much faster than selecting each slot, but computes the rank for all slots.
        if (rank > 0 && _table.IsLargeCluster) return _table.GroupByMember(slots, rank);
        return Enumerable.Range(0, _presences.Length).Select(member => _table.SlotsAtRank(member, rank) & slots);
    }
}
