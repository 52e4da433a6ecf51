using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using System.Text;
using Pinyon.Values;

namespace Pinyon.Placement;

/// <summary>
/// Maps each hash slot to its preference list: the slot's owner, followed by the members that take over in turn if the
/// owner is unreachable (the fallback nodes). The table depends only on the members' names, weights and zones.
/// </summary>
/// <remarks>
/// <para>
/// Members are identified by their index in <see cref="Members"/>. Zones do not affect a slot's owner. The slot's first
/// fallback node, which is also its first replica, is the member that would own the slot if the owner's whole zone were
/// removed. The second is the member that would own the slot if both of their zones were removed, and so on. When no
/// other zone is left, only the members that are already in the list count as removed.
/// </para>
/// <para>
/// The member that serves a slot while the owner's zone is unreachable therefore becomes the slot's owner when that
/// zone is removed. A member without a zone is a zone of its own.
/// </para>
/// </remarks>
internal sealed class SlotTable
{
    // The parameters come from a comparison in which each of 100 members left in turn. Imbalance is the largest slot
    // count divided by the mean, and movement is the number of moved slots divided by the minimum.
    //
    //   virtual nodes   cap     imbalance   worst movement
    //   512             none    1.20        1.00
    //   128             110%    1.10        1.28
    //   512             110%    1.10        1.12             chosen
    //   512             105%    1.05        1.33

    /// <summary>The member index that means "no such member".</summary>
    public const int None = -1;

    /// <summary>
    /// The number of positions on the hash ring (virtual nodes) that a member gets for each unit of its weight. More
    /// virtual nodes spread the slots more evenly, but each uses 8 bytes, and the ring takes longer to build (3.5 ms
    /// for 100 members).
    /// </summary>
    public const int VirtualNodes = 512;

    /// <summary>
    /// The maximum number of virtual nodes on the hash ring, which limits the ring's memory to 40 MB. To stay within
    /// this limit, each member gets half as many virtual nodes once the members' total weight exceeds 10,000, and half
    /// again each time the total doubles. A membership change that crosses such a threshold moves slots between all
    /// members.
    /// </summary>
    public const int MaxVirtualNodes = 10_000 * VirtualNodes;

    /// <summary>
    /// The maximum number of slots that a member may own, as a percentage of its fair share by weight. A lower cap
    /// balances the slots better, but moves more slots when membership changes.
    /// </summary>
    public const int CapPercent = 110;

    // The version of the slot assignment algorithm. It is included in the ring checksum, so that nodes with different
    // algorithms get different checksums. Raise it with any change to the algorithm.
    private const byte AlgorithmVersion = 1;

    /// <summary>The most members of a cluster that is not large; see <see cref="IsLargeCluster"/>.</summary>
    private const int MaxSmallClusterSize = 8;

    private const ushort Unknown = ushort.MaxValue;

    // Weak references to the slot tables that are in use in this process, keyed by the checksum of their member list.
    // This avoids recomputing a table when a member leaves and returns, or when one process hosts several nodes.
    private static readonly ConcurrentDictionary<ulong, WeakReference<SlotTable>> LiveTables = new();

    // The slot table that computed the assignments that this table reuses, or this table itself. LiveTables refers to
    // that table only weakly, so this strong reference keeps it cached while this table is in use.
    private readonly SlotTable _shared;
    private readonly CappedRing _ring;
    private readonly ZoneMap _zones;
    private readonly ushort[] _owners;
    // Caches the members that follow the owner in each slot's preference list: _replicas[n][slot] is the index of the
    // nth member after the owner. Elements are computed on first use, because that requires rerunning the slot
    // assignment without the preceding members. No lock is needed, because concurrent threads compute the same value.
    private readonly ushort[]?[] _replicas;

    // Caches the results of SlotsAtRank: the slots for which a member is the owner (rank 0), the first fallback node
    // (rank 1), and so on.
    private readonly ConcurrentDictionary<int, SlotSet[]> _slotsByRank = new();

