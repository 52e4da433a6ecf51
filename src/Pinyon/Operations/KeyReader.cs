using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.FrontEnds;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Store;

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
    /// <summary>
    /// Looks up a key in the local store without waiting or loading. A hit is counted, and starts a background refresh
    /// if one is due.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="maxBytes">
    /// The maximum number of bytes to copy. A larger entry is reported as <see cref="EntryState.TooLarge"/>.
    /// </param>
    /// <param name="isRepeated">See <see cref="PeerItem.IsRepeated"/>.</param>
    public EntryLookupResult Lookup(in CacheKey key, int maxBytes = int.MaxValue, bool isRepeated = false)
    {
        EntryLookupResult lookup = reader.Lookup(key, maxBytes, servesStale: true);
        RecordHit(key.StoreKey, lookup, counters.Hits, isRepeated);
        return lookup;
    }

    /// <inheritdoc cref="EntryStore.Prefetch"/>
    public void Prefetch(ReadOnlySpan<ulong> hashes) => store.Prefetch(hashes);

    /// <summary>Looks up a key like <see cref="Lookup"/>, but copies the value into a sink.</summary>
    /// <inheritdoc cref="EntryReader.Read{TSink}" path="/param"/>
    public EntryLookupResult Read<TSink>(scoped EntryKey key, int slot, int maxBytes, ref TSink sink)
        where TSink : IValueSink, allows ref struct
    {
        EntryLookupResult lookup = reader.Read(key, slot, maxBytes, ref sink, servesStale: true);
        RecordHit(key, lookup, counters.DirectHits, isRepeated: false);
        return lookup;
    }

    /// <summary>
    /// Looks up an item's key like <see cref="Lookup"/>, but omits the value if it is longer than the item's
    /// <see cref="PeerReadOptions.MaxLength"/>.
    /// </summary>
    public EntryLookupResult LookupWithinLimit(in PeerItem item, int maxBytes = int.MaxValue)
    {
        if (item.ReadOptions is not { HasMaxLength: true, MaxLength: int maxLength })
        {
            return Lookup(item.Key, maxBytes, item.IsRepeated);
        }

        EntryLookupResult lookup = Lookup(item.Key, Math.Min(maxBytes, maxLength), item.IsRepeated);
        if (lookup.State is not EntryState.TooLarge) return lookup;

        lookup = reader.Lookup(item.Key, Math.Min(maxBytes, maxLength), out EntryMetadata metadata);
        reader.ApplyStaleIfError(item.Key.Hash, ref lookup);
        bool isOmitted = metadata.Length > maxLength;
        if (!isOmitted && metadata.Length > maxBytes)
        {
            return new EntryLookupResult(EntryState.TooLarge, Version: lookup.Version);
        }

        RecordHit(item.Key.StoreKey, lookup, counters.Hits, item.IsRepeated);
        return isOmitted ? lookup with { OmittedLength = (int)metadata.Length } : lookup;
    }

    /// <summary>
    /// Returns whether the store has any bytes for <paramref name="key"/>, without copying the value.
    /// </summary>
    public bool Contains(in CacheKey key) => reader.GetLength(key) > 0;

    /// <summary>Returns how many milliseconds a version of an entry may be cached, or 0 if it is outdated.</summary>
    public long GetCopyLifetime(in CacheKey key, ulong version)
    {
        EntryLookupResult lookup = reader.Peek(key, out _);
        return lookup.VisibleVersion == version && !lookup.IsExpired ? lookup.NearCacheLifetime : 0;
    }

    /// <summary>
    /// Handles a conditional get: checks whether the requester's cached version of the entry is still current.
    /// </summary>
    /// <returns>An "unchanged" result without the value, or null if the requester needs the value.</returns>
    public PeerResult? CheckUnchanged(in PeerItem item)
    {
        if (item.Detail is not CachedCopy { Version: > 0 } copy) return null;
        EntryLookupResult lookup = reader.Touch(item.Key, out _);
        if (lookup.VisibleVersion != copy.Version || lookup.Flags != copy.Flags) return null;
        RecordHit(item.Key.StoreKey, lookup, counters.Hits, item.IsRepeated);
        return PeerResultMapper.ToResult(lookup) with { Status = PeerStatus.Unchanged };
    }

    /// <summary>
    /// Adds an entry's tags to a result that the reader may cache, so that the reader can tell which removals affect
    /// its copy. Forbids caching instead if the entry has changed since it was read.
    /// </summary>
    public PeerResult AddTags(in CacheKey key, in PeerResult result)
    {
        if (result.NearCacheMilliseconds == 0) return result;
        ulong version = reader.Peek(key, out EntryMetadata metadata).Version;
        if (version != result.Version) return result with { NearCacheMilliseconds = 0 };
        if (metadata.Tags.IsEmpty) return result;
        return result with { Detail = new EntryTags(TagList.Decode(metadata.Tags.Span)) };
    }

    /// <summary>
    /// Looks up a large value and returns it as a stream that reads directly from the store, from the item's
    /// <see cref="PeerReadOptions.Start"/>. The result has no stream if no bytes follow that position.
    /// </summary>
    public async ValueTask<EntryLookupResult> OpenAsync(PeerItem item, CancellationToken cancellationToken)
    {
        Index start = item.ReadOptions?.Start ?? Index.Start;
        EntryLookupResult lookup = await largeValues.OpenAsync(item.Key, start, cancellationToken);
        RecordHit(item.Key.StoreKey, lookup, counters.Hits, item.IsRepeated);
        if (lookup.Stream is not { Length: 0 }) return lookup;

        await lookup.Stream.DisposeAsync();
        return lookup with { Stream = null };
    }

    /// <summary>Resets the idle timer of a key's entry and returns the entry's metadata without the value.</summary>
    public PeerResult Touch(in CacheKey key)
    {
        EntryLookupResult lookup = reader.Touch(key, out EntryMetadata metadata);
        return lookup.State is EntryState.Found
            ? PeerResultMapper.ToResult(lookup) with
            {
                Metadata = new PeerEntryMetadata(metadata.Length, TimeToIdle: metadata.TimeToIdle),
                NearCacheMilliseconds = 0,
            }
            : new PeerResult(PeerStatus.NotFound);
    }

    private void RecordHit(scoped EntryKey key, in EntryLookupResult lookup, StripedCounter counter, bool isRepeated)
    {
        if (lookup.State is not (EntryState.Found or EntryState.NegativeHit)) return;
        long number = counter.Increment();
        if (!isRepeated) analyzer.RecordHit(key, number);
        if (lookup.IsRefreshDue) loader?.Refresh(reader.CreateKey(key.Bytes));
    }
}
