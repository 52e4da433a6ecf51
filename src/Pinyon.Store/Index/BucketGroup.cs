using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;
using Pinyon.Store.Entries;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Index;

/// <summary>
/// A small hash table of one to eight contiguous buckets, which indexes all entries in one hash range of an
/// <see cref="EntryIndex"/>.
/// </summary>
/// <param name="start">The address of the group's first bucket.</param>
/// <param name="buckets">The number of buckets in the group.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly unsafe struct BucketGroup(byte* start, int buckets)
{
    // Each bucket fills one 64-byte cache line:
    //
    //     0                                      48                       60         61      62
    //     ┌──────────────────────────────────────┬────────────────────────┬──────────┬───────┬────────┐
    //     │ 12 references of 32 bits; 0 = free   │ 12 tags of 8 bits      │ overflow │ count │ unused │
    //     └──────────────────────────────────────┴────────────────────────┴──────────┴───────┴────────┘
    //
    // The low 32 bits of a key's hash select its preferred (home) bucket. The lowest byte is stored as the entry's tag,
    // so that a lookup compares only the keys whose tag matches. If the home bucket is full, the entry is stored in the
    // next bucket with a free position, wrapping around, and the overflow count of each skipped bucket is incremented.
    // A lookup stops at the first bucket whose overflow count is 0, so a removal needs no deletion marker. "count" is
    // the number of entries in the whole group, and is stored in the first bucket only.
    //
    // The maximum load factor is 15/16. At that load, the group grows by one bucket.
    public const int MaxBuckets = SizeClasses.MaxGroupBuckets;
    public const int BucketBytes = SizeClasses.BucketBytes;
    public const int EntriesPerBucket = 12;
    public const int MaxEntries = MaxBuckets * EntriesPerBucket;

    private const int TagsOffset = 48;
    private const int OverflowOffset = 60;
    private const int CountOffset = 61;
    private const uint TagMask = (1u << EntriesPerBucket) - 1;

    public int BucketCount => buckets;

    public int Count => start[CountOffset];

    public bool IsFull => Count >= GetCapacity(buckets);

    /// <summary>
    /// Whether the group should shrink: its entries would fit in one bucket fewer, with enough free positions that the
    /// group would not have to grow again soon.
    /// </summary>
    public bool ShouldShrink => buckets > 1 && Count < GetCapacity(buckets - 1) - EntriesPerBucket;

    /// <summary>Returns the maximum number of entries in a group of <paramref name="buckets"/> buckets.</summary>
    public static int GetCapacity(int buckets) => buckets * EntriesPerBucket * 15 / 16;

    /// <summary>
    /// Returns the smallest number of buckets that can hold <paramref name="entries"/> entries plus one more.
    /// </summary>
    public static int GetBucketCount(int entries)
    {
        int buckets = 1;
        while (buckets < MaxBuckets && GetCapacity(buckets) <= entries) buckets++;
        return buckets;
    }

    public void Clear() => new Span<byte>(start, buckets * BucketBytes).Clear();

    /// <summary>
    /// Returns the entry that most likely has the given key hash: the first entry in the hash's home bucket whose tag
    /// (the low byte of its hash) matches. Returns 0 if there is none. Safe to call without the shard's lock, but the
    /// result may then be wrong.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public uint FindFirstCandidate(ulong hash)
    {
        byte* bucket = start + GetHomeBucket(hash) * BucketBytes;
        uint matches = MatchTags(bucket, hash);
        return matches == 0 ? 0 : ((uint*)bucket)[BitOperations.TrailingZeroCount(matches) & 15];
    }

    /// <summary>
    /// Returns the entry for a key, or 0 if the group has none. Safe to call while the group is being modified or after
    /// it was freed, but the result is then arbitrary.
    /// </summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public uint Find(scoped ReadOnlySpan<byte> key, ulong hash, EntryMemory entries)
    {
        int home = GetHomeBucket(hash);
        for (int i = 0; i < buckets; i++)
        {
            byte* bucket = start + home * BucketBytes;
            for (uint matches = MatchTags(bucket, hash); matches != 0; matches &= matches - 1)
            {
                uint entry = ((uint*)bucket)[BitOperations.TrailingZeroCount(matches)];
                if (entries.HasKey(entry, key)) return entry;
            }

            if (bucket[OverflowOffset] == 0) return 0;
            if (++home == buckets) home = 0;
        }

        return 0;
    }

    /// <summary>
    /// Returns the entry whose key has the given hash, or 0 if the group has none. Requires the shard's lock.
    /// </summary>
    public uint FindByHash(ulong hash, EntryMemory entries)
    {
        int home = GetHomeBucket(hash);
        for (int i = 0; i < buckets; i++)
        {
            byte* bucket = start + home * BucketBytes;
            for (uint matches = MatchTags(bucket, hash); matches != 0; matches &= matches - 1)
            {
                uint entry = ((uint*)bucket)[BitOperations.TrailingZeroCount(matches)];
                if (entry != 0 && entries.ComputeHash(entry) == hash) return entry;
            }

            if (bucket[OverflowOffset] == 0) return 0;
            if (++home == buckets) home = 0;
        }

        return 0;
    }

    /// <summary>
    /// Returns whether the group contains the reference <paramref name="entry"/>, searching from the home bucket of
    /// <paramref name="hash"/>.
    /// </summary>
    public bool Contains(uint entry, ulong hash) => entry != 0 && TryLocate(entry, hash, out _, out _);

    /// <summary>Adds an entry to the bucket group, which must not be full.</summary>
    public void Add(uint entry, ulong hash)
    {
        int home = GetHomeBucket(hash);
        while (true)
        {
            byte* bucket = start + home * BucketBytes;
            int position = new ReadOnlySpan<uint>(bucket, EntriesPerBucket).IndexOf(0u);
            if (position >= 0)
            {
                ((uint*)bucket)[position] = entry;
                bucket[TagsOffset + position] = (byte)hash;
                start[CountOffset]++;
                return;
            }

            bucket[OverflowOffset]++;
            if (++home == buckets) home = 0;
        }
    }

    /// <summary>
    /// Replaces the reference <paramref name="entry"/> in the group with the reference <paramref name="replacement"/>,
    /// which must have the same key hash.
    /// </summary>
    public void Replace(uint entry, uint replacement, ulong hash)
    {
        if (TryLocate(entry, hash, out byte* bucket, out int position)) ((uint*)bucket)[position] = replacement;
    }

    /// <summary>
    /// Removes an entry from the bucket group. If the entry had overflowed from its home bucket into a later one, also
    /// decrements the overflow count of each bucket that it skipped.
    /// </summary>
    public void Remove(uint entry, ulong hash)
    {
        if (!TryLocate(entry, hash, out byte* found, out int position)) return;
        ((uint*)found)[position] = 0;
        found[TagsOffset + position] = 0;
        start[CountOffset]--;
        for (int home = GetHomeBucket(hash); ; home = home + 1 == buckets ? 0 : home + 1)
        {
            byte* bucket = start + home * BucketBytes;
            if (bucket == found) return;
            bucket[OverflowOffset]--;
        }
    }

    /// <summary>
    /// Copies all entry references in the group to <paramref name="target"/>, and returns their count.
    /// </summary>
    /// <param name="target">A buffer for at least <see cref="MaxEntries"/> references.</param>
    public int CopyTo(Span<uint> target)
    {
        int count = 0;
        for (int i = 0; i < buckets; i++)
        {
            uint* bucket = (uint*)(start + i * BucketBytes);
            for (int position = 0; position < EntriesPerBucket; position++)
            {
                if (bucket[position] != 0) target[count++] = bucket[position];
            }
        }

        return count;
    }

    /// <summary>Prefetches the home bucket of a hash into the CPU cache.</summary>
    public void Prefetch(ulong hash) => Sse.Prefetch0(start + GetHomeBucket(hash) * BucketBytes);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static uint MatchTags(byte* bucket, ulong hash)
    {
        var tags = Vector128.Load(bucket + TagsOffset);
        return Vector128.Equals(tags, Vector128.Create((byte)hash)).ExtractMostSignificantBits() & TagMask;
    }

    private int GetHomeBucket(ulong hash) => (int)(((hash & uint.MaxValue) * (uint)buckets) >> 32);

    private bool TryLocate(uint entry, ulong hash, out byte* bucket, out int position)
    {
        int home = GetHomeBucket(hash);
        var sought = Vector128.Create(entry);
        for (int i = 0; i < buckets; i++)
        {
            bucket = start + home * BucketBytes;
            for (int offset = 0; offset < EntriesPerBucket; offset += 4)
            {
                var references = Vector128.Load((uint*)bucket + offset);
                uint equal = Vector128.Equals(references, sought).ExtractMostSignificantBits();
                position = offset + BitOperations.TrailingZeroCount(equal);
                if (equal != 0) return true;
            }

            if (bucket[OverflowOffset] == 0) break;
            if (++home == buckets) home = 0;
        }

        bucket = null;
        position = 0;
        return false;
    }
}
