namespace Pinyon.Entries;

/// <summary>
/// Stores the invalidation watermarks of removed key prefixes. An entry is invalid if its version is at or below the
/// watermark of a prefix of its key. Reads are lock-free; changes must not run concurrently.
/// </summary>
internal sealed class PrefixWatermarks
{
    // When the table is full, similar prefixes in its older half are merged into their common prefix: "user:121:" and
    // "user:127:" become "user:12". This invalidates too much rather than too little. The prefixes that lose the fewest
    // keys by estimate are merged first, so many removals below "user:" do not affect the keys below "product:". The
    // newer half stays exact, so entries that were written since the older half are never affected.

    /// <summary>The share of all keys that a merged prefix may cover in the first attempt to free memory.</summary>
    private const double FirstMergeShare = 1.0 / (1 << 20);

    private volatile PrefixTrie _trie = PrefixTrie.Empty;
    private long _mergedCount;

    /// <summary>The number of prefixes that have a watermark.</summary>
    public int Count => _trie.Count;

    /// <inheritdoc cref="PrefixTrie.Bytes"/>
    public int Bytes => _trie.Bytes;

    /// <summary>The number of watermarks that were merged into others because the table was full.</summary>
    public long MergedCount => Interlocked.Read(ref _mergedCount);

    /// <inheritdoc cref="PrefixTrie.Covers"/>
    public bool Covers(ReadOnlySpan<byte> key, ulong version) => _trie.Covers(key, version);

    /// <inheritdoc cref="PrefixTrie.GetWatermarks"/>
    public IEnumerable<KeyValuePair<byte[], ulong>> GetWatermarks() => _trie.GetWatermarks();

    /// <summary>Invalidates the keys with <paramref name="prefix"/> up to <paramref name="version"/>.</summary>
    public void Raise(ReadOnlySpan<byte> prefix, ulong version)
    {
        if (!Covers(prefix, version)) _trie = _trie.With(prefix, version);
    }

    /// <summary>Drops the watermarks that are at or below <paramref name="limit"/>.</summary>
    public void DropUpTo(ulong limit) => _trie = _trie.Where(version => version > limit);

    /// <summary>Frees memory by replacing similar old prefixes with their common prefix.</summary>
    public void MergeOlderHalf()
    {
        PrefixTrie trie = _trie;
        ulong median = trie.GetWatermarks().Select(watermark => watermark.Value).Order().ElementAt(trie.Count / 2);
        PrefixTrie older = trie.Where(version => version <= median);
        PrefixTrie merged = older;
        for (double share = FirstMergeShare; share <= 1 && merged.Bytes > older.Bytes / 2; share *= 2)
        {
            merged = older.Collapse(share);
        }

        Interlocked.Add(ref _mergedCount, older.Count - merged.Count);
        PrefixTrie result = trie.Where(version => version > median);
        foreach ((byte[] prefix, ulong version) in merged.GetWatermarks()) result = result.With(prefix, version);
        _trie = result;
    }
}
