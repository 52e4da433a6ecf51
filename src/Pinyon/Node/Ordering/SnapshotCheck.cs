using System.Runtime.InteropServices;

namespace Pinyon.Ordering;

/// <summary>Decides whether reads that took no locks, at any owners, have seen one state of the cache.</summary>
/// <remarks>
/// <para>
/// The reader takes a version from its clock before it sends a read. The request advances the owner's clock to that
/// version, and after a near-cache hit, so does the reply to the invalidation. A write that replaces a value after it
/// was read therefore has a higher version. So have the other writes of its transaction, which commits only after all
/// owners have answered, and so has any write that the cluster's messages order after it.
/// </para>
/// <para>
/// If every result is older than the start of the first read, the reads have thus seen none of those writes, and are a
/// snapshot. Skewed clocks only make the check fail more often. A miss has the version of the key's last delete.
/// </para>
/// <para>
/// This is a read at a timestamp without old versions. Source: Reed, "Naming and Synchronization in a Decentralized
/// Computer System", 1978.
/// </para>
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal struct SnapshotCheck()
{
    private ulong _firstStart = ulong.MaxValue;
    private ulong _highestVersion;

    /// <summary>Whether the added reads are certain to be a snapshot.</summary>
    public readonly bool IsSnapshot => _highestVersion < _firstStart;

    /// <summary>Adds a read.</summary>
    /// <param name="startedAt">A version that the reader took from its clock before it sent the read.</param>
    /// <param name="version">The version in the read's result.</param>
    public void Add(ulong startedAt, ulong version)
    {
        _firstStart = Math.Min(_firstStart, startedAt);
        _highestVersion = Math.Max(_highestVersion, version);
    }
}
