using System.Text;
using Pinyon.Entries;
using Pinyon.FrontEnds;
using Pinyon.Store;

namespace Pinyon.Loading;

/// <summary>
/// Stores the results of loads in a group's store, applying expiration, refresh, negative caching and stale-if-error.
/// </summary>
internal sealed class LoadResultStore(
    EntryReader reader, EntryWriter writer, ExpirationPolicy times, HybridClock clock, MonotonicTime time) : ILoadTarget
{
    /// <summary>Returns whether this node is serving the given slot as a fallback for an unreachable owner.</summary>
    public required Func<int, bool> IsFallbackFor { get; init; }

    public ulong NextVersion() => clock.Next();

    public LoadOutcome? Lookup(in CacheKey key)
    {
        EntryLookupResult lookup = reader.Lookup(key, servesStale: true);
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
        if (lookup.State is EntryState.Found) return ToOutcome(lookup);
        if (!lookup.CacheStatus.IsStale) return null;
        CacheStatus status = lookup.CacheStatus with { Kind = CacheStatusKind.StaleAfterLoad };
        return ToOutcome(lookup) with { CacheStatus = status };
    }

    public bool IsRefreshDue(in CacheKey key) =>
        reader.Peek(key, out _) is { IsRefreshDue: true } or { State: EntryState.Stale };

    public bool MayBeInvalidated(ulong version) => reader.MayBeSuperseded(version);

    public bool IsInvalidated(in CacheKey key, ulong version, LoadResult result) =>
        reader.MayBeSuperseded(version) && reader.IsSuperseded(version, key, TagList.Encode(result.Tags));

    public string? GetValidator(in CacheKey key)
    {
        EntryLookupResult lookup = reader.Peek(key, out EntryMetadata metadata);
        return GetValidator(lookup, metadata);
    }

    public LoadResult? Revalidate(in CacheKey key, string validator, LoadResult notModified)
    {
        EntryLookupResult lookup = reader.PeekValue(key, int.MaxValue, out EntryMetadata metadata);
        if (GetValidator(lookup, metadata) != validator) return null;
        return notModified.WithValue(lookup.Value) with
        {
            Validator = notModified.Validator ?? validator,
            Flags = lookup.Flags,
            ContentType = lookup.ContentType,
            Tags = metadata.Tags.IsEmpty
                ? []
                : [.. TagList.Decode(metadata.Tags.Span).Select(static tag => Encoding.UTF8.GetString(tag.Span))],
        };
    }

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
                return LookupStale(key) ?? LoadOutcome.FromFailure(result);
        }
    }

    private static string? GetValidator(in EntryLookupResult lookup, in EntryMetadata metadata) =>
        lookup.State is EntryState.Absent || metadata.Validator.IsEmpty
            ? null
            : Encoding.ASCII.GetString(metadata.Validator.Span);

    private static LoadOutcome ToOutcome(in EntryLookupResult lookup) =>
        new(LoadStatus.Found, lookup.Value, lookup.Flags, lookup.Version, lookup.TimeToLive, lookup.ContentType)
        {
            Type = lookup.Type,
            CacheStatus = lookup.CacheStatus,
            IsRefreshDue = lookup.IsRefreshDue,
        };

    private LoadOutcome StoreValue(in CacheKey key, ulong version, LoadResult result, bool shouldStore)
    {
        // Callers are told that an expired value has one millisecond left, because zero would mean "never expires".
        bool isExpired = result.TimeToLive == TimeSpan.Zero;
        long timeToLive = isExpired ? 1 : times.GetTimeToLive(TimeMath.ToMilliseconds(result.TimeToLive));
        if (shouldStore && result.IsStorable)
        {
            long now = time.Now;
            long expiresAt = isExpired ? now : TimeMath.ToAbsolute(timeToLive, now);
            long retention = GetRetention(result);
            var prefix = new EntryPrefix
            {
                IsProvisional = WouldBeProvisional(key),
                RefreshAt = GetRefreshTime(now, expiresAt, retention),
                ExpiresAt = expiresAt,
                Validator = result.Validator is { } validator ? Encoding.ASCII.GetBytes(validator) : [],
                ContentType = ContentTypeCodec.Encode(result.ContentType),
                Tags = TagList.Encode(result.Tags),
            };
            WriteIfNewer(key, prefix, result.Bytes.Span, new WriteOptions(
                version,
                result.Flags,
                expiresAt == 0 ? 0 : TimeMath.SaturatingAdd(expiresAt, retention),
                times.GetTimeToIdle(TimeMath.ToMilliseconds(result.TimeToIdle))));
        }
        else if (shouldStore)
        {
            RemoveSuperseded(key, version);
        }

        return new LoadOutcome(LoadStatus.Found, result.Bytes, result.Flags, version, timeToLive, result.ContentType)
        {
            CacheStatus = result.CacheStatus,
        };
    }

    private void StoreNotFound(in CacheKey key, ulong version, LoadResult result, bool shouldStore)
    {
        long timeToLive = times.GetNotFoundTimeToLive(TimeMath.ToMilliseconds(result.TimeToLive));
        if (shouldStore && result.IsStorable && timeToLive != 0)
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
                new WriteOptions(version, ExpiresAt: TimeMath.ToAbsolute(timeToLive, time.Now)));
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
    // expiration, otherwise at expiration if the entry is retained beyond that, otherwise 0 (never).
    private long GetRefreshTime(long now, long expiresAt, long retention)
    {
        long refreshAt = TimeMath.ToAbsolute(times.GetRefreshAfter(), now);
        bool isBeforeExpiration = refreshAt != 0 && (expiresAt == 0 || refreshAt < expiresAt);
        if (isBeforeExpiration) return refreshAt;
        return retention == 0 ? 0 : expiresAt;
    }

    // Returns how long a value stays in the store after it has expired, in milliseconds.
    private long GetRetention(LoadResult result)
    {
        long staleIfError = result.StaleIfError is { } own ? TimeMath.ToMilliseconds(own) : times.StaleIfError;
        return staleIfError + (result.Validator is null ? 0 : ExpirationPolicy.RevalidationPeriod);
    }
}
