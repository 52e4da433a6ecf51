using System.Collections.Immutable;
using System.Numerics;
using Pinyon.Values;

namespace Pinyon.Placement;

/// <summary>
/// Assigns hash slots to members by consistent hashing with bounded loads: each slot goes to the first member clockwise
/// on the hash ring that does not yet own its maximum number of slots (its cap).
/// </summary>
internal sealed class CappedRing
{
    /*
     * Slot s is located at point s * 2^18, so the slots divide the ring evenly. Slots are assigned one at a time in a
     * fixed order; a slot's position in that order is its "turn". Each slot goes to the first virtual node at or after
     * its point whose member is not full. A member is full when it has `cap` percent of its fair share by weight, and
     * further slots overflow to the next members on the ring [1].
     *
     * Trade-off: a plain ring is as uneven as chance makes it (with 100 members, the largest owns 1.2 times the mean),
     * but when a member leaves, only its own slots move. With a cap, a leave slightly raises every member's share, so
     * full members take back some of their overflow and a few more slots move. At 110 percent, few members are full, so
     * few slots overflow and few move back.
     *
     * An excluded member is treated as full from the start. The result is the same as on a ring without that member,
     * because each member's points are independent of the others. One sorted ring therefore serves every subset of the
     * members.
     *
     * Almost every slot goes to its first choice, so the algorithm processes only the exceptions. It first gives each
     * member its first-choice slots up to the cap, and then assigns the remaining slots in turn order. If such a slot
     * reaches a full member that holds a slot with a later turn, the earlier slot displaces the later one, which is
     * reassigned in its own turn. With 100 members, excluding two reassigns about 350 slots instead of 16,384.
     *
     * [1] V. Mirrokni, M. Thorup, M. Zadimoghaddam, "Consistent Hashing with Bounded Loads", SODA 2018.
     */

    /// <summary>
    /// The cap percentage that places no limit on the number of slots per member, which gives plain consistent hashing.
    /// </summary>
    public const int Uncapped = int.MaxValue;

    private const int SlotShift = 18;

    // Defines the order in which slots are assigned to members: in turn n, slot (n * TurnStride) mod 16,384 is
    // assigned. The stride is odd, so every slot is assigned exactly once. It is derived from the golden ratio, so
    // consecutive turns assign slots that are far apart on the hash ring.
    private const int TurnStride = 0x9E37;

    private readonly ImmutableArray<Member> _members;
    private readonly HashRing _ring;
    private readonly int[] _positions = new int[KeySlot.Count];
    private readonly ushort[] _firstChoices = new ushort[KeySlot.Count];
    // For each member, the slots that it would own if there were no cap on slots per member. Each slot is identified by
    // its turn (its position in the assignment order), and the turns are sorted in ascending order.
    private readonly ushort[][] _firstChoiceTurns;
    private readonly int _capPercent;

    public CappedRing(MembershipSnapshot members, int virtualNodes, int capPercent)
    {
        _members = members.Members;
        _capPercent = capPercent;
        _ring = new HashRing(members, virtualNodes, HashRing.PointOf);
        int position = _ring.PositionOf(0);
        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            while (position < _ring.Count && _ring.PointAt(position) < (uint)slot << SlotShift)
            {
                position++;
            }

            _positions[slot] = position == _ring.Count ? 0 : position;
            _firstChoices[slot] = (ushort)_ring.MemberAt(_positions[slot]);
        }

        var firstChoiceTurns = new List<ushort>[_members.Length];
        for (int member = 0; member < firstChoiceTurns.Length; member++) firstChoiceTurns[member] = [];
        for (int turn = 0; turn < KeySlot.Count; turn++)
        {
            firstChoiceTurns[_firstChoices[SlotAt(turn)]].Add((ushort)turn);
        }

