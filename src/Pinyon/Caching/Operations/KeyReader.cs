using System.Runtime.CompilerServices;
using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>Reads keys from a group's local store, counts the reads, and starts the refreshes that are due.</summary>
/// <remarks>
/// The caller must have checked that this node may read the key, usually with <see cref="CanReadNow"/>.
/// </remarks>
internal sealed class KeyReader(
    EntryStore store,
    EntryReader reader,
    LargeValueReader largeValues,
    IKeyGate gate,
    GroupCounters counters,
    GroupAnalyzer analyzer)
{
    /// <summary>Refreshes the entries that are due, or null if the group has no loader.</summary>
    public ReadThroughLoader? Loader { get; set; }

    /// <inheritdoc cref="EntryStore.Prefetch"/>
    public void Prefetch(ReadOnlySpan<ulong> hashes) => store.Prefetch(hashes);

    /// <summary>Prefetches the entries of a request ahead of a loop. Call it with the index of each item.</summary>
    public void Prefetch(PeerItem[] items, int index)
    {
        int count = Math.Min(items.Length - index, EntryStore.PrefetchCount);
        if (count < 2 || index % EntryStore.PrefetchCount != 0) return;
        Span<ulong> hashes = stackalloc ulong[count];
        for (int i = 0; i < count; i++) hashes[i] = items[index + i].Key.Hash;
        store.Prefetch(hashes);
    }

    /// <summary>Returns whether this node serves a key, and no transaction or removal is changing its value.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool CanReadNow(ClusterView view, in KeySpan key) => view.IsServing(key.Slot) && !gate.BlocksRead(key.Hash)
        && (reader.Prepared.IsEmpty || !reader.IsAffectedBy(reader.Prepared.All, key));

    /// <summary>Returns whether a removal applies to any item's stored entry, or to the tags that it writes.</summary>
    public bool IsAffectedBy(PreparedRemoval removal, PeerItem[] items) => Array.Exists(items, item =>
        (!item.Tags.IsDefaultOrEmpty && removal.Affects(TagList.Encode(item.Tags)))
        || reader.IsAffectedBy([removal], item.Key));

    /// <summary>Describes a key's entry without its value. Counts nothing.</summary>
    public EntryHeader Peek(in CacheKey key) => reader.Peek(key);

    /// <summary>Returns whether a read of a key would miss. Counts nothing.</summary>
    public bool IsMissing(in CacheKey key) => reader.Peek(key).IsMissing;

    /// <inheritdoc cref="RemovalVersionTable.Get"/>
    public ulong GetMissVersion(ulong keyHash) => reader.Removals.Get(keyHash);

    /// <summary>Copies a key's entry without waiting, and counts the hit or miss.</summary>
    /// <remarks>
    /// Local gets, frames and requests all use this lookup. A procedure shares only the counting, because it already
    /// holds its keys' locks, and must not see the stale values that a get may return.
    /// </remarks>
    /// <param name="key">The key to read.</param>
    /// <param name="options">The results that the reader can use.</param>
    /// <param name="buffer">Receives the entry's bytes.</param>
    /// <param name="entry">Describes the entry.</param>
    /// <param name="wantedLength">The length above which the reader needs only the entry's metadata.</param>
    /// <returns>
    /// False if the value does not fit in the buffer, or the options exclude the result. Nothing is counted then,
    /// because the read continues on a slower route.
    /// </returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryLookup(
        in KeySpan key,
        LookupOptions options,
        ref EntryBuffer buffer,
        out EntryHeader entry,
        int wantedLength = int.MaxValue)
    {
        // 1. Copy the entry, without a lock.
        reader.Read(key, ref buffer, out entry);
        reader.ApplyStaleIfError(key.Hash, ref entry);

        // 2. Check that the reader can use the result.
        if (options.Has(LookupOptions.NeedsFreshString) && !IsAbsentOrFreshString(entry)) return false;
        bool isUsable = entry.IsMissing
            ? !options.Has(LookupOptions.NeedsEntry)
            : !buffer.IsTooLarge || entry.Length > wantedLength;
        if (isUsable) Record(key, entry, options);
        return isUsable;
    }

    /// <summary>Looks up the key of a request's item.</summary>
    /// <param name="item">The item. A value above its <see cref="PeerReadOptions.MaxLength"/> is omitted.</param>
    /// <param name="maxLength">The length above which a value gets the status "not sent".</param>
    /// <param name="options">The results that the reader can use.</param>
    /// <param name="entry">The result of the lookup.</param>
    public PeerResult Read(in PeerItem item, int maxLength, LookupOptions options, out EntryHeader entry)
    {
        int wantedLength = item.ReadOptions is { HasMaxLength: true } read ? read.MaxLength : int.MaxValue;
        var buffer = new EntryBuffer(Math.Min(maxLength, wantedLength));
        bool isUsable = TryLookup(item.Key, options | GetOptions(item), ref buffer, out entry, wantedLength);
        if (entry.IsMissing) return new PeerResult(PeerStatus.NotFound);
        if (!isUsable) return new PeerResult(PeerStatus.NotSent);

        PeerResult result = PeerResultMapper.ToResult(entry, buffer.ContentType, buffer.Value);
        return entry.Length > wantedLength ? MarkIncomplete(result, entry) : result;
    }

    /// <summary>
    /// Returns whether the store has any bytes for <paramref name="key"/>, without copying the value.
    /// </summary>
    public bool Contains(in CacheKey key) => reader.GetLength(key) > 0;

    /// <summary>Returns how many milliseconds a version of an entry may be cached, or 0 if it is outdated.</summary>
    public long GetCopyLifetime(in CacheKey key, ulong version)
    {
        EntryHeader entry = reader.Peek(key);
        return entry.VisibleVersion == version && !entry.IsExpired ? entry.GetCopyLifetime() : 0;
    }

    /// <summary>
    /// Handles a conditional get: checks whether the requester's cached version of the entry is still current.
    /// </summary>
    /// <returns>An "unchanged" result without the value, or null if the requester needs the value.</returns>
    public PeerResult? CheckUnchanged(in PeerItem item)
    {
        if (item.Detail is not CachedCopy { Version: > 0 } copy) return null;
        var buffer = new EntryBuffer(maxLength: 0);
        reader.Read(item.Key, ref buffer, out EntryHeader entry);
        if (entry.VisibleVersion != copy.Version || entry.Flags != copy.Flags) return null;
        Record(item.Key, entry, GetOptions(item));
        return PeerResultMapper.ToResult(entry, buffer.ContentType) with { Status = PeerStatus.Unchanged };
    }

    /// <summary>
    /// Adds an entry's tags to a result that the reader may cache, so that the reader can tell which removals affect
    /// its copy. Forbids caching instead if the entry has changed since it was read.
    /// </summary>
    public PeerResult AddTags(in CacheKey key, in PeerResult result)
    {
        if (result.NearCacheMilliseconds == 0) return result;
        ulong version = reader.Peek(key, out EntryAttributes attributes).Version;
        if (version != result.Version) return result with { NearCacheMilliseconds = 0 };
        if (attributes.Tags.IsEmpty) return result;
        return result with { Detail = new EntryTags(TagList.Decode(attributes.Tags.Span)) };
    }

    /// <summary>
    /// Looks up a large value and returns it as a stream that reads directly from the store, from the item's
    /// <see cref="PeerReadOptions.Start"/>. The result has no stream if no bytes follow that position.
    /// </summary>
    public async ValueTask<(PeerResult Result, EntryHeader Entry)> OpenAsync(PeerItem item, CancellationToken token)
    {
        Index start = item.ReadOptions?.Start ?? Index.Start;
        (EntryHeader entry, string? contentType, ValueStream? stream) =
            await largeValues.OpenAsync(item.Key, start, token);
        Record(item.Key, entry, GetOptions(item));
        PeerResult result = PeerResultMapper.ToResult(entry, contentType);
        if (stream?.Length < entry.Length) result = MarkIncomplete(result, entry);
        if (stream is not { Length: 0 }) return (result with { Stream = stream }, entry);

        await stream.DisposeAsync();
        return (result, entry);
    }

    /// <summary>Opens a string as a stream, and counts the hit. Returns false if that needs a request.</summary>
    public bool TryOpen(in CacheKey key, out PeerResult result)
    {
        bool isOpen = largeValues.TryOpenPinned(key, Index.Start, out OpenedValue value)
            && value is { Entry.Type: EntryType.String, Stream.Length: > 0 };
        result = PeerResultMapper.ToResult(value.Entry, value.ContentType) with { Stream = value.Stream };
        if (isOpen) Record(key, value.Entry, LookupOptions.Direct);
        else value.Stream?.Dispose();
        return isOpen;
    }

    /// <inheritdoc cref="LargeValueReader.TryOpenVersion"/>
    public ValueStream? TryOpenVersion(in CacheKey key, ulong version, int length) =>
        largeValues.TryOpenVersion(key, version, length);

    /// <summary>Resets the idle timer of a key's entry and returns the entry's metadata without the value.</summary>
    public PeerResult Touch(in CacheKey key)
    {
        var buffer = new EntryBuffer(maxLength: 0);
        reader.Read(key, ref buffer, out EntryHeader entry);
        if (entry.State is not EntryState.Found) return new PeerResult(PeerStatus.NotFound);
        return PeerResultMapper.ToResult(entry, buffer.ContentType) with
        {
            Metadata = new PeerEntryMetadata(entry.Length, TimeToIdle: entry.TimeToIdle),
            NearCacheMilliseconds = 0,
        };
    }

    /// <summary>Counts a hit in the group's statistics and its workload analysis.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void CountHit(in KeySpan key, LookupOptions options)
    {
        long number = (options.Has(LookupOptions.Direct) ? counters.DirectHits : counters.Hits).Increment();
        if (!options.Has(LookupOptions.Repeated)) analyzer.RecordHit(key.StoreKey, number);
    }

    /// <summary>Counts a miss in the group's statistics and its workload analysis.</summary>
    public void CountMiss(in KeySpan key, in EntryHeader entry, LookupOptions options)
    {
        if (options.Has(LookupOptions.Direct)) counters.Gets.Add(1);
        if (options.Has(LookupOptions.Repeated)) return;
        analyzer.RecordMiss(key.StoreKey, entry.KnownMissCause, slot: key.Slot);
    }

    private static LookupOptions GetOptions(in PeerItem item) =>
        item.IsRepeated ? LookupOptions.Repeated : LookupOptions.None;

    private static bool IsAbsentOrFreshString(in EntryHeader entry) => entry is { State: EntryState.Absent }
        or { State: EntryState.Found, Type: EntryType.String, IsRefreshDue: false, IsExpired: false };

    // Counts the hit or miss, and starts a background refresh if one is due.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Record(in KeySpan key, in EntryHeader entry, LookupOptions options)
    {
        if (entry.IsMissing) CountMiss(key, entry, options);
        else if (entry.IsRefreshDue) CountAndRefresh(key, entry, options);
        else CountHit(key, options);
    }

    // A stale answer counts as a miss, so that the hit ratio falls while the origin is down.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void CountAndRefresh(in KeySpan key, in EntryHeader entry, LookupOptions options)
    {
        if (entry.CacheStatus.IsStale)
        {
            counters.StaleAnswers.Add(1);
            analyzer.Record(key.Bytes, Tally.StaleAnswers);
            CountMiss(key, entry with { State = EntryState.Stale }, options);
        }
        else
        {
            CountHit(key, options);
        }

        Loader?.Refresh(key.Copy(reader.SlotMapping));
    }

    private static PeerResult MarkIncomplete(in PeerResult result, in EntryHeader entry) =>
        result with { Metadata = new PeerEntryMetadata(entry.Length), NearCacheMilliseconds = 0 };
}
