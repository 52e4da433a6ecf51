using Pinyon.Reports;
using Pinyon.Routing;

namespace Pinyon.Resp.Cluster;

/// <summary>A snapshot of the nodes at which the slots are announced to cluster-aware clients.</summary>
/// <remarks>
/// A slot is announced at its assigned owner. If that member is down, leaving or has no cluster-mode port, the slot is
/// announced at the next member of its preference list that accepts clients. That member forwards the commands, or
/// serves them as the fallback node. Nodes with the same view of the cluster announce the same map.
/// </remarks>
internal sealed class SlotMap
{
    private readonly SlotTable _slots;

    /// <summary>One element for each member of the slot table, which is null if clients cannot use it.</summary>
    private readonly ClusterNode?[] _members;

    /// <summary>The nodes at which slots can be announced. There is at least one.</summary>
    private readonly ClusterNode[] _candidates;

    public SlotMap(PinyonNode node)
    {
        (_slots, HostPort?[] addresses) = node.ClientAddresses.List();
        Self = new ClusterNode(node.Self.Name, node.ClientAddresses.OwnAddress);
        _members = [.. _slots.Members.Members.Zip(addresses, ToNode)];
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
        for (int rank = 0; rank <= ClientAddressDirectory.MaxFallbackNodes && rank < _members.Length; rank++)
        {
            if (_members[_slots.MemberAt(slot, rank)] is { } node) return node;
        }

        return _candidates[slot * _candidates.Length / KeySlot.Count];
    }

    /// <summary>Returns whether a slot is announced at this node.</summary>
    public bool IsAnnouncedHere(int slot) => ReferenceEquals(GetNode(slot), Self);

    /// <summary>
    /// Returns whether this node's SCAN and KEYS include a key. A leaving node still lists its assigned slots, because
    /// the client may already have scanned the nodes at which those slots are announced now.
    /// </summary>
    public bool ListsKey(ReadOnlySpan<byte> key)
    {
        int slot = KeySlot.Of(key, useHashTags: true);
        return IsAnnouncedHere(slot) || _slots.Members.Members[_slots.OwnerOf(slot)].Name == Self.Name;
    }

    /// <summary>Returns all slots in ascending order. A member's slots are scattered over many ranges.</summary>
    public List<SlotRange> GetRanges()
    {
        List<SlotRange> ranges = [];
        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            ClusterNode node = GetNode(slot);
            if (slot > 0 && ReferenceEquals(ranges[^1].Node, node)) ranges[^1] = ranges[^1] with { Last = slot };
            else ranges.Add(new SlotRange(slot, slot, node));
        }

        return ranges;
    }
}