        _firstChoiceTurns = [.. firstChoiceTurns.Select(static turns => turns.ToArray())];
    }

    /// <summary>
    /// Computes the member index of each slot's owner, as if the members in <paramref name="excluded"/> did not exist.
    /// </summary>
    /// <param name="excluded">The distinct indexes of the members to exclude. At least one member must remain.</param>
    public ushort[] Assign(ReadOnlySpan<int> excluded)
    {
        var owners = new ushort[KeySlot.Count];
        Assign(excluded, owners);
        return owners;
    }

    /// <inheritdoc cref="Assign(ReadOnlySpan{int})"/>
    /// <param name="excluded">The distinct indexes of the members to exclude. At least one member must remain.</param>
    /// <param name="owners">Receives the owner's member index for each slot.</param>
    public void Assign(ReadOnlySpan<int> excluded, Span<ushort> owners)
    {
        _firstChoices.CopyTo(owners);
        Span<ulong> unassigned = stackalloc ulong[KeySlot.Count / 64];
        unassigned.Clear();

        // 1. Give each member the slots for which it is the nearest member on the hash ring, in assignment order, until
        //    the member has its maximum number of slots. Mark its remaining slots as unassigned.
        int[] capacity = ComputeCapacities(excluded);
        var retained = new int[capacity.Length];
        for (int member = 0; member < capacity.Length; member++)
        {
            ushort[] firstChoiceTurns = _firstChoiceTurns[member];
            retained[member] = Math.Min(firstChoiceTurns.Length, capacity[member]);
            capacity[member] -= retained[member];
            foreach (ushort turn in firstChoiceTurns.AsSpan(retained[member])) MarkUnassigned(unassigned, turn);
        }

        // 2. Give each unassigned slot, in assignment order, to the next member on the hash ring that has room. A full
        //    member makes room by giving up a slot that comes later in the order. That slot becomes unassigned, and
        //    this loop reaches it later.
        for (int word = 0; word < unassigned.Length; word++)
        {
            while (unassigned[word] != 0)
            {
                int turn = (word << 6) + BitOperations.TrailingZeroCount(unassigned[word]);
                unassigned[word] &= unassigned[word] - 1;
                owners[SlotAt(turn)] = (ushort)FindOwner(turn, capacity, retained, unassigned);
            }
        }
    }

    /// <summary>Returns the first member clockwise from a slot that is eligible. There must be one.</summary>
    public int FindNextMember(int slot, Func<int, bool> isEligible)
    {
        int position = _positions[slot];
        while (!isEligible(_ring.MemberAt(position))) position = (position + 1) % _ring.Count;
        return _ring.MemberAt(position);
    }

    private static int SlotAt(int turn) => (turn * TurnStride) & (KeySlot.Count - 1);

    private static void MarkUnassigned(Span<ulong> unassigned, int turn) => unassigned[turn >> 6] |= 1UL << (turn & 63);

    /// <summary>
    /// Finds the owner for the slot at position <paramref name="turn"/> in the assignment order. Earlier slots have
    /// priority, so a full member gives up one of its later slots, which is then marked as unassigned.
    /// </summary>
    /// <returns>The index of the first member clockwise on the hash ring that can take the slot.</returns>
    private int FindOwner(int turn, int[] capacity, int[] retained, Span<ulong> unassigned)
    {
        for (int position = _positions[SlotAt(turn)]; ; position = position + 1 == _ring.Count ? 0 : position + 1)
        {
            int member = _ring.MemberAt(position);
            if (capacity[member] > 0)
            {
                capacity[member]--;
                return member;
            }

            int last = retained[member] - 1;
            if (last >= 0 && _firstChoiceTurns[member][last] > turn)
            {
                retained[member] = last;
                MarkUnassigned(unassigned, _firstChoiceTurns[member][last]);
                return member;
            }
        }
    }

    // Computes the maximum number of slots that each member may own. Uses only integer arithmetic, so that all machines
    // compute the same limits. A limit is never less than the member's fair share rounded up, so that every slot can
    // get an owner.
    private int[] ComputeCapacities(ReadOnlySpan<int> excluded)
    {
        long total = _members.Sum(member => member.Weight);
        foreach (int index in excluded)
        {
            total -= _members[index].Weight;
        }

        var capacity = new int[_members.Length];
        for (int index = 0; index < capacity.Length; index++)
        {
            long slots = (long)KeySlot.Count * _members[index].Weight;
            long capped = Math.Max(slots * _capPercent / (100 * total), (slots + total - 1) / total);
            capacity[index] = (int)Math.Min(capped, KeySlot.Count);
        }

        foreach (int index in excluded)
        {
            capacity[index] = 0;
        }

        return capacity;
    }
}
