using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;
using Pinyon.Store.Entries;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Index;

/// <summary>
/// A shard's hash index: maps keys to entries, and enumerates entries in hash order for scans. Uses extendible hashing
/// and supports lock-free lookups.
/// </summary>
internal sealed unsafe class EntryIndex
{
    // The hash space is divided into ranges, and each range has a group of one to eight buckets. A directory maps the
    // leading bits of a hash to its group. A range that is wider than one directory entry fills several of them:
    //
    //     hash   [shard bits│ depth bits │ …  32 bits: home bucket … │ 8 bits: tag ]
    //
    //     directory (depth 3)     000  001  010  011  100  101  110  111
    //                              └─ A ─┘   B    C    └───── D ─────┘   64 bits each: reference, buckets, local depth
    //
    // A full group grows by one bucket, independently of other groups, so the load factor stays high at every index
    // size. A full group of eight buckets is split in two. If its range had only one directory entry, the directory
    // doubles first, which copies about 8 bytes per 30 entries. Apart from that, no step touches more than one group,
    // which has at most 90 entries.
    //
    // Removals reverse these steps, so that a shard that shrinks does not retain a large index. A sparse group loses
    // a bucket, the two sparse halves of a range are merged, and the directory is halved when no range needs its size.
    //
    // Ranges are ordered by hash, and splits and merges do not change that order. The hash at which the next range
    // starts is therefore a scan cursor that stays valid while the index grows and shrinks.
    //
    // Lock-free readers may access the index at any time. A directory entry is written as one word, and the directory
    // never moves. Readers validate everything else that they read with the shard's sequence lock.
    //
    // Sources: Fagin et al., "Extendible Hashing", 1979. Growth by single buckets has the goal of Larson, "Linear
    // Hashing with Partial Expansions", 1980, without its uneven load.
    private const int BucketsShift = 32;
    private const int DepthShift = 40;
    private const int CacheLineBytes = 64;
    // The index directory can grow to this size without reserving pages from the memory budget, because the shard's
    // fixed overhead already includes these bytes.
    private const int PrechargedDirectoryBytes = 4096;
    // Two bucket groups are merged if they have at most this many entries together: half as many as cause a split.
    private const int MaxMergedEntries = 45;

    private readonly int _shardBits;
    private readonly EntryMemory _entries;
    private readonly SlabAllocator _allocator;
    private readonly ulong* _directory;
    private readonly int _maxDepth;
    private readonly uint[] _compactionBuffer;
    private int _depth;
    // The number of bucket groups that have only one directory entry. The directory is halved when none is left.
    private int _deepestGroups;

    /// <summary>Creates an empty index with one bucket group.</summary>
    /// <param name="shardBits">
    /// The number of top bits of a key's hash that select the shard, and that the index skips.
    /// </param>
    /// <param name="entries">The accessor for the shard's entries, used to compare and hash keys.</param>
    /// <param name="allocator">The allocator for bucket groups. The first group is allocated immediately.</param>
    /// <param name="directory">The address range for the directory. Its length limits the directory's growth.</param>
    public EntryIndex(int shardBits, EntryMemory entries, SlabAllocator allocator, VirtualMemoryRange directory)
    {
        _shardBits = shardBits;
        _entries = entries;
        _allocator = allocator;
        _maxDepth = BitOperations.Log2((ulong)directory.Length / sizeof(ulong));
        _compactionBuffer = new uint[allocator.Classes.PageBytes / BucketGroup.BucketBytes];
        DirectoryMemory = directory;
        directory.Commit(PrechargedDirectoryBytes);
        _directory = (ulong*)directory.Start;
        uint group = allocator.Allocate(allocator.Classes.GetGroupClass(1));
        new BucketGroup(entries.GetAddress(group), 1).Clear();
        *_directory = EncodeDirectoryEntry(group, 1, 0);
    }

    public int Count { get; private set; }

    /// <summary>
    /// The address range of the index directory. Holding this reference keeps the range mapped for the lifetime of this
    /// object.
    /// </summary>
    public VirtualMemoryRange DirectoryMemory { get; }

