using System.Runtime.InteropServices;

namespace Pinyon.Store.Tracking;

/// <summary>
/// One stripe of a <see cref="ReadBuffer"/>: a ring buffer of the recent reads of one thread, or of all threads that
/// share the last stripe. The struct is padded to avoid false sharing.
/// </summary>
[StructLayout(LayoutKind.Sequential, Size = 1024)]
internal unsafe struct ReadBufferStripe
{
    public const int Length = 64;

    /// <summary>
    /// The total number of reads that this stripe has recorded. The most recent reads are stored in
    /// <see cref="Entries"/> and <see cref="Hashes"/>.
    /// </summary>
    public long Reads;

    /// <summary>The number of recorded reads that found no entry.</summary>
    public long Misses;

    /// <summary>
    /// The number of recorded reads that are no longer pending, because they were applied to the eviction policy or
    /// lost when the ring buffer overflowed. Written only under the shard's lock.
    /// </summary>
    public long Drained;

    /// <summary>A ring buffer of the entries that recent reads found. 0 represents a miss.</summary>
    public fixed uint Entries[Length];

    /// <summary>A ring buffer of the key hashes of recent reads, parallel to <see cref="Entries"/>.</summary>
    public fixed ulong Hashes[Length];
}
