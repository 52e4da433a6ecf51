using Pinyon.Loading;
using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon.Entries;

/// <summary>
/// Stores the results of loads in a group's store, applying expiration, refresh, negative caching and stale-if-error.
/// </summary>
internal sealed class LoadedEntries(
    EntryReader reader, EntryWriter writer, EntryTimes times, HybridClock clock, MonotonicTime time) : ILoadTarget
{
    /// <summary>
    /// The time for which the old value is served after a failed load before the next load is attempted, in
    /// milliseconds.
    /// </summary>
    private const long RetryAfter = 1000;

    /// <summary>Returns whether this node is serving the given slot as a fallback for an unreachable owner.</summary>
    public required Func<int, bool> StandsIn { get; init; }

    public ulong NextVersion() => clock.Next();

    public LoadOutcome? Look(in CacheKey key)
    {
        EntryLook look = reader.Look(key);
        return look.State switch
        {
            EntryState.Found => OutcomeOf(look),
            EntryState.KnownAbsent => LoadOutcome.NotFound,
            _ => null,
        };
    }

    public LoadOutcome? LookOld(in CacheKey key)
    {
        EntryLook look = reader.Look(key);
        return look.State is EntryState.Found or EntryState.Overdue ? OutcomeOf(look) : null;
    }

    public bool IsRefreshDue(in CacheKey key) => reader.Peek(key, out _).IsRefreshDue;

    public LoadOutcome Take(in CacheKey key, ulong version, LoadResult result, bool keep)
    {
        switch (result.Kind)
        {
            case LoadKind.Found:
                return TakeValue(key, version, result, keep);
            case LoadKind.NotFound:
                TakeAbsence(key, version, result, keep);
                return LoadOutcome.NotFound;
            default:
                if (keep) PostponeRefresh(key);
                return LookOld(key)
                    ?? (result.Kind is LoadKind.TimedOut ? LoadOutcome.TimedOut : LoadOutcome.Failed(result.Message));
        }
    }

    private static LoadOutcome OutcomeOf(in EntryLook look) =>
        new(LoadKind.Found, look.Value, look.Flags, look.Version, look.TimeToLive);

    private LoadOutcome TakeValue(in CacheKey key, ulong version, LoadResult result, bool keep)
    {
        long timeToLive = times.TimeToLive(EntryTimes.InMilliseconds(result.TimeToLive));
        if (keep && result.Keep)
        {
            long now = time.Now;
            long expiresAt = EntryTimes.At(timeToLive, now);
            var prefix = new EntryPrefix
            {
                IsProvisional = WouldBeProvisional(key),
                RefreshAt = RefreshAt(now, expiresAt),
                ExpiresAt = expiresAt,
                Tags = TagList.Of(result.Tags),
            };
            Keep(key, prefix, result.Bytes.Span, new WriteOptions(
                version,
                result.Flags,
                expiresAt == 0 ? 0 : EntryTimes.SaturatingAdd(expiresAt, times.Grace),
                times.TimeToIdle(EntryTimes.InMilliseconds(result.TimeToIdle))));
        }
        else if (keep)
        {
            Drop(key, version);
        }

        return new LoadOutcome(LoadKind.Found, result.Bytes, result.Flags, version, timeToLive);
    }

    private void TakeAbsence(in CacheKey key, ulong version, LoadResult result, bool keep)
    {
        long timeToLive = times.NotFound(EntryTimes.InMilliseconds(result.TimeToLive));
        if (keep && result.Keep && timeToLive != 0)
        {
            var prefix = new EntryPrefix
            {
                IsAbsent = true,
                IsProvisional = WouldBeProvisional(key),
                Tags = TagList.Of(result.Tags),
            };
            Keep(key, prefix, default, new WriteOptions(version, ExpiresAt: EntryTimes.At(timeToLive, time.Now)));
        }
        else if (keep)
        {
            Drop(key, version);
        }
    }

    // Returns whether a fallback node is loading a key for which it has no write or tombstone. A load that replaces a
    // write or a tombstone must not be provisional: if it lost against the owner's entry, the value that was
    // overwritten or deleted could reappear.
    private bool WouldBeProvisional(in CacheKey key) => StandsIn(key.Slot)
        && (reader.Peek(key, out KeptEntry kept) is { State: EntryState.Absent, Version: > 0 }
            || kept.IsProvisional
            || writer.IsBlank(key));

    // Removes the entry that a load has superseded, so that the old value is not served even though the load's result
    // is not being stored.
    private void Drop(in CacheKey key, ulong version) =>
        writer.Remove(key, new WriteOptions(version, When: Condition.IfNewer));

    private void Keep(in CacheKey key, in EntryPrefix prefix, ReadOnlySpan<byte> value, in WriteOptions options)
    {
        WriteStatus status = writer.Write(key, prefix, value, options with { When = Condition.IfNewer }).Status;
        if (status is WriteStatus.TooLarge) Drop(key, options.Version);
    }

    // Returns the time at which the entry should be reloaded: after the group's refresh interval if that precedes
    // expiration, otherwise at expiration if stale-if-error is enabled, otherwise 0 (never).
    private long RefreshAt(long now, long expiresAt)
    {
        long refreshAt = EntryTimes.At(times.RefreshAfter(), now);
        bool isBeforeTheEnd = refreshAt != 0 && (expiresAt == 0 || refreshAt < expiresAt);
        if (isBeforeTheEnd) return refreshAt;
        return times.Grace == 0 ? 0 : expiresAt;
    }

    // After a failed load, postpones the entry's next reload by one second. The version and expiration are unchanged.
    private void PostponeRefresh(in CacheKey key)
    {
        byte[]? stored = reader.ReadStored(key, out EntryInfo info);
        if (stored is null || !info.Mark || EntryPrefix.Read(stored).RefreshAt == 0) return;

        EntryPrefix.PostponeRefresh(stored, EntryTimes.At(RetryAfter, time.Now));
        var options = new WriteOptions(
            info.Version, info.Flags, info.ExpiresAt, info.Idle, Condition.IfVersion, info.Version)
        {
            Mark = true,
        };
        writer.WriteStored(key, stored, options);
    }
}