    private int PageBytes => _allocator.Classes.PageBytes;

    /// <summary>
    /// Returns the entry for a key, or 0 if there is none. Safe to call without the shard's lock, but the caller must
    /// then validate the result with the sequence lock.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public uint Find(scoped ReadOnlySpan<byte> key, ulong hash)
    {
        // Try the most likely entry first: the first one in the key's home bucket whose stored hash byte matches.
        // Search the whole bucket group only if that entry does not have the key.
        ulong directoryEntry = _directory[GetDirectoryIndex(hash)];
        var group = new BucketGroup(_entries.GetAddress((uint)directoryEntry), (byte)(directoryEntry >> BucketsShift));
        uint entry = group.FindFirstCandidate(hash);
        return entry != 0 && _entries.HasKey(entry, key) ? entry : group.Find(key, hash, _entries);
    }

    /// <summary>
    /// Returns whether the index contains the reference <paramref name="entry"/> in the bucket group for
    /// <paramref name="hash"/>.
    /// </summary>
    public bool Contains(uint entry, ulong hash) => GetGroup(hash).Contains(entry, hash);

    /// <inheritdoc cref="BucketGroup.FindByHash"/>
    public uint FindByHash(ulong hash) => GetGroup(hash).FindByHash(hash, _entries);

    /// <summary>
    /// Returns whether the index contains the reference <paramref name="entry"/> in the bucket group for
    /// <paramref name="hash"/>, and the entry is not a tombstone.
    /// </summary>
    public bool ContainsLive(uint entry, ulong hash) => Contains(entry, hash) && !_entries.IsTombstone(entry);

    /// <summary>
    /// Prefetches an entry and its home bucket into the CPU cache, before <see cref="Contains"/> and the eviction
    /// policy access them.
    /// </summary>
    public void Prefetch(uint entry, ulong hash)
    {
        PrefetchBucket(hash);
        if (Sse.IsSupported && _entries.IsInRange(entry)) Sse.Prefetch0(_entries.GetAddress(entry));
    }

    /// <summary>Prefetches the home bucket of a hash into the CPU cache. Safe to call without the lock.</summary>
    public void PrefetchBucket(ulong hash)
    {
        if (Sse.IsSupported) GetGroup(hash).Prefetch(hash);
    }

    /// <summary>
    /// Prefetches the start of the most likely entry for a hash into the CPU cache. Safe to call without the lock,
    /// because prefetching an invalid address has no effect.
    /// </summary>
    public void PrefetchEntry(ulong hash)
    {
        if (!Sse.IsSupported) return;
        byte* start = _entries.GetAddress(GetGroup(hash).FindFirstCandidate(hash));
        Sse.Prefetch0(start);
        Sse.Prefetch0(start + CacheLineBytes);
        Sse.Prefetch0(start + 2 * CacheLineBytes);
    }

    /// <summary>
    /// Prefetches several entries into the CPU cache, so that their cache misses overlap instead of occurring one after
    /// another.
    /// </summary>
    public void Prefetch(scoped ReadOnlySpan<uint> entries)
    {
        if (!Sse.IsSupported) return;
        foreach (uint entry in entries)
        {
            // Entries are not aligned to cache lines, so even a short key often ends in the next line.
            Sse.Prefetch0(_entries.GetAddress(entry));
            Sse.Prefetch0(_entries.GetAddress(entry) + CacheLineBytes);
        }
    }

    /// <summary>
    /// Prefetches the entry's previous and next neighbors in the eviction policy's queue into the CPU cache.
    /// </summary>
    public void PrefetchNeighbors(uint entry)
    {
        if (!Sse.IsSupported || !_entries.IsInRange(entry)) return;
        byte* start = _entries.GetAddress(entry);
        Sse.Prefetch0(_entries.GetAddress(*(uint*)(start + EntryLayout.PreviousOffset)));
        Sse.Prefetch0(_entries.GetAddress(*(uint*)(start + EntryLayout.NextOffset)));
    }

