using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Operations;

/// <summary>Describes the local part of a group to operators: statistics, keys, hot keys, and the workload.</summary>
internal sealed class GroupInspector(
    LocalGroup group,
    GroupCounters counters,
    BudgetShare share,
    EntryStore store,
    EntryReader reader,
    HotKeyTracker hotKeys,
    MemoryProfiler profiler,
    KeyHistory history,
    NodeContext node)
{
    /// <summary>Returns a snapshot of the group's counters and memory usage on this node.</summary>
    public GroupStatistics GetStatistics() => new()
    {
        Gets = counters.Gets.Value + counters.DirectHits.Value + counters.L1Hits.Value,
        Hits = counters.Hits.Value + counters.DirectHits.Value + counters.L1Hits.Value,
        Loads = counters.Loads.Value + counters.FactoryCalls.Value,
        LoadsDeduplicated = counters.LoadsDeduplicated.Value + counters.FactoryCalls.Value,
        LocalLoads = counters.LocalLoads.Value,
        LocalLoadErrors = counters.LocalLoadErrors.Value,
        Loader = counters.Loader,
        StaleAnswers = counters.StaleAnswers.Value,
        PeerLoads = counters.PeerLoads.Value,
        PeerErrors = counters.PeerErrors.Value,
        Failures = counters.Failures.Value,
        ServerRequests = counters.ServerRequests.Value,
        TagWatermarks = group.Watermarks.TagCount,
        TagWatermarksMerged = group.Watermarks.MergedCount,
        PrefixWatermarks = group.Watermarks.PrefixCount,
        PrefixWatermarksMerged = group.Watermarks.MergedPrefixCount,
        OversizedSlotEntries = group.OversizedSlots.Entries,
        Store = store.Statistics,
        NearCache = group.NearCache?.Statistics ?? default,
        Replicas = group.Replicas.Statistics,
        BudgetBytes = group.Parent is null ? share.GuaranteedBytes : 0,
        MaxUnevictableBytes = group.Options.EvictionScope is EvictionScope.All ? 0 : share.MaxUnevictableBytes,
        UnstoredCopies = group.UnstoredCopies.Total,
    };

    /// <summary>Returns this node's observations of the group's requests and memory.</summary>
    public IEnumerable<GroupSnapshot> Analyze() => group.Analyzer.GetSnapshots(IsMissing)
        .Append(profiler.GetSnapshot())
        .OfType<GroupSnapshot>()
        .Select(snapshot => snapshot with
        {
            IsAudited = group.Options.AuditRatio > 0,
            IsReadThrough = group.HasLoader || group.Analyzer.HasFactories,
            OriginName = group.Options.OriginName,
        });

    /// <summary>
    /// Returns up to <paramref name="count"/> of the most frequently read keys from the store, and as many from the
    /// near cache. A key's owner does not see the reads that the near caches of other members serve.
    /// </summary>
    public IReadOnlyList<HotKey> GetHottestKeys(int count) =>
    [
        .. store.GetHotKeys(count, node.EntryTime.Now),
        .. group.NearCache?.Cache.GetHotKeys(count, node.Time.Now) ?? [],
    ];

    /// <summary>Returns whether this node's near cache serves a key at the rate of a hot key.</summary>
    public bool IsHotCopy(CacheKey key) =>
        (group.NearCache?.Cache.GetHotKeys(HotKeyTracker.MaxMeasured, node.Time.Now) ?? [])
            .TakeWhile(hot => hot.ReadsPerSecond >= group.Options.NearCacheMinReadsPerSecond)
            .Any(hot => hot.Key.Span.SequenceEqual(key.Bytes.Span));

    /// <summary>
    /// Returns diagnostic data for a key: the entry's metadata, whether the key is hot, and the names of the members
    /// that have it in their near caches.
    /// </summary>
    public PeerResult Explain(in CacheKey key)
    {
        EntryHeader entry = reader.Peek(key, out EntryAttributes attributes);
        // Update the hot keys here, because the periodic update runs only if the group has a near cache.
        hotKeys.Tick(node.EntryTime.Now);
        PeerResult result = PeerResultMapper.ToResult(entry, attributes.ContentType);
        if (entry.CacheStatus.IsStale)
        {
            result = result with { Type = entry.Type, CacheStatus = GetStaleStatus(key, entry) };
        }

        if (entry.Type is EntryType.File) result = result with { Value = ReadDescription(key) };
        var usage = new KeyUsage(hotKeys.Contains(key.Hash), [.. group.NearCache?.GetHolderNames(key) ?? []]);
        return result with { Detail = Describe(usage, key, entry, attributes.Tags.Span), NearCacheMilliseconds = 0 };
    }

    // A file can be too long for KeyUsage.Length, so the result's value is the description, without the file's head.
    private byte[] ReadDescription(in CacheKey key)
    {
        var buffer = new EntryBuffer(PeerResult.MaxInlineValueLength);
        reader.Peek(key, ref buffer, out _);
        return FileDescription.Decode(buffer.Value) is { } file ? (file with { Head = default }).Encode() : [];
    }

    // Returns the status with which the next read gets a stale value: at once, or only if its load fails.
    private CacheStatus GetStaleStatus(in CacheKey key, EntryHeader entry)
    {
        reader.ApplyStaleIfError(key.Hash, ref entry);
        return entry.IsMissing ? entry.CacheStatus with { Kind = CacheStatusKind.StaleAfterLoad } : entry.CacheStatus;
    }

    private KeyUsage Describe(KeyUsage usage, in CacheKey key, in EntryHeader entry, ReadOnlySpan<byte> tags)
    {
        if (entry is { State: EntryState.Found } or { CacheStatus.IsStale: true })
        {
            usage = usage with { Length = (uint)entry.Length, Tags = tags.IsEmpty ? default : TagList.Decode(tags) };
        }

        Removal removal = group.Analyzer.FindRemoval(key.Hash);
        if (removal == default) removal = group.Analyzer.Takeovers.Find(key.Slot) ?? default;
        return entry switch
        {
            { State: EntryState.Found } => usage,
            { State: EntryState.NegativeHit } => usage with { IsNegative = true },
            { State: EntryState.Stale } => usage with
            {
                MissCause = MissCause.Expired,
                MissingSeconds = (uint)((node.EntryTime.Now - entry.ExpiresAt) / TimeSpan.MillisecondsPerSecond),
            },

            // The sweep has not reached the entry yet, so the invalidation is recent.
            { KnownMissCause: { } cause } => usage with { MissCause = cause },
            _ => usage with
            {
                MissCause = removal.Cause,
                MissingSeconds = removal.Time == 0 ? history.GetReach(history.AllKeys) : history.GetAge(removal.Time),
            },
        };
    }

    private bool IsMissing(ReadOnlySpan<byte> key) => reader.Peek(reader.CreateKey(key)).IsMissing;
}
