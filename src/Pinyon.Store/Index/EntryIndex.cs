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
    // Ranges are ordered by hash, and a split does not change that order. The hash at which the next range starts is
    // therefore a scan cursor that stays valid while the index grows.
    //
    // Lock-free readers may access the index at any time. A directory entry is written as one word, and the directory
    // never moves. Readers validate everything else that they read with the shard's sequence lock.
    //
    // Sources: Fagin et al., "Extendible Hashing", 1979. Growth by single buckets has the goal of Larson, "Linear
    // Hashing with Partial Expansions", 1980, without its uneven load.
    private const int BucketsShift = 32;
    private const int DepthShift = 40;
    // The first bytes of the directory, which are already counted in the shard's fixed overhead.
    private const int FreeDirectoryBytes = 4096;

    private readonly int _shardBits;
    private readonly EntryMemory _entries;
    private readonly SlotPages _pages;
    private readonly ulong* _directory;
    private readonly int _maxDepth;
    private readonly uint[] _emptied;
    private int _depth;

    /// <summary>Creates an empty index with one bucket group.</summary>
    /// <param name="shardBits">
    /// The number of top bits of a key's hash that select the shard, and that the index skips.
    /// </param>
    /// <param name="entries">The accessor for the shard's entries, used to compare and hash keys.</param>
    /// <param name="pages">The allocator for bucket groups. The first group is allocated immediately.</param>
    /// <param name="directory">The address range for the directory. Its length limits the directory's growth.</param>
    public EntryIndex(int shardBits, EntryMemory entries, SlotPages pages, Reservation directory)
    {
        _shardBits = shardBits;
        _entries = entries;
        _pages = pages;
        _maxDepth = BitOperations.Log2((ulong)directory.Length / sizeof(ulong));
        _emptied = new uint[pages.Classes.PageBytes / IndexGroup.BucketBytes];
        DirectoryMemory = directory;
        _directory = (ulong*)directory.Start;
        uint group = pages.Allocate(pages.Classes.OfGroup(1));
        new IndexGroup(entries.At(group), 1).Clear();
        *_directory = Place(group, 1, 0);
    }

    public int Count { get; private set; }

    /// <summary>
    /// The address range of the index directory. Holding this reference keeps the range mapped for the lifetime of this
    /// object.
    /// </summary>
    public Reservation DirectoryMemory { get; }

    private int PageBytes => _pages.Classes.PageBytes;

    /// <summary>
    /// Returns the entry for a key, or 0 if there is none. Safe to call without the shard's lock, but the caller must
    /// then validate the result with the sequence lock.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public uint Find(scoped ReadOnlySpan<byte> key, ulong hash)
    {
        // Fast path: the key almost always belongs to the first entry with a matching tag in its home bucket.
        ulong place = _directory[Number(hash)];
        var group = new IndexGroup(_entries.At((uint)place), (byte)(place >> BucketsShift));
        uint entry = group.First(hash);
        return entry != 0 && _entries.HasKey(entry, key) ? entry : group.Find(key, hash, _entries);
    }

    /// <summary>
    /// Returns whether the index contains the reference <paramref name="entry"/> in the bucket group for
    /// <paramref name="hash"/>.
    /// </summary>
    public bool Contains(uint entry, ulong hash) => GroupAt(hash).Contains(entry, hash);

    /// <summary>
    /// Returns whether the index contains the reference <paramref name="entry"/> in the bucket group for
    /// <paramref name="hash"/>, and the entry is not a tombstone.
    /// </summary>
    public bool ContainsAlive(uint entry, ulong hash) => Contains(entry, hash) && !_entries.IsTombstone(entry);

    /// <summary>
    /// Prefetches an entry and its home bucket into the CPU cache, before <see cref="Contains"/> and the eviction
    /// policy access them.
    /// </summary>
    public void Prefetch(uint entry, ulong hash)
    {
        if (!Sse.IsSupported) return;
        ulong place = _directory[Number(hash)];
        new IndexGroup(_entries.At((uint)place), (byte)(place >> BucketsShift)).Prefetch(hash);
        if (_entries.IsWithin(entry)) Sse.Prefetch0(_entries.At(entry));
    }

    /// <summary>
    /// Prefetches several entries into the CPU cache, so that their cache misses overlap instead of occurring one after
    /// another.
    /// </summary>
    public void Prefetch(scoped ReadOnlySpan<uint> entries)
    {
        if (!Sse.IsSupported) return;
        foreach (uint entry in entries) Sse.Prefetch0(_entries.At(entry));
    }

    /// <summary>
    /// Prefetches the entry's previous and next neighbors in the eviction policy's queue into the CPU cache.
    /// </summary>
    public void PrefetchNeighbours(uint entry)
    {
        if (!Sse.IsSupported || !_entries.IsWithin(entry)) return;
        byte* start = _entries.At(entry);
        Sse.Prefetch0(_entries.At(*(uint*)(start + EntryLayout.Previous)));
        Sse.Prefetch0(_entries.At(*(uint*)(start + EntryLayout.Next)));
    }

    /// <summary>
    /// Returns the maximum number of new pages that the index needs to add one entry with the given hash.
    /// </summary>
    public int PagesNeeded(ulong hash)
    {
        IndexGroup group = GroupAt(hash);
        if (!group.IsFull) return 0;
        if (group.Buckets < IndexGroup.MaxBuckets) return FreeGroups(group.Buckets + 1) > 0 ? 0 : 1;

        // A split creates two groups, and each may need a new page. Doubling the directory may need more pages.
        int directory = OwnDepth(hash) == _depth ? PagesToDouble() : 0;
        return directory + 2;
    }

    /// <summary>
    /// Adds an entry to the index, growing or splitting its bucket group if necessary. The caller must have freed the
    /// number of pages that <see cref="PagesNeeded"/> returned.
    /// </summary>
    public void Add(uint entry, ulong hash)
    {
        while (GroupAt(hash) is { IsFull: true } group)
        {
            if (group.Buckets < IndexGroup.MaxBuckets) Resize(hash, group.Buckets + 1);
            else Cut(hash);
        }

        GroupAt(hash).Add(entry, hash);
        Count++;
    }

    public void Replace(uint entry, uint other, ulong hash) => GroupAt(hash).Replace(entry, other, hash);

    public void Remove(uint entry, ulong hash)
    {
        IndexGroup group = GroupAt(hash);
        group.Remove(entry, hash);
        Count--;
        if (group.IsSlack && FreeGroups(group.Buckets - 1) > 0) Resize(hash, group.Buckets - 1);
    }

    /// <summary>
    /// Copies the entry references of the bucket group that covers a hash value, and returns their count.
    /// </summary>
    /// <param name="position">
    /// A hash value. On return, the start of the next group's hash range, or 0 after the last range.
    /// </param>
    /// <param name="target">A buffer for at least <see cref="IndexGroup.MaxEntries"/> references.</param>
    public int CopyGroup(ref ulong position, Span<uint> target)
    {
        int count = GroupAt(position).CopyTo(target);
        int bits = _shardBits + OwnDepth(position);
        position = bits == 0 ? 0 : ((position >> (64 - bits)) + 1) << (64 - bits);
        return count;
    }

    /// <summary>
    /// If the index is empty, shrinks it to a single group of one bucket and frees the remaining memory.
    /// </summary>
    /// <returns>True if any memory was freed.</returns>
    public bool TryShrinkToNothing()
    {
        if (Count > 0 || _depth == 0) return false;
        uint before = 0;
        for (nuint i = 0; i < (nuint)1 << _depth; i++)
        {
            uint group = (uint)_directory[i];
            if (group != before) _pages.Free(group);
            before = group;
        }

        _pages.GiveBack(DirectoryPages(_depth));
        _depth = 0;
        *_directory = Place(NewGroup(1), 1, 0);
        return true;
    }

    /// <summary>
    /// Enumerates all entries in the index, one bucket group at a time. Intended for consistency checks.
    /// </summary>
    public IEnumerable<uint> All()
    {
        uint[] group = new uint[IndexGroup.MaxEntries];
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
    /// <paramref name="faults"/> for each inconsistency.
    /// </summary>
    public void Check(ICollection<string> faults)
    {
        uint[] found = [.. All()];
        if (found.Length != Count) faults.Add($"the index has {found.Length} entries, but its count is {Count}");
        foreach (uint entry in found)
        {
            if (!Contains(entry, _entries.HashOf(entry))) faults.Add($"entry {entry} cannot be found by its hash");
        }
    }

    private static ulong Place(uint group, int buckets, int depth) =>
        group | ((ulong)buckets << BucketsShift) | ((ulong)depth << DepthShift);

    // Returns the directory index for a hash: the _depth bits that follow the shard bits. The shift is done in two
    // steps because C# treats a shift by 64 as a shift by 0.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private nuint Number(ulong hash) => (nuint)((hash << _shardBits) >> 1 >> (63 - _depth));

    private IndexGroup GroupAt(ulong hash)
    {
        ulong place = _directory[Number(hash)];
        return new(_entries.At((uint)place), (byte)(place >> BucketsShift));
    }

    private int OwnDepth(ulong hash) => (byte)(_directory[Number(hash)] >> DepthShift);

    private int FreeGroups(int buckets) => _pages.FreeSlots(_pages.Classes.OfGroup(buckets));

    private int PagesToDouble() => DirectoryPages(_depth + 1) - DirectoryPages(_depth);

    private int DirectoryPages(int depth) =>
        (int)((Math.Max(0, ((long)sizeof(ulong) << depth) - FreeDirectoryBytes) + PageBytes - 1) / PageBytes);

    /// <summary>
    /// Replaces the bucket group that covers <paramref name="hash"/> with a new group of <paramref name="buckets"/>
    /// buckets, and rehashes its entries.
    /// </summary>
    private void Resize(ulong hash, int buckets)
    {
        Span<uint> references = stackalloc uint[IndexGroup.MaxEntries];
        Span<ulong> hashes = stackalloc ulong[IndexGroup.MaxEntries];
        int count = CopyHashed(hash, references, hashes);
        uint old = (uint)_directory[Number(hash)];
        uint group = NewGroup(buckets);
        var target = new IndexGroup(_entries.At(group), buckets);
        for (int i = 0; i < count; i++) target.Add(references[i], hashes[i]);
        byte oldBuckets = (byte)(_directory[Number(hash)] >> BucketsShift);
        Publish(hash, Place(group, buckets, OwnDepth(hash)));
        Free(old, oldBuckets);
    }

    /// <summary>
    /// Splits the hash range that contains <paramref name="hash"/> into two halves, each with its own bucket group.
    /// </summary>
    private void Cut(ulong hash)
    {
        if (OwnDepth(hash) == _depth) Double();
        Span<uint> references = stackalloc uint[IndexGroup.MaxEntries];
        Span<ulong> hashes = stackalloc ulong[IndexGroup.MaxEntries];
        int count = CopyHashed(hash, references, hashes);
        uint old = (uint)_directory[Number(hash)];
        int depth = OwnDepth(hash) + 1;
        ulong upper = 1UL << (64 - _shardBits - depth);
        int above = 0;
        foreach (ulong found in hashes[..count]) above += (found & upper) != 0 ? 1 : 0;

        CutOff(hash & ~upper, depth, count - above, upper, references, hashes);
        CutOff(hash | upper, depth, above, upper, references, hashes);
        Free(old, IndexGroup.MaxBuckets);
    }

    /// <summary>
    /// Creates the bucket group for one half of a split hash range, fills it with that half's entries, and stores it in
    /// the directory.
    /// </summary>
    private void CutOff(
        ulong half, int depth, int entries, ulong upper, Span<uint> references, Span<ulong> hashes)
    {
        int buckets = IndexGroup.BucketsFor(entries);
        uint group = NewGroup(buckets);
        var target = new IndexGroup(_entries.At(group), buckets);
        for (int i = 0; target.Count < entries; i++)
        {
            if ((hashes[i] & upper) == (half & upper)) target.Add(references[i], hashes[i]);
        }

        Publish(half, Place(group, buckets, depth));
    }

    private uint NewGroup(int buckets)
    {
        uint group = _pages.Allocate(_pages.Classes.OfGroup(buckets));
        new IndexGroup(_entries.At(group), buckets).Clear();
        return group;
    }

    // Frees a bucket group, and compacts one page of its size class if that class has many free blocks. Hash ranges
    // fill at the same rate, so many groups outgrow a size class at about the same time. Compacting immediately,
    // instead of only when pages run out, returns those pages early.
    private void Free(uint group, int buckets)
    {
        _pages.Free(group);
        int sizeClass = _pages.Classes.OfGroup(buckets);
        int perPage = _pages.Classes.SlotsPerPage(sizeClass);
        if (_pages.FreeSlots(sizeClass) < perPage + perPage / 4) return;

        int count = _pages.BeginEmptying(sizeClass, _emptied);
        foreach (uint moved in _emptied.AsSpan(0, count)) Move(moved, buckets);
        _pages.EndEmptying();
    }

    private void Move(uint from, int buckets)
    {
        uint to = _pages.Allocate(_pages.Classes.OfGroup(buckets));
        int bytes = buckets * IndexGroup.BucketBytes;
        Buffer.MemoryCopy(_entries.At(from), _entries.At(to), bytes, bytes);
        ulong hash = HashWithin(from, buckets);
        Publish(hash, Place(to, buckets, OwnDepth(hash)));
        _pages.Free(from);
    }

    /// <summary>
    /// Returns a hash that lies in a bucket group's range: the hash of one of its entries or, for an empty group, a
    /// hash derived from its position in the directory.
    /// </summary>
    private ulong HashWithin(uint group, int buckets)
    {
        Span<uint> references = stackalloc uint[IndexGroup.MaxEntries];
        if (new IndexGroup(_entries.At(group), buckets).CopyTo(references) > 0) return _entries.HashOf(references[0]);
        ulong number = 0;
        while ((uint)_directory[number] != group) number++;
        return number << 1 << (63 - _depth) >> _shardBits;
    }

    /// <summary>
    /// Writes the encoded group <paramref name="place"/> to every directory entry of the hash range that contains
    /// <paramref name="hash"/>.
    /// </summary>
    private void Publish(ulong hash, ulong place)
    {
        int wider = _depth - (byte)(place >> DepthShift);
        nuint first = Number(hash) >> wider << wider;
        for (nuint i = 0; i < (nuint)1 << wider; i++) Volatile.Write(ref _directory[first + i], place);
    }

    /// <summary>
    /// Doubles the index directory in place. Copies from the end, so that no directory entry is overwritten before it
    /// is read.
    /// </summary>
    private void Double()
    {
        bool taken = _depth < _maxDepth && _pages.TryWithhold(PagesToDouble());
        if (!taken) throw new InvalidOperationException("There are not enough free pages to double the index.");
        for (nint i = ((nint)1 << _depth) - 1; i >= 0; i--)
        {
            ulong place = _directory[i];
            _directory[2 * i + 1] = place;
            _directory[2 * i] = place;
        }

        _depth++;
    }

    /// <summary>
    /// Copies the entry references of the bucket group that covers <paramref name="hash"/>, recomputes their key
    /// hashes, and returns their count.
    /// </summary>
    private int CopyHashed(ulong hash, Span<uint> references, Span<ulong> hashes)
    {
        int count = GroupAt(hash).CopyTo(references);
        if (Sse.IsSupported)
        {
            // Prefetch all entries before hashing the first one, so that the cache misses overlap.
            foreach (uint entry in references[..count]) Sse.Prefetch0(_entries.At(entry));
        }

        for (int i = 0; i < count; i++) hashes[i] = _entries.HashOf(references[i]);
        return count;
    }
}
