using System.Text;
using Pinyon.FrontEnds;

namespace Pinyon.Resp.Cluster;

/// <summary>A snapshot of the nodes at which the slots are announced to cluster-aware clients.</summary>
/// <remarks>
/// A slot is announced at its assigned owner. If that member is down, leaving or has no cluster-mode port, the slot is
/// announced at the next member of its preference list that accepts clients. That member forwards the commands, or
/// serves them as the fallback node. Nodes with the same view of the cluster announce the same map.
/// </remarks>
internal sealed class SlotMap
{
    private readonly IReadOnlyList<Member> _memberList;

    /// <summary>Maps a slot and a rank in its preference list to the index of a member.</summary>
    private readonly Func<int, int, int> _memberAt;

    /// <summary>One element for each member of the slot table, which is null if clients cannot use it.</summary>
    private readonly ClusterNode?[] _members;

    /// <summary>The nodes at which slots can be announced. There is at least one.</summary>
    private readonly ClusterNode[] _candidates;

    public SlotMap(PinyonNode node)
    {
        (_memberList, HostPort?[] addresses, _memberAt) = node.Api.RedisCluster.List();
        Self = new ClusterNode(node.Self.Name, node.Api.RedisCluster.OwnAddress);
        _members = [.. _memberList.Zip(addresses, ToNode)];
        ClusterNode[] usable = [.. _members.OfType<ClusterNode>()];
        _candidates = usable.Length > 0 ? usable : [Self];
        Nodes = [.. usable.Union([Self])];

        ClusterNode? ToNode(Member member, HostPort? address)
        {
            if (address is null) return null;
            return member.Name == Self.Name ? Self : new ClusterNode(member.Name, address.Value);
        }
    }

    public ClusterNode Self { get; }

    /// <summary>The nodes that clients can use. They include this node, even if it has no slots.</summary>
    public IReadOnlyList<ClusterNode> Nodes { get; }

    /// <summary>Returns the node at which a slot is announced.</summary>
    public ClusterNode GetNode(int slot)
    {
        for (int rank = 0; rank <= RedisClusterDirectory.MaxFallbackNodes && rank < _members.Length; rank++)
        {
            if (_members[_memberAt(slot, rank)] is { } node) return node;
        }

        return _candidates[slot * _candidates.Length / RedisClusterDirectory.SlotCount];
    }

    /// <summary>Returns whether a slot is announced at this node.</summary>
    public bool IsAnnouncedHere(int slot) => ReferenceEquals(GetNode(slot), Self);

    /// <summary>
    /// Returns whether this node's SCAN and KEYS include a key. A leaving node still lists its assigned slots, because
    /// the client may already have scanned the nodes at which those slots are announced now.
    /// </summary>
    public bool ListsKey(ReadOnlySpan<byte> key)
    {
        int slot = RedisClusterDirectory.GetSlot(key);
        return IsAnnouncedHere(slot) || _memberList[_memberAt(slot, 0)].Name == Self.Name;
    }

    /// <summary>Returns all slots in ascending order. A member's slots are scattered over many ranges.</summary>
    public List<SlotRange> GetRanges()
    {
        List<SlotRange> ranges = [];
        for (int slot = 0; slot < RedisClusterDirectory.SlotCount; slot++)
        {
            ClusterNode node = GetNode(slot);
            if (slot > 0 && ReferenceEquals(ranges[^1].Node, node)) ranges[^1] = ranges[^1] with { Last = slot };
            else ranges.Add(new SlotRange(slot, slot, node));
        }

        return ranges;
    }
}

/// <summary>Consecutive slots that are announced at one node.</summary>
/// <param name="First">The first slot.</param>
/// <param name="Last">The last slot, which belongs to the range.</param>
/// <param name="Node">The node to which clients should send commands for these slots.</param>
internal readonly record struct SlotRange(int First, int Last, ClusterNode Node)
{
    public int Count => Last - First + 1;

    /// <summary>Formats the range as CLUSTER NODES does.</summary>
    public override string ToString() => Count == 1 ? $"{First}" : $"{First}-{Last}";
}

/// <summary>A member to which cluster-aware clients can connect.</summary>
/// <param name="Name">The member's name.</param>
/// <param name="Address">The advertised address of the member's cluster-mode port.</param>
internal sealed record ClusterNode(string Name, HostPort Address)
{
    /// <summary>The node ID of Redis Cluster: 40 hexadecimal digits, which depend only on the member's name.</summary>
    public string Id { get; } = CreateId(Name);

    /// <summary>Formats an address as Redis Cluster does, without brackets around an IPv6 host.</summary>
    public static string Format(HostPort address) => $"{address.Host}:{address.Port}";

    private static string CreateId(string name)
    {
        const int Length = 40;
        return $"{Hash(1):x16}{Hash(2):x16}{Hash(3):x16}"[..Length];

        ulong Hash(int part) => StableHash.Of(Encoding.UTF8.GetBytes($"{part}:{name}"));
    }
}
