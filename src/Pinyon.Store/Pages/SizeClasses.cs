using System.Numerics;

namespace Pinyon.Store.Pages;

/// <summary>The table of block sizes (size classes) that a shard's slab allocator uses.</summary>
internal sealed class SizeClasses
{
    // An entry uses the smallest block size (size class) that fits it. Up to 256 bytes, the sizes grow in steps of 4
    // bytes, which wastes at most 3 bytes. Above that, there are 16 sizes per doubling, which wastes at most 1/16 of a
    // block:
    //
    //     24 28 32 … 252 256 | 272 288 … 496 512 | 544 … 1024 | … | … 15 KiB 16 KiB      at most a quarter of a page
    //
    // Two more size classes hold the segments of large values (a quarter page and a full page), and there is one class
    // for each size of an index bucket group.
    //
    // Every size class in use leaves one page partly empty. A shard with few pages therefore uses fewer classes: steps
    // of 16 bytes up to 256 bytes, and then 8 sizes per doubling.
    private const int MinBlockBytes = 24;
    private const int MaxFineBlockBytes = 256;
    private const int MinPagesForFineSteps = 1024;

    /// <summary>
    /// The maximum number of buckets in one bucket group of the index. Each bucket is one CPU cache line.
    /// </summary>
    public const int MaxGroupBuckets = 8;
    public const int BucketBytes = 64;

    private readonly int[] _blockBytes;
    private readonly int[] _tailBytes;
    private readonly int _stepShift;
    private readonly int _stepsPerDoublingBits;
    private readonly int _firstCoarse;

    /// <summary>Computes the size classes for a shard.</summary>
    /// <param name="pageBytes">The page size in bytes: a power of two, at least 4 KiB.</param>
    /// <param name="pages">
    /// The number of pages in the shard. A shard with more pages gets more closely spaced size classes.
    /// </param>
    public SizeClasses(int pageBytes, long pages)
    {
        PageBytes = pageBytes;
        MaxBlockBytes = pageBytes / 4;
        bool fine = pages >= MinPagesForFineSteps;
        _stepShift = fine ? 2 : 4;
        _stepsPerDoublingBits = fine ? 4 : 3;

        List<int> sizes = [];
        int step = 1 << _stepShift;
        for (int size = RoundUp(MinBlockBytes, step); size <= MaxFineBlockBytes; size += step) sizes.Add(size);
        _firstCoarse = sizes.Count;
        for (int octave = MaxFineBlockBytes; octave < MaxBlockBytes; octave *= 2)
        {
            int coarse = octave >> _stepsPerDoublingBits;
            for (int size = octave + coarse; size <= 2 * octave; size += coarse) sizes.Add(size);
        }

        QuarterSegmentClass = sizes.Count;
        FullSegmentClass = sizes.Count + 1;
        sizes.Add(MaxBlockBytes);
        sizes.Add(pageBytes);
        for (int buckets = 1; buckets <= MaxGroupBuckets; buckets++) sizes.Add(buckets * BucketBytes);
        _blockBytes = [.. sizes];
        _tailBytes = [.. sizes.Select(size => pageBytes % size / (pageBytes / size))];
    }

    public int PageBytes { get; }

    /// <summary>
    /// The size of the largest main block of an entry, in bytes. A larger entry stores the rest of its payload in
    /// segments.
    /// </summary>
    public int MaxBlockBytes { get; }

    /// <summary>
    /// The total number of size classes. The classes below <see cref="QuarterSegmentClass"/> hold the main blocks of
    /// entries.
    /// </summary>
    public int Count => _blockBytes.Length;

    public int QuarterSegmentClass { get; }

    public int FullSegmentClass { get; }

    public int GetBlockBytes(int sizeClass) => _blockBytes[sizeClass];

    public int GetBlocksPerPage(int sizeClass) => PageBytes / _blockBytes[sizeClass];

    /// <summary>
    /// Returns one block's part of the bytes at the end of its page that are too few for another block. That part can
    /// reach a quarter of the block's size.
    /// </summary>
    public int GetTailBytes(int sizeClass) => _tailBytes[sizeClass];

    /// <summary>Returns the size class for an index bucket group with the given number of buckets.</summary>
    public int GetGroupClass(int buckets) => FullSegmentClass + buckets;

    /// <summary>Returns the smallest size class whose blocks can hold an entry of the given size.</summary>
    /// <param name="bytes">The size of the entry in bytes, at most <see cref="MaxBlockBytes"/>.</param>
    public int GetEntryClass(int bytes)
    {
        if (bytes <= MaxFineBlockBytes)
        {
            int first = _blockBytes[0] >> _stepShift;
            return Math.Max(0, ((bytes + (1 << _stepShift) - 1) >> _stepShift) - first);
        }

        int octave = BitOperations.Log2((uint)(bytes - 1));
        int stepShift = octave - _stepsPerDoublingBits;
        int step = (bytes - 1 - (1 << octave)) >> stepShift;
        int doublings = octave - BitOperations.Log2(MaxFineBlockBytes);
        return _firstCoarse + (doublings << _stepsPerDoublingBits) + step;
    }

    private static int RoundUp(int value, int step) => (value + step - 1) / step * step;
}
