using System.Diagnostics.CodeAnalysis;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Eviction;

/// <summary>Remembers the most recently evicted keys, in two bytes each.</summary>
[SuppressMessage("Design", "CA1001", Justification = "As for the frequency sketch, the finalizer unmaps the range.")]
internal sealed unsafe class EvictedKeyTable
{
    // A key's hash selects a bucket and a 16-bit tag. A bucket lists its tags from the newest to the oldest, and 0 is a
    // free position. At most one in 4,096 other keys is mistaken for an evicted one. FrequencySketch errs far more
    // often.
    private const int BucketLength = 16;

    private readonly VirtualMemoryRange _memory;
    private readonly uint _bucketCount;

    /// <summary>Creates a table for about <paramref name="keys"/> keys.</summary>
    public EvictedKeyTable(long keys)
    {
        _bucketCount = (uint)Math.Max(keys / BucketLength, 1);
        _memory = new VirtualMemoryRange(Bytes);
    }

    public long Bytes => (long)_bucketCount * BucketLength * sizeof(ushort);

    /// <summary>Adds a key. If its bucket is full, the bucket's oldest key is forgotten.</summary>
    public void Add(ulong hash)
    {
        Span<ushort> bucket = GetBucket(hash);
        bucket[..^1].CopyTo(bucket[1..]);
        bucket[0] = GetTag(hash);
    }

    /// <summary>Removes a key, and returns whether the table contained it.</summary>
    public bool Remove(ulong hash)
    {
        Span<ushort> bucket = GetBucket(hash);
        int position = bucket.IndexOf(GetTag(hash));
        if (position < 0) return false;
        bucket[(position + 1)..].CopyTo(bucket[position..]);
        bucket[^1] = 0;
        return true;
    }

    private static ushort GetTag(ulong hash) => Math.Max((ushort)(hash >> 16), (ushort)1);

    private Span<ushort> GetBucket(ulong hash)
    {
        ulong bucket = ((ulong)FrequencySketch.GetFingerprint(hash) * _bucketCount) >> 32;
        return new Span<ushort>((ushort*)_memory.Start + bucket * BucketLength, BucketLength);
    }
}
