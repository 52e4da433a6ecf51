using System.Collections.Immutable;

namespace Pinyon.Membership;

/// <summary>An immutable list of the cluster's members at one point in time, sorted by name.</summary>
public sealed class MembershipSnapshot
{
    private readonly Lazy<MembershipSnapshot?> _slotOwners;

    /// <summary>Creates a snapshot from a set of members.</summary>
    /// <param name="members">The members, in any order. Members that have left or are dead may be included.</param>
    /// <exception cref="ArgumentException">
    /// <paramref name="members"/> is empty, or two members have the same name.
    /// </exception>
    public MembershipSnapshot(IEnumerable<Member> members)
    {
        Members = [.. members.OrderBy(member => member.Name, StringComparer.Ordinal)];
        _slotOwners = new Lazy<MembershipSnapshot?>(FindSlotOwners);
        if (Members.IsEmpty) throw new ArgumentException("A cluster needs at least one member.", nameof(members));
        for (int i = 1; i < Members.Length; i++)
        {
            if (string.Equals(Members[i].Name, Members[i - 1].Name, StringComparison.Ordinal))
            {
                throw new ArgumentException($"Two members are named '{Members[i].Name}'.", nameof(members));
            }
        }
    }

    /// <summary>The members, sorted by name with ordinal comparison.</summary>
    public ImmutableArray<Member> Members { get; }

    /// <summary>
    /// A snapshot of only the members that own slots, or null if there are none. Suspect members appear as alive,
    /// because suspicion does not affect ownership.
    /// </summary>
    internal MembershipSnapshot? SlotOwners => _slotOwners.Value;

    /// <summary>
    /// Returns the index in <see cref="Members"/> of the member with the given name, or -1 if there is none.
    /// </summary>
    /// <param name="name">The member's name, which is case-sensitive.</param>
    public int IndexOf(string name)
    {
        // Use a binary search, because requests from other members trigger this lookup, and it must stay fast in large
        // clusters.
        int low = 0;
        int high = Members.Length - 1;
        while (low <= high)
        {
            int middle = (low + high) / 2;
            int order = string.CompareOrdinal(Members[middle].Name, name);
            if (order == 0) return middle;
            if (order < 0) low = middle + 1;
            else high = middle - 1;
        }

        return -1;
    }

    private MembershipSnapshot? FindSlotOwners()
    {
        Member[] owners =
            [.. Members.Where(member => member.IsLive).Select(member => member with { State = MemberState.Alive })];
        if (owners.Length == 0) return null;
        return Members.SequenceEqual(owners) ? this : new MembershipSnapshot(owners);
    }
}
