using System.Runtime.CompilerServices;
using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Operations;

/// <summary>Reads keys from a group's local store, counts the hits, and starts the refreshes that are due.</summary>
/// <remarks>The caller must have checked that this node serves the key.</remarks>
internal sealed class KeyReader(
    EntryStore store,
    EntryReader reader,
    LargeValueReader largeValues,
    ReadThroughLoader? loader,
    GroupCounters counters,
    GroupAnalyzer analyzer)
{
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

    /// <summary>Looks up a key for a client, without waiting, loading or counting.</summary>
    public void Read(in KeySpan key, ref EntryBuffer buffer, out EntryHeader entry)
    {
        reader.Read(key, ref buffer, out entry);
        reader.ApplyStaleIfError(key.Hash, ref entry);
    }

    /// <summary>Looks up the key of a request's item, and counts a hit.</summary>
    /// <param name="item">The item. A value above its <see cref="PeerReadOptions.MaxLength"/> is omitted.</param>
    /// <param name="maxLength">The length above which a value gets the status "not sent".</param>
    /// <param name="entry">The result of the lookup.</param>
    public PeerResult Read(in PeerItem item, int maxLength, out EntryHeader entry)
    {
        KeySpan key = item.Key;
        int wantedLength = item.ReadOptions is { HasMaxLength: true } options ? options.MaxLength : int.MaxValue;
        var buffer = new EntryBuffer(Math.Min(maxLength, wantedLength));
        Read(key, ref buffer, out entry);
        if (entry.IsMissing) return new PeerResult(PeerStatus.NotFound);

        bool isOmitted = entry.Length > wantedLength;
        if (entry.Length > maxLength && !isOmitted) return new PeerResult(PeerStatus.NotSent);
        RecordHit(key, entry, counters.Hits, item.IsRepeated);
        PeerResult result = PeerResultMapper.ToResult(entry, buffer.ContentType, buffer.Value);
        return isOmitted ? MarkIncomplete(result, entry) : result;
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
        RecordHit(item.Key, entry, counters.Hits, item.IsRepeated);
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
        if (!entry.IsMissing) RecordHit(item.Key, entry, counters.Hits, item.IsRepeated);
        PeerResult result = PeerResultMapper.ToResult(entry, contentType);
        if (stream?.Length < entry.Length) result = MarkIncomplete(result, entry);
        if (stream is not { Length: 0 }) return (result with { Stream = stream }, entry);

        await stream.DisposeAsync();
        return (result, entry);
    }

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

    /// <summary>Counts a hit in <paramref name="counter"/>, and starts a background refresh if one is due.</summary>
    public void RecordHit(in KeySpan key, in EntryHeader entry, StripedCounter counter, bool isRepeated = false)
    {
        long number = counter.Increment();
        if (!isRepeated) analyzer.RecordHit(key.StoreKey, number);
        if (entry.IsRefreshDue) Refresh(key);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Refresh(in KeySpan key) => loader?.Refresh(key.Copy(reader.SlotMapping));

    private static PeerResult MarkIncomplete(in PeerResult result, in EntryHeader entry) =>
        result with { Metadata = new PeerEntryMetadata(entry.Length), NearCacheMilliseconds = 0 };
}
