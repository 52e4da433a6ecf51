namespace Pinyon.Membership.Gossip;

/// <summary>A node's decision about merging its cluster with that of a node that has introduced itself.</summary>
internal enum MergeDecision
{
    /// <summary>This node has no reason to merge. The other node may still have one.</summary>
    Decline,

    /// <summary>The clusters must not merge, because they have members with the same name.</summary>
    Refuse,

    /// <summary>This node merges unless it finds a better cluster soon.</summary>
    Wait,

    /// <summary>This node merges now.</summary>
    Merge,
}
