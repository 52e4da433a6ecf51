using System.Collections.Concurrent;
using Pinyon.Messages;

namespace Pinyon.Invalidation;

/// <summary>
/// Collects the invalidation watermarks of all groups on this node: the versions up to which entries have been cleared.
/// Members exchange them whenever they connect, so that a member applies the clears that it missed.
/// </summary>
internal sealed class WatermarkRegistry
{
    // A member that is partitioned from the others misses their clears. A watermark invalidates only the entries whose
    // versions are at or below it, so it is safe to apply a watermark late or more than once:
    //
    //   node a                                  node b, partitioned
    //   clear: watermark 9                      x = 1, version 7
    //                                           y = 2, version 12
    //   connection opens: watermark 9 ────────► x is invalidated, y stays
    //   get x ────────────────────────────────► not found

    private readonly ConcurrentDictionary<string, IWatermarkSource> _groups = new(StringComparer.Ordinal);

    /// <summary>
    /// Each group's invalidation watermarks: the versions at or below which its entries count as removed. Empty if
    /// nothing has been cleared.
    /// </summary>
    public IEnumerable<GroupWatermarks> All => _groups.Values.SelectMany(static group => group.Watermarks);

    public void Add(IWatermarkSource group) => _groups[group.Name] = group;

    public void Remove(string group) => _groups.TryRemove(group, out _);

    /// <summary>
    /// Applies a group's invalidation watermarks from another member, so that entries with versions at or below them
    /// count as removed on this node too. Does nothing if this node does not have the group.
    /// </summary>
    public void Raise(GroupWatermarks watermarks) => _groups.GetValueOrDefault(watermarks.Group)?.Raise(watermarks);
}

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