    /// <summary>
    /// Returns the maximum number of new pages that the index needs to add one entry with the given hash.
    /// </summary>
    public int GetPagesNeeded(ulong hash)
    {
        BucketGroup group = GetGroup(hash);
        if (!group.IsFull) return 0;
        if (group.BucketCount < BucketGroup.MaxBuckets) return CountFreeGroups(group.BucketCount + 1) > 0 ? 0 : 1;

        // The bucket group is full and at its maximum size, so it must be split. Count one page for each of the two new
        // groups, plus the pages for doubling the index directory if the split requires that.
        int directory = GetLocalDepth(hash) == _depth ? PagesToDouble() : 0;
        return directory + 2;
    }

    /// <summary>
    /// Adds an entry to the index, growing or splitting its bucket group if necessary. The caller must have freed the
    /// number of pages that <see cref="GetPagesNeeded"/> returned.
    /// </summary>
    public void Add(uint entry, ulong hash)
    {
        while (GetGroup(hash) is { IsFull: true } group)
        {
            if (group.BucketCount < BucketGroup.MaxBuckets) Resize(hash, group.BucketCount + 1);
            else Split(hash);
        }

        GetGroup(hash).Add(entry, hash);
        Count++;
    }

    public void Replace(uint entry, uint replacement, ulong hash) => GetGroup(hash).Replace(entry, replacement, hash);

    public void Remove(uint entry, ulong hash)
    {
        BucketGroup group = GetGroup(hash);
        group.Remove(entry, hash);
        Count--;
        while (group.Count <= MaxMergedEntries / 2 && TryMerge(hash)) group = GetGroup(hash);
        if (group.ShouldShrink && CanAllocateGroup(group.BucketCount - 1)) Resize(hash, group.BucketCount - 1);
    }

    /// <summary>
    /// Copies the entry references of the bucket group that covers a hash value, and returns their count. Skips the
    /// entries with lower hashes, which a scan has already visited before their group was merged into this one.
    /// </summary>
    /// <param name="position">
    /// A hash value. On return, the start of the next group's hash range, or 0 after the last range.
    /// </param>
    /// <param name="target">A buffer for at least <see cref="BucketGroup.MaxEntries"/> references.</param>
    public int CopyGroup(ref ulong position, Span<uint> target)
    {
        int count = GetGroup(position).CopyTo(target);
        int bits = _shardBits + GetLocalDepth(position);
        bool isStartOfRange = position << bits == 0;
        if (!isStartOfRange) count = RemoveHashesBelow(position, target[..count]);
        position = GetNextRange(position, bits);
        return count;
    }

    /// <summary>
    /// Works like <see cref="CopyGroup"/> for all remaining groups at once, given a list of the wanted entries.
    /// </summary>
    /// <param name="position">A hash value. On return, the start of the next shard's hash range, or 0.</param>
    /// <param name="references">The entries. Those that a scan has not visited yet are moved to the start.</param>
    public int SelectRemaining(ref ulong position, Span<uint> references)
    {
        int count = RemoveHashesBelow(position, references);
        position = GetNextRange(position, _shardBits);
        return count;
    }

    /// <summary>
    /// If the index is empty, shrinks it to a single group of one bucket and frees the remaining memory.
    /// </summary>
    /// <returns>True if any memory was freed.</returns>
    public bool TryShrinkIfEmpty()
    {
        if (Count > 0 || _depth == 0) return false;
        uint previous = 0;
        for (nuint i = 0; i < (nuint)1 << _depth; i++)
        {
            uint group = (uint)_directory[i];
            if (group != previous) _allocator.Free(group);
            previous = group;
        }

        ShrinkDirectory(0);
        *_directory = EncodeDirectoryEntry(AllocateGroup(1), 1, 0);
        return true;
    }

    /// <summary>
    /// Enumerates all entries in the index, one bucket group at a time. Intended for consistency checks.
    /// </summary>
    public IEnumerable<uint> EnumerateEntries()
    {
        uint[] group = new uint[BucketGroup.MaxEntries];
        ulong position = 0;
        do
        {
            int count = CopyGroup(ref position, group);
            for (int i = 0; i < count; i++) yield return group[i];
        }
        while (position != 0 && position >> 1 >> (63 - _shardBits) == 0);
    }

