using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.InteropServices;
using System.Text;

namespace Pinyon.Routing;

/// <summary>
/// Maps each hash slot to its preference list: the owner, followed by the fallback nodes. The table is a pure function
/// of the members' names and weights.
/// </summary>
/// <remarks>
/// Members are identified by their index in <see cref="Members"/>. A slot's first fallback node, which is also its
/// first replica, is the member that would own the slot if the owner were removed. The second is the member that would
/// own the slot if both were removed, and so on. The member that serves a slot while the owner is unreachable therefore
/// becomes its owner when the old owner is removed.
/// </remarks>
internal sealed class SlotTable
{
    /// <summary>The member index that means "no such member".</summary>
    public const int None = -1;

    /// <summary>
    /// The number of virtual nodes for each unit of a member's weight. More virtual nodes spread the slots more evenly,
    /// up to the granularity of slots (100 members have 164 each), but cost build time (3.5 ms for 51,200) and 8 bytes
    /// each.
    /// </summary>
    public const int VirtualNodes = 512;

    /// <summary>
    /// The maximum total number of virtual nodes, which limits the ring to 40 MB. The virtual nodes per member are
    /// halved when the total weight exceeds 10,000, and again each time it doubles. A membership change that crosses
    /// such a threshold moves slots between all members.
    /// </summary>
    public const int MaxVirtualNodes = 10_000 * VirtualNodes;

    /// <summary>
    /// The maximum number of slots that a member may own, as a percentage of its fair share by weight. A lower cap
    /// balances the slots better, but moves more slots when membership changes.
    /// </summary>
    public const int CapPercent = 110;

    // The version of the slot assignment algorithm. It is included in the ring checksum, so that nodes with different
    // algorithms get different checksums.
    private const byte AlgorithmVersion = 1;

    private const ushort Unknown = ushort.MaxValue;

    // Caches the tables that are still in use, by ring checksum. A table is reused when a member leaves and returns,
    // and when one process hosts several nodes.
    private static readonly ConcurrentDictionary<ulong, WeakReference<SlotTable>> LiveTables = new();

    // The table whose data this one shares. This reference keeps its weak cache entry alive.
    private readonly SlotTable _shared;
    private readonly CappedRing _ring;
    private readonly ushort[] _owners;
    // The member indexes of the replicas, indexed by rank (starting at 1) and then by slot. Computed lazily, because
    // each distinct preference list prefix needs its own slot assignment. Races are harmless: all threads write the
    // same value.
    private readonly ushort[]?[] _replicas;

    // Caches, for each member and rank, the slots in whose preference list the member has that rank.
    private readonly ConcurrentDictionary<(int Member, int Rank), SlotSet> _slotsByRank = new();

