using Pinyon.Loading;
using Pinyon.Store;
using Pinyon.Timing;

namespace Pinyon.Entries;

/// <summary>
/// Stores the results of loads in a group's store, applying expiration, refresh, negative caching and stale-if-error.
/// </summary>
internal sealed class LoadResultStore(
    EntryReader reader, EntryWriter writer, ExpirationPolicy times, HybridClock clock, MonotonicTime time) : ILoadTarget
{
    /// <summary>
    /// The time for which the old value is served after a failed load before the next load is attempted, in
    /// milliseconds.
    /// </summary>
    private const long RetryDelay = 1000;

    /// <summary>Returns whether this node is serving the given slot as a fallback for an unreachable owner.</summary>
    public required Func<int, bool> IsFallbackFor { get; init; }

    public ulong NextVersion() => clock.Next();

    public LoadOutcome? Lookup(in CacheKey key)
    {
        EntryLookupResult lookup = reader.Lookup(key);
        return lookup.State switch
        {
            EntryState.Found => ToOutcome(lookup),
            EntryState.NegativeHit => LoadOutcome.NotFound,
            _ => null,
        };
    }

    public LoadOutcome? LookupStale(in CacheKey key)
    {
        EntryLookupResult lookup = reader.Lookup(key, int.MaxValue, out _);
        return lookup.State is EntryState.Found or EntryState.Stale ? ToOutcome(lookup) : null;
    }

    public bool IsRefreshDue(in CacheKey key) => reader.Peek(key, out _).IsRefreshDue;

    public LoadOutcome StoreResult(in CacheKey key, ulong version, LoadResult result, bool shouldStore)
    {
        switch (result.Status)
        {
            case LoadStatus.Found:
                return StoreValue(key, version, result, shouldStore);
            case LoadStatus.NotFound:
                StoreNotFound(key, version, result, shouldStore);
                return LoadOutcome.NotFound;
            default:
                if (shouldStore) PostponeRefresh(key);
                return LookupStale(key)
                    ?? (result.Status is LoadStatus.TimedOut
                        ? LoadOutcome.TimedOut
                        : LoadOutcome.Failed(result.Message));
        }
    }

    private static LoadOutcome ToOutcome(in EntryLookupResult lookup) =>
        new(LoadStatus.Found, lookup.Value, lookup.Flags, lookup.Version, lookup.TimeToLive, lookup.ContentType)
        {
            Type = lookup.Type,
        };

    private LoadOutcome StoreValue(in CacheKey key, ulong version, LoadResult result, bool shouldStore)
    {
        long timeToLive = times.GetTimeToLive(ExpirationPolicy.ToMilliseconds(result.TimeToLive));
        if (shouldStore && result.IsCacheable)
        {
            long now = time.Now;
            long expiresAt = ExpirationPolicy.ToAbsolute(timeToLive, now);
            var prefix = new EntryPrefix
            {
                IsProvisional = WouldBeProvisional(key),
                RefreshAt = GetRefreshTime(now, expiresAt),
                ExpiresAt = expiresAt,
                ContentType = ContentTypeCodec.Encode(result.ContentType),
                Tags = TagList.Encode(result.Tags),
            };
            WriteIfNewer(key, prefix, result.Bytes.Span, new WriteOptions(
                version,
                result.Flags,
                expiresAt == 0 ? 0 : ExpirationPolicy.SaturatingAdd(expiresAt, times.StaleIfError),
                times.GetTimeToIdle(ExpirationPolicy.ToMilliseconds(result.TimeToIdle))));
        }
        else if (shouldStore)
        {
            RemoveSuperseded(key, version);
        }

        return new LoadOutcome(LoadStatus.Found, result.Bytes, result.Flags, version, timeToLive, result.ContentType);
    }

    private void StoreNotFound(in CacheKey key, ulong version, LoadResult result, bool shouldStore)
    {
        long timeToLive = times.GetNotFoundTimeToLive(ExpirationPolicy.ToMilliseconds(result.TimeToLive));
        if (shouldStore && result.IsCacheable && timeToLive != 0)
        {
            var prefix = new EntryPrefix
            {
                IsNegative = true,
                IsProvisional = WouldBeProvisional(key),
                Tags = TagList.Encode(result.Tags),
            };
            WriteIfNewer(
                key,
                prefix,
                default,
                new WriteOptions(version, ExpiresAt: ExpirationPolicy.ToAbsolute(timeToLive, time.Now)));
        }
        else if (shouldStore)
        {
            RemoveSuperseded(key, version);
        }
    }

    // Returns whether an entry loaded now must be marked as provisional, which lets the owner's entry replace it later
    // regardless of versions. That applies if this node is a fallback node for the key and has seen no write or removal
    // of it. After a write or removal, preferring the owner's entry could bring back the old value.
    private bool WouldBeProvisional(in CacheKey key) => IsFallbackFor(key.Slot)
        && (reader.Peek(key, out EntryMetadata metadata) is { State: EntryState.Absent, Version: > 0 }
            || metadata.IsProvisional
            || writer.HasNoEntryOrTombstone(key));

    // Removes the key's older entry when a load's result is not stored, for example because it is not cacheable. The
    // old value is known to be out of date and must not be served any more.
    private void RemoveSuperseded(in CacheKey key, ulong version) =>
        writer.Remove(key, new WriteOptions(version, When: Condition.IfNewer));

    private void WriteIfNewer(in CacheKey key, in EntryPrefix prefix, ReadOnlySpan<byte> value, in WriteOptions options)
    {
        WriteStatus status = writer.Write(key, prefix, value, options with { When = Condition.IfNewer }).Status;
        if (status is WriteStatus.TooLarge or WriteStatus.OutOfMemory) RemoveSuperseded(key, options.Version);
    }

    // Returns the time at which the entry should be reloaded: after the group's refresh interval if that precedes
    // expiration, otherwise at expiration if stale-if-error is enabled, otherwise 0 (never).
    private long GetRefreshTime(long now, long expiresAt)
    {
        long refreshAt = ExpirationPolicy.ToAbsolute(times.GetRefreshAfter(), now);
        bool isBeforeExpiration = refreshAt != 0 && (expiresAt == 0 || refreshAt < expiresAt);
        if (isBeforeExpiration) return refreshAt;
        return times.StaleIfError == 0 ? 0 : expiresAt;
    }

    // After a failed load, postpones the entry's next reload by one second. The version and expiration are unchanged.
    private void PostponeRefresh(in CacheKey key)
    {
        byte[]? stored = reader.ReadStored(key, out EntryInfo info);
        if (stored is null || !info.IsMarked || EntryPrefix.Read(stored).RefreshAt == 0) return;

        EntryPrefix.PostponeRefresh(stored, ExpirationPolicy.ToAbsolute(RetryDelay, time.Now));
        var options = new WriteOptions(
            info.Version, info.Flags, info.ExpiresAt, info.TimeToIdle, Condition.IfVersion, info.Version)
        {
            IsMarked = true,
        };
        writer.WriteStored(key, stored, options);
    }
}
