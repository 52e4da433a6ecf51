using Pinyon.Entries;
using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>
/// The entry for the result of a load, with the group's defaults applied: a value, or a negative cache entry if the
/// origin has no value. The entry of a failed load is not storable.
/// </summary>
internal sealed class LoadedEntry
{
    private readonly bool _isPrivate;

    public LoadedEntry(LoadResult result, ExpirationPolicy times)
    {
        _isPrivate = result.IsPrivate;
        ETagVersion = result.ETagVersion;
        IsNegative = result.Status is LoadStatus.NotFound;
        bool isUnlimited = result.TimeToLive == Timeout.InfiniteTimeSpan;
        long timeToLive = isUnlimited ? 0 : TimeMath.ToMilliseconds(result.TimeToLive);
        if (IsNegative)
        {
            Value = new CacheValue { Tags = result.Tags };
            TimeToLive = isUnlimited ? 0 : times.GetNotFoundTimeToLive(timeToLive);
            Reload = new ReloadPolicy { OriginStamp = times.OriginStamp };
            IsStorable = result.IsStorable && (isUnlimited || TimeToLive != 0);
            return;
        }

        bool isExpired = result.TimeToLive == TimeSpan.Zero;
        long staleIfError = result.StaleIfError is { } own ? TimeMath.ToMilliseconds(own) : times.StaleIfError;
        long revalidation = result.Validator is null ? 0 : ExpirationPolicy.GetRevalidationPeriod(result.Type);
        long retention = staleIfError + revalidation;
        Value = new CacheValue(result.Bytes, result.Flags)
        {
            ContentType = result.ContentType,
            Tags = result.Tags,
            Type = result.Type,
        };

        // Callers are told that an expired or uncacheable value has one millisecond left, because zero would mean
        // "never expires".
        if (isExpired || !result.IsCacheable) TimeToLive = 1;
        else if (!isUnlimited) TimeToLive = times.GetLoadedTimeToLive(timeToLive);
        TimeToIdle = times.GetTimeToIdle(TimeMath.ToMilliseconds(result.TimeToIdle));
        Reload = new ReloadPolicy(times.GetRefreshAfter(), retention, isExpired)
        {
            StaleWhileRevalidate = TimeMath.ToMilliseconds(result.StaleWhileRevalidate),
            OriginStamp = times.OriginStamp,
        };
        bool isRetained = retention != 0 || Reload.StaleWhileRevalidate != 0;
        IsStorable = result.IsStorable && (!isExpired || isRetained);
    }

    /// <summary>The entry's bytes, flags, content type and tags.</summary>
    public CacheValue Value { get; }

    public bool IsNegative { get; }

    /// <summary>Whether the entry may be stored. It is set to false if it is discarded or does not fit.</summary>
    public bool IsStorable { get; set; }

    /// <summary>The time to live in milliseconds, or 0 for no limit.</summary>
    public long TimeToLive { get; }

    /// <summary>The time to idle in milliseconds, or 0 for no limit.</summary>
    public long TimeToIdle { get; }

    /// <inheritdoc cref="EntryPrefix.ETagVersion"/>
    public ulong ETagVersion { get; }

    public ReloadPolicy Reload { get; }

    private CacheStatusKind StatusKind => this switch
    {
        { _isPrivate: true } => CacheStatusKind.Private,
        { IsStorable: false } => CacheStatusKind.Uncacheable,
        { ETagVersion: not 0 } => CacheStatusKind.Revalidated,
        _ => CacheStatusKind.Loaded,
    };

    /// <summary>Returns the outcome for the callers that waited for the load.</summary>
    public LoadOutcome ToOutcome(ulong version) => IsNegative
        ? new NotFoundLoad(_isPrivate)
        : new FoundLoad(Value.Bytes, Value.Flags, version, TimeToLive, Value.ContentType)
        {
            Type = Value.Type,
            CacheStatus = new(StatusKind),
            ETagVersion = ETagVersion,
        };
}
