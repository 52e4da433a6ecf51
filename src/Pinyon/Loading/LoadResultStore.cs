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
    /// <summary>
    /// Returns whether another member may have writes of a slot that this node lacks: the owner for which this node is
    /// the fallback node, or a replica that has taken the slot over unnoticed.
    /// </summary>
    public required Func<int, bool> MayMissWrites { get; init; }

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
        if (result.IsFailure) return LookupStale(key) ?? LoadOutcome.FromFailure(result);

        var entry = new LoadedEntry(result, times);
        if (!shouldStore) return entry.ToOutcome(version);

        if (entry.IsStorable) WriteIfNewer(key, version, entry, result.Validator);
        else RemoveSuperseded(key, version);
        return entry.ToOutcome(version);
    }

    /// <summary>
    /// Removes the key's older entry when a load's result is not stored, for example because it is not cacheable. The
    /// old value is known to be out of date and must not be served any more.
    /// </summary>
    /// <returns>True if the key had an older entry.</returns>
    public bool RemoveSuperseded(in CacheKey key, ulong version) =>
        writer.Remove(key, new WriteOptions(version, When: Condition.IfNewer)).Status is WriteStatus.Removed;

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

    private void WriteIfNewer(in CacheKey key, ulong version, LoadedEntry entry, string? validator)
    {
        ReloadTimes reload = entry.Reload.GetTimes(entry.TimeToLive, time.Now);
        var prefix = new EntryPrefix
        {
            IsNegative = entry.IsNegative,
            IsProvisional = WouldBeProvisional(key),
            RefreshAt = reload.RefreshAt,
            ExpiresAt = reload.ExpiresAt,
            Validator = validator is null ? [] : Encoding.ASCII.GetBytes(validator),
            ContentType = ContentTypeCodec.Encode(entry.Value.ContentType),
            Tags = TagList.Encode(entry.Value.Tags!),
        };
        var options =
            new WriteOptions(version, entry.Value.Flags, reload.RemoveAt, entry.TimeToIdle, When: Condition.IfNewer);
        WriteStatus status = writer.Write(key, prefix, entry.Value.Bytes.Span, options).Status;
        if (status is WriteStatus.TooLarge or WriteStatus.OutOfMemory) RemoveSuperseded(key, version);
    }

    /// <summary>
    /// Returns whether an entry loaded now must be marked as provisional, which lets another owner's write replace it
    /// later regardless of versions. That applies only if this node has seen no write or removal of the key. After one,
    /// preferring the other owner's entry could bring back the old value.
    /// </summary>
    public bool WouldBeProvisional(in CacheKey key) => MayMissWrites(key.Slot)
        && (reader.Peek(key, out EntryMetadata metadata) is { State: EntryState.Absent, Version: > 0 }
            || metadata.IsProvisional
            || writer.HasNoEntryOrTombstone(key));
}
