using Pinyon.Cluster;

namespace Pinyon.Replication;

/// <summary>
/// An immutable snapshot of one group's replica count on each member. It determines where this node replicates to.
/// </summary>
/// <remarks>
/// A member's own count decides which slots it stores as a replica, and therefore which entries it serves after their
/// owner has failed. An owner must maintain exactly those entries, so it follows each receiver's count, not its own.
/// </remarks>
/// <param name="own">This node's count. It is also assumed for members that have not announced a count.</param>
/// <param name="differing">The counts that differ from <paramref name="own"/>, by member name.</param>
internal sealed class ReplicaCounts(int own, Dictionary<string, int>? differing = null)
{
    /// <summary>The highest count of any member. If it is 0, no member stores replicas of the group.</summary>
    public int Highest { get; } = differing is { Count: > 0 } ? Math.Max(own, differing.Values.Max()) : own;

    /// <summary>Returns the replica count of the member behind <paramref name="link"/>.</summary>
    public int GetCount(MemberLink link) =>
        differing is { Count: > 0 } && differing.TryGetValue(link.Member.Name, out int count) ? count : own;

    /// <summary>Returns the links to the members that must receive this node's writes to a slot.</summary>
    public List<MemberLink> GetReplicaLinks(ClusterView view, int slot)
    {
        List<MemberLink> links = [];
        for (int position = 0; position < Highest; position++)
        {
            if (FindReplicaLink(view, slot, position) is { } link) links.Add(link);
        }

        return links;
    }

    /// <summary>
    /// Returns the link to the member at <paramref name="position"/> among the other members in a slot's preference
    /// list. Returns null if there is no such member, or if its replica count is too low for it to store the slot.
    /// </summary>
    public MemberLink? FindReplicaLink(ClusterView view, int slot, int position)
    {
        int others = 0;
        for (int rank = 0; rank < view.Members.Length; rank++)
        {
            if (view.GetLinkAtRank(slot, rank) is not { } link) continue;
            if (others++ == position) return position < GetCount(link) ? link : null;
        }

        return null;
    }
}