    public SlotTable(MembershipSnapshot members, int capPercent = CapPercent)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(members.Members.Length, KeySlot.Count, nameof(members));
        _shared = this;
        Members = members;
        _zones = new ZoneMap(members.Members);
        RingChecksum = ComputeChecksum(members, _zones);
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
        _zones = same._zones;
        _owners = same._owners;
        _replicas = same._replicas;
        _slotsByRank = same._slotsByRank;
    }

    public MembershipSnapshot Members { get; }

    /// <summary>
    /// A checksum of the members' names, weights and zones, which is the same on every machine. Addresses are not
    /// included.
    /// </summary>
    public ulong RingChecksum { get; }

    /// <summary>
    /// Whether work that grows with the square of the number of members is too expensive to do at once. A large cluster
    /// computes ranks only on demand, and paces its membership changes and slot statuses.
    /// </summary>
    public bool IsLargeCluster => Members.Members.Length > MaxSmallClusterSize;

    /// <inheritdoc cref="ZoneMap.AffectsPlacement"/>
    public bool UsesZones => _zones.AffectsPlacement;

    public int OwnerOf(int slot) => _owners[slot];

    /// <summary>
    /// Returns the slot table for a set of members. If a table with the same checksum is still in use in this process,
    /// its slot assignments are reused instead of being computed again.
    /// </summary>
    public static SlotTable Of(MembershipSnapshot members)
    {
        ulong checksum = ComputeChecksum(members, new ZoneMap(members.Members));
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
    /// Returns the index of the member at position <paramref name="rank"/> in a slot's preference list. Position 0 is
    /// the slot's owner, position 1 is the member that takes over if the owner is unreachable, and so on. Returns
    /// <see cref="None"/> if the list is shorter.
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
    /// Returns the slots that have <paramref name="member"/> at position <paramref name="rank"/> of their preference
    /// list. For example, rank 0 returns the slots that the member owns. Returns the empty set if the member is
    /// <see cref="None"/>.
    /// </summary>
    public SlotSet SlotsAtRank(int member, int rank) => member == None
        ? SlotSet.Empty
        : _slotsByRank.GetOrAdd(rank, static (rank, table) => table.GroupByMember(SlotSet.All, rank), this)[member];

    /// <summary>Returns, for each member, those of the slots that have the member at the given rank.</summary>
    public SlotSet[] GroupByMember(SlotSet slots, int rank) => (rank < _replicas.Length ? slots : SlotSet.Empty)
        .Partition(_replicas.Length, slot => MemberAt(slot, rank));

    /// <inheritdoc cref="CappedRing.FindNextMember"/>
    public int FindNextMember(int slot, Func<int, bool> isEligible) => _ring.FindNextMember(slot, isEligible);

    // Computes the member at the given position (rank) of a slot's preference list: the member that would own the slot
    // if the zones of all members before that position were removed. If that would leave no member, only those members
    // count as removed. The same computation also gives the answer for all other slots whose lists start with the same
    // zones or members, so those results are cached too.
    private int ComputeMemberAt(int slot, int rank)
    {
        var prefix = new int[rank];
        for (int i = 0; i < rank; i++)
        {
            prefix[i] = MemberAt(slot, i);
        }

        int[] sameZones = UsesZones ? _zones.GetMembersInZonesOf(prefix) : prefix;
        bool excludesZones = UsesZones && sameZones.Length < Members.Members.Length;
        ushort[] found = Rank(rank);
        int[] excluded = excludesZones ? sameZones : prefix;
        int size = excludesZones ? _zones.Count : Members.Members.Length;

        // Respecting the cap at later ranks takes one assignment for each combination of preceding members or zones.
        // With many members or zones, the third and later positions of a preference list therefore ignore the cap.
        if (rank > 1 && size > MaxSmallClusterSize)
        {
            return found[slot] = (ushort)FindNextMember(slot, member => !excluded.Contains(member));
        }

        byte[] buffer = BytePool.Shared.Rent(KeySlot.Count * sizeof(ushort));
        Span<ushort> owners = MemoryMarshal.Cast<byte, ushort>(buffer.AsSpan())[..KeySlot.Count];
        _shared._ring.Assign(excluded, owners);
        foreach (int owner in excludesZones ? _zones.GetMembersInZonesOf([prefix[0]]) : [prefix[0]])
        {
            foreach (int other in SlotsAtRank(owner, rank: 0))
            {
                if (StartsWith(other, prefix, excludesZones))
                {
                    Volatile.Write(ref found[other], owners[other]);
                }
            }
        }

        int member = owners[slot];
        BytePool.Shared.Return(buffer);
        return member;
    }

    // Returns whether a slot's preference list starts with the given members, or with members of the same zones, using
    // only cached positions. May wrongly return false while another thread is still filling the cache. That is
    // harmless, because the caller then only skips caching a result for this slot.
    private bool StartsWith(int slot, int[] prefix, bool compareZones)
    {
        for (int rank = 0; rank < prefix.Length; rank++)
        {
            int member = (rank == 0 ? _owners : Rank(rank))[slot];
            if (member == Unknown) return false;
            bool isSame = compareZones ? _zones.ZoneOf(member) == _zones.ZoneOf(prefix[rank]) : member == prefix[rank];
            if (!isSame) return false;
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
    // name in UTF-8 and the weight (4 bytes). If the zones affect placement, each member's zone follows, as the index
    // of that zone's first member (4 bytes).
    [SuppressMessage("ApiDesign", "RS0030", Justification = "The stream holds only the names of the members.")]
    private static ulong ComputeChecksum(MembershipSnapshot members, ZoneMap zones)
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

        if (zones.AffectsPlacement)
        {
            for (int member = 0; member < members.Members.Length; member++) writer.Write(zones.ZoneOf(member));
        }

        return StableHash.Of(buffer.GetBuffer().AsSpan(0, (int)buffer.Length));
    }
}