    /// <summary>
    /// Verifies the index's entry count, and that every entry can be found by its hash. Adds a message to
    /// <paramref name="errors"/> for each inconsistency.
    /// </summary>
    public void CheckConsistency(ICollection<string> errors)
    {
        uint[] found = [.. EnumerateEntries()];
        if (found.Length != Count) errors.Add($"the index has {found.Length} entries, but its count is {Count}");
        foreach (uint entry in found)
        {
            if (!Contains(entry, _entries.ComputeHash(entry))) errors.Add($"entry {entry} cannot be found by its hash");
        }
    }

    // Returns the first hash whose leading bits follow those of the given hash, or 0 if there is none.
    private static ulong GetNextRange(ulong hash, int bits) =>
        bits == 0 ? 0 : ((hash >> (64 - bits)) + 1) << (64 - bits);

    private static ulong EncodeDirectoryEntry(uint group, int buckets, int depth) =>
        group | ((ulong)buckets << BucketsShift) | ((ulong)depth << DepthShift);

    // Returns the directory index for a hash: the _depth bits that follow the shard bits. The shift is done in two
    // steps because C# treats a shift by 64 as a shift by 0.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private nuint GetDirectoryIndex(ulong hash) => (nuint)((hash << _shardBits) >> 1 >> (63 - _depth));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private BucketGroup GetGroup(ulong hash)
    {
        ulong directoryEntry = _directory[GetDirectoryIndex(hash)];
        return new(_entries.GetAddress((uint)directoryEntry), (byte)(directoryEntry >> BucketsShift));
    }

    private int GetLocalDepth(ulong hash) => (byte)(_directory[GetDirectoryIndex(hash)] >> DepthShift);

    private int CountFreeGroups(int buckets) => _allocator.GetFreeBlockCount(_allocator.Classes.GetGroupClass(buckets));

    private bool CanAllocateGroup(int buckets) => CountFreeGroups(buckets) > 0 || _allocator.AvailablePages > 0;

    // Removes the entries whose key hash is below the given hash from a list, and returns the list's new length.
    private int RemoveHashesBelow(ulong hash, Span<uint> references)
    {
        int count = 0;
        foreach (uint entry in references)
        {
            if (_entries.ComputeHash(entry) >= hash) references[count++] = entry;
        }

        return count;
    }

    private int PagesToDouble() => DirectoryPages(_depth + 1) - DirectoryPages(_depth);

    private int DirectoryPages(int depth) =>
        (int)((Math.Max(0, ((long)sizeof(ulong) << depth) - PrechargedDirectoryBytes) + PageBytes - 1) / PageBytes);

    /// <summary>
    /// Replaces the bucket group that covers <paramref name="hash"/> with a new group of <paramref name="buckets"/>
    /// buckets, and rehashes its entries.
    /// </summary>
    private void Resize(ulong hash, int buckets)
    {
        Span<uint> references = stackalloc uint[BucketGroup.MaxEntries];
        Span<ulong> hashes = stackalloc ulong[BucketGroup.MaxEntries];
        int count = CopyGroupWithHashes(hash, references, hashes);
        uint old = (uint)_directory[GetDirectoryIndex(hash)];
        uint group = AllocateGroup(buckets);
        var target = new BucketGroup(_entries.GetAddress(group), buckets);
        for (int i = 0; i < count; i++) target.Add(references[i], hashes[i]);
        byte oldBuckets = (byte)(_directory[GetDirectoryIndex(hash)] >> BucketsShift);
        Publish(hash, EncodeDirectoryEntry(group, buckets, GetLocalDepth(hash)));
        _allocator.Free(old);
        CompactGroups(oldBuckets);
    }

