using System.Numerics;

namespace Pinyon.Server.Files;

/// <summary>The sizes of the values that an origin's loader describes as files, instead of loading them.</summary>
/// <param name="Threshold">The length above which a value is a file.</param>
/// <param name="MaxLength">The length above which a file is refused.</param>
/// <param name="SliceLength">The length of a slice.</param>
internal sealed record FileLimits(long Threshold, long MaxLength, int SliceLength)
{
    public const int MinSliceLength = 256 << 10;

    private const int MaxSliceLength = 1 << 20;

    /// <summary>The number of slices that a small node should have space for, because each reader needs one.</summary>
    private const int MinSlicesPerNode = 64;

    /// <summary>Returns the length of the slices on a node with the given memory for entries.</summary>
    public static int GetSliceLength(long entryBytes) =>
        1 << BitOperations.Log2((ulong)Math.Clamp(entryBytes / MinSlicesPerNode, MinSliceLength, MaxSliceLength));

    public bool Covers(long length) => length > Threshold && length <= MaxLength;
}
