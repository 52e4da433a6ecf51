using Pinyon.Messages;

namespace Pinyon.Cluster.Watermarks;

/// <summary>
/// Exposes one group's invalidation watermarks, the versions up to which its entries have been cleared. Members
/// exchange them to apply the clears that they missed.
/// </summary>
internal interface IWatermarkSource
{
    /// <summary>The name of the cache group.</summary>
    string Name { get; }

    /// <summary>
    /// The group's invalidation watermarks on this node: the versions at or below which entries count as removed. Empty
    /// if nothing has been cleared.
    /// </summary>
    IEnumerable<GroupWatermarks> Watermarks { get; }

    /// <summary>
    /// Raises the group's invalidation watermarks to those received from another member, which invalidates the entries
    /// that the member has cleared. Must not block or throw.
    /// </summary>
    void Raise(GroupWatermarks watermarks);
}