    /// <summary>
    /// Splits the hash range that contains <paramref name="hash"/> into two halves, each with its own bucket group.
    /// </summary>
    private void Split(ulong hash)
    {
        if (GetLocalDepth(hash) == _depth) DoubleDirectory();
        Span<uint> references = stackalloc uint[BucketGroup.MaxEntries];
        Span<ulong> hashes = stackalloc ulong[BucketGroup.MaxEntries];
        int count = CopyGroupWithHashes(hash, references, hashes);
        uint old = (uint)_directory[GetDirectoryIndex(hash)];
        int depth = GetLocalDepth(hash) + 1;
        ulong splitBit = 1UL << (64 - _shardBits - depth);
        int upperCount = 0;
        foreach (ulong found in hashes[..count]) upperCount += (found & splitBit) != 0 ? 1 : 0;

        CreateHalfGroup(hash & ~splitBit, depth, count - upperCount, splitBit, references, hashes);
        CreateHalfGroup(hash | splitBit, depth, upperCount, splitBit, references, hashes);
        if (depth == _depth) _deepestGroups += 2;
        _allocator.Free(old);
        CompactGroups(BucketGroup.MaxBuckets);
    }

    /// <summary>
    /// Reverses a split: merges the bucket group that covers <paramref name="hash"/> with the group of the other half
    /// of the split range, if both groups together have few entries.
    /// </summary>
    private bool TryMerge(ulong hash)
    {
        int depth = GetLocalDepth(hash);
        if (depth == 0) return false;
        ulong otherHalf = hash ^ (1UL << (64 - _shardBits - depth));
        if (GetLocalDepth(otherHalf) != depth) return false;
        BucketGroup first = GetGroup(hash);
        BucketGroup second = GetGroup(otherHalf);
        int count = first.Count + second.Count;
        int buckets = BucketGroup.GetBucketCount(count);
        if (count > MaxMergedEntries || !CanAllocateGroup(buckets)) return false;

        Span<uint> references = stackalloc uint[MaxMergedEntries];
        _ = second.CopyTo(references[first.CopyTo(references)..]);
        uint merged = AllocateGroup(buckets);
        var target = new BucketGroup(_entries.GetAddress(merged), buckets);
        foreach (uint entry in references[..count]) target.Add(entry, _entries.ComputeHash(entry));
        _allocator.Free((uint)_directory[GetDirectoryIndex(hash)]);
        _allocator.Free((uint)_directory[GetDirectoryIndex(otherHalf)]);
        Publish(hash, EncodeDirectoryEntry(merged, buckets, depth - 1));

        if (depth == _depth) _deepestGroups -= 2;
        if (_deepestGroups == 0) HalveDirectory();
        CompactGroups(first.BucketCount);
        CompactGroups(second.BucketCount);
        return true;
    }

    /// <summary>
    /// Creates the bucket group for one half of a split hash range, fills it with that half's entries, and stores it in
    /// the directory.
    /// </summary>
    private void CreateHalfGroup(
        ulong half, int depth, int entries, ulong splitBit, ReadOnlySpan<uint> references, ReadOnlySpan<ulong> hashes)
    {
        int buckets = BucketGroup.GetBucketCount(entries);
        uint group = AllocateGroup(buckets);
        var target = new BucketGroup(_entries.GetAddress(group), buckets);
        for (int i = 0; target.Count < entries; i++)
        {
            if ((hashes[i] & splitBit) == (half & splitBit)) target.Add(references[i], hashes[i]);
        }

        Publish(half, EncodeDirectoryEntry(group, buckets, depth));
    }

    private uint AllocateGroup(int buckets)
    {
        uint group = _allocator.Allocate(_allocator.Classes.GetGroupClass(buckets));
        new BucketGroup(_entries.GetAddress(group), buckets).Clear();
        return group;
    }

    // Compacts one page of the bucket groups with the given size if many blocks of that size are free, so that the page
    // can be reused early. This case is common: all groups fill at the same rate, so many of them move to a larger
    // block size at about the same time.
    private void CompactGroups(int buckets)
    {
        int sizeClass = _allocator.Classes.GetGroupClass(buckets);
        int perPage = _allocator.Classes.GetBlocksPerPage(sizeClass);
        if (_allocator.GetFreeBlockCount(sizeClass) < perPage + perPage / 4) return;

        int count = _allocator.BeginCompaction(sizeClass, _compactionBuffer);
        foreach (uint moved in _compactionBuffer.AsSpan(0, count)) Move(moved, buckets);
    }