    public SlotTable(MembershipSnapshot members, int capPercent = CapPercent)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(members.Members.Length, KeySlot.Count, nameof(members));
        _shared = this;
        Members = members;
        RingChecksum = ComputeChecksum(members);
        int weight = Math.Max(1, members.Members.Sum(member => member.Weight));
        int virtualNodes = Math.Min(1 << int.Log2(MaxVirtualNodes / weight), VirtualNodes);
        _ring = new CappedRing(members, virtualNodes, capPercent);
        _owners = _ring.Assign([]);
        _replicas = new ushort[]?[members.Members.Length];
    }

    private SlotTable(MembershipSnapshot members, SlotTable same)
    {
        _shared = same;
        Members = members;
        RingChecksum = same.RingChecksum;
        _ring = same._ring;
        _owners = same._owners;
        _replicas = same._replicas;
        _slotsByRank = same._slotsByRank;
    }

    public MembershipSnapshot Members { get; }

    /// <summary>
    /// A checksum of the members' names and weights, which is the same on every machine. Addresses are not included.
    /// </summary>
    public ulong RingChecksum { get; }

    public int OwnerOf(int slot) => _owners[slot];

    /// <summary>
    /// Returns the slot table for a set of members. Reuses the computed assignments of a live table whose members
    /// differ only in their addresses or states.
    /// </summary>
    public static SlotTable Of(MembershipSnapshot members)
    {
        ulong checksum = ComputeChecksum(members);
        if (LiveTables.GetValueOrDefault(checksum) is { } known && known.TryGetTarget(out SlotTable? same))
        {
            return new SlotTable(members, same);
        }

        foreach (var unused in LiveTables.Where(each => !each.Value.TryGetTarget(out _))) LiveTables.TryRemove(unused);
        var table = new SlotTable(members);
        LiveTables[checksum] = new WeakReference<SlotTable>(table);
        return table;
    }

    /// <summary>
    /// Returns the index of the member that serves a slot while its owner is unreachable, or <see cref="None"/> if
    /// there is no other member.
    /// </summary>
    public int FallbackOf(int slot) => MemberAt(slot, rank: 1);

    /// <summary>
    /// Returns the indexes of the first <paramref name="count"/> members after the owner in a slot's preference list,
    /// or fewer if the cluster is too small.
    /// </summary>
    public ImmutableArray<int> Replicas(int slot, int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        var replicas = new int[Math.Min(count, Members.Members.Length - 1)];
        for (int i = 0; i < replicas.Length; i++)
        {
            replicas[i] = MemberAt(slot, i + 1);
        }

        return ImmutableCollectionsMarshal.AsImmutableArray(replicas);
    }

    /// <summary>
    /// Returns the index of the member at a rank in a slot's preference list, where 0 is the owner and 1 is the first
    /// fallback node. Returns <see cref="None"/> if the list is shorter.
    /// </summary>
    public int MemberAt(int slot, int rank)
    {
        if (rank == 0)
        {
            return _owners[slot];
        }

        if (rank >= _replicas.Length)
        {
            return None;
        }

        ushort known = Volatile.Read(ref Rank(rank)[slot]);
        return known != Unknown ? known : ComputeMemberAt(slot, rank);
    }

    /// <summary>
    /// Returns the slots in whose preference list <paramref name="member"/> has the given rank. Returns the empty set
    /// if the member is <see cref="None"/>.
    /// </summary>
    public SlotSet SlotsAtRank(int member, int rank) => member == None
        ? SlotSet.Empty
        : _slotsByRank.GetOrAdd(
            (member, rank),
            static (key, table) => SlotSet.All.Where(slot => table.MemberAt(slot, key.Rank) == key.Member),
            this);

    // Computes the member at a rank by reassigning the slots without the members of lower rank. The result is cached
    // for all slots whose preference lists start with the same members.
    private int ComputeMemberAt(int slot, int rank)
    {
        var prefix = new int[rank];
        for (int i = 0; i < rank; i++)
        {
            prefix[i] = MemberAt(slot, i);
        }

        ushort[] found = Rank(rank);
        ushort[] owners = ArrayPool<ushort>.Shared.Rent(KeySlot.Count);
        _shared._ring.Assign(prefix, owners.AsSpan(0, KeySlot.Count));
        foreach (int other in SlotsAtRank(prefix[0], rank: 0))
        {
            if (StartsWith(other, prefix))
            {
                Volatile.Write(ref found[other], owners[other]);
            }
        }

        int member = owners[slot];
        ArrayPool<ushort>.Shared.Return(owners);
        return member;
    }

    // Returns whether a slot's preference list starts with the given members. A rank that another thread is still
    // filling in may appear unknown; that slot is then computed later.
    private bool StartsWith(int slot, int[] prefix)
    {
        for (int rank = 0; rank < prefix.Length; rank++)
        {
            if (prefix[rank] != (rank == 0 ? _owners : Rank(rank))[slot])
            {
                return false;
            }
        }

        return true;
    }

    private ushort[] Rank(int rank)
    {
        if (Volatile.Read(ref _replicas[rank]) is { } published)
        {
            return published;
        }

        var unknown = new ushort[KeySlot.Count];
        Array.Fill(unknown, Unknown);
        return Interlocked.CompareExchange(ref _replicas[rank], unknown, comparand: null) ?? unknown;
    }

    // Hashes the algorithm version (1 byte) and then, for each member in name order, the name's length (4 bytes), the
    // name in UTF-8 and the weight (4 bytes).
    private static ulong ComputeChecksum(MembershipSnapshot members)
    {
        using var buffer = new MemoryStream();
        using var writer = new BinaryWriter(buffer);
        writer.Write(AlgorithmVersion);
        foreach (Member member in members.Members)
        {
            byte[] name = Encoding.UTF8.GetBytes(member.Name);
            writer.Write(name.Length);
            writer.Write(name);
            writer.Write(member.Weight);
        }

        return MemberHash.Of(buffer.GetBuffer().AsSpan(0, (int)buffer.Length));
    }
}
