namespace Pinyon.Configuration;

/// <summary>
/// The kinds of values in a group that are tagged with the database rows from which they were built. A commit removes
/// its tags from every such group of the cluster. The values are part of the wire format.
/// </summary>
[Flags]
internal enum DependencyTracking
{
    None = 0,

    /// <summary>The entries of a <c>HybridCache</c>.</summary>
    Entries = 1,

    /// <summary>The pages of an output cache, which may have been built from entries.</summary>
    Pages = 2,
}