    private void Move(uint from, int buckets)
    {
        uint to = _allocator.Allocate(_allocator.Classes.GetGroupClass(buckets));
        int bytes = buckets * BucketGroup.BucketBytes;
        Buffer.MemoryCopy(_entries.GetAddress(from), _entries.GetAddress(to), bytes, bytes);
        ulong hash = FindHashInGroup(from, buckets);
        Publish(hash, EncodeDirectoryEntry(to, buckets, GetLocalDepth(hash)));
        _allocator.Free(from);
    }

    /// <summary>
    /// Returns a hash that the index maps to the given bucket group. This is the key hash of one of the group's entries
    /// or, if the group is empty, a hash computed from the group's position in the index directory.
    /// </summary>
    private ulong FindHashInGroup(uint group, int buckets)
    {
        Span<uint> references = stackalloc uint[BucketGroup.MaxEntries];
        if (new BucketGroup(_entries.GetAddress(group), buckets).CopyTo(references) > 0)
        {
            return _entries.ComputeHash(references[0]);
        }

        ulong index = 0;
        while ((uint)_directory[index] != group) index++;
        return index << 1 << (63 - _depth) >> _shardBits;
    }

    /// <summary>
    /// Makes a bucket group visible to readers by writing <paramref name="directoryEntry"/>, which encodes the group's
    /// location, to the index directory. Every directory position of the hash range that contains
    /// <paramref name="hash"/> is updated.
    /// </summary>
    private void Publish(ulong hash, ulong directoryEntry)
    {
        int extraBits = _depth - (byte)(directoryEntry >> DepthShift);
        nuint first = GetDirectoryIndex(hash) >> extraBits << extraBits;
        for (nuint i = 0; i < (nuint)1 << extraBits; i++) Volatile.Write(ref _directory[first + i], directoryEntry);
    }

    /// <summary>
    /// Doubles the index directory in place. Copies from the end, so that no directory entry is overwritten before it
    /// is read.
    /// </summary>
    private void DoubleDirectory()
    {
        bool isReserved = _depth < _maxDepth && _allocator.TryReservePages(PagesToDouble());
        if (!isReserved) throw new InvalidOperationException("There are not enough free pages to double the index.");
        DirectoryMemory.Commit((long)sizeof(ulong) << (_depth + 1));
        for (nint i = ((nint)1 << _depth) - 1; i >= 0; i--)
        {
            ulong directoryEntry = _directory[i];
            _directory[2 * i + 1] = directoryEntry;
            _directory[2 * i] = directoryEntry;
        }

        _depth++;
        _deepestGroups = 0;
    }

    /// <summary>Halves the index directory in place. Every bucket group must have several directory entries.</summary>
    private void HalveDirectory()
    {
        int depth = _depth - 1;
        for (nint i = 0; i < (nint)1 << depth; i++)
        {
            _directory[i] = _directory[2 * i];
            if ((byte)(_directory[i] >> DepthShift) == depth) _deepestGroups++;
        }

        ShrinkDirectory(depth);
    }

    /// <summary>Lowers the directory's depth, and releases the memory of the directory entries that it loses.</summary>
    private void ShrinkDirectory(int depth)
    {
        long oldBytes = (long)sizeof(ulong) << _depth;
        long retainedBytes = Math.Max((long)sizeof(ulong) << depth, PrechargedDirectoryBytes);
        _allocator.UnreservePages(DirectoryPages(_depth) - DirectoryPages(depth));
        _depth = depth;
        if (oldBytes > retainedBytes) DirectoryMemory.Decommit(retainedBytes, oldBytes - retainedBytes);
    }

    /// <summary>
    /// Copies the entry references of the bucket group that covers <paramref name="hash"/>, recomputes their key
    /// hashes, and returns their count.
    /// </summary>
    private int CopyGroupWithHashes(ulong hash, Span<uint> references, Span<ulong> hashes)
    {
        int count = GetGroup(hash).CopyTo(references);
        Prefetch(references[..count]);
        for (int i = 0; i < count; i++) hashes[i] = _entries.ComputeHash(references[i]);
        return count;
    }
}
