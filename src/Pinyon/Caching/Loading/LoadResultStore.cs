using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>
/// Stores the results of loads in a group's store, applying expiration, refresh, negative caching and stale-if-error.
/// All methods except <see cref="LookupStale"/> and <see cref="IsRefreshDue"/> require the key's lock.
/// </summary>
internal sealed class LoadResultStore(
    EntryReader reader, EntryWriter writer, ExpirationPolicy times, HybridClock clock, MonotonicTime time)
{
    private readonly SharedCopyTable _largeCopies = new(reader);

    /// <summary>Returns a new version that is higher than all versions issued so far.</summary>
    public ulong NextVersion() => clock.Next();

    /// <summary>
    /// Returns the cached value or cached "not found" result for <paramref name="key"/>, or null if the key must be
    /// loaded.
    /// </summary>
    public LoadOutcome? Lookup(in CacheKey key)
    {
        var buffer = new EntryBuffer(PeerResult.MaxInlineValueLength);
        reader.Read(key, ref buffer, out EntryHeader entry);
        reader.ApplyStaleIfError(key.Hash, ref entry);
        return entry.State switch
        {
            EntryState.Found => ToOutcome(key, entry, buffer),
            EntryState.NegativeHit => LoadOutcome.NotFound,
            _ => null,
        };
    }

    /// <summary>
    /// Returns the value to serve when a load fails or times out, including an expired value within its stale-if-error
    /// period. Returns null if there is none.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="failedVersion">The version of the load if it has just failed, or else 0.</param>
    public FoundLoad? LookupStale(in CacheKey key, ulong failedVersion = 0)
    {
        var buffer = new EntryBuffer(PeerResult.MaxInlineValueLength);
        reader.Read(key, ref buffer, out EntryHeader entry);
        if (entry.State is EntryState.Found) return ToOutcome(key, entry, buffer);
        bool hasFailedSince = entry.CacheStatus.IsStale && failedVersion > entry.Version;
        if (!hasFailedSince && !reader.IsFallback(key.Hash, entry)) return null;
        CacheStatus status = entry.CacheStatus with { Kind = CacheStatusKind.StaleAfterLoad };
        return ToOutcome(key, entry, buffer) is { } stale ? stale with { CacheStatus = status } : null;
    }

    /// <summary>
    /// Returns whether <paramref name="key"/> has an entry that is stale, or old enough for a background refresh.
    /// </summary>
    public bool IsRefreshDue(in CacheKey key) =>
        reader.Peek(key) is { IsRefreshDue: true } or { State: EntryState.Stale };

    /// <summary>Returns whether any entries were invalidated in bulk after a load got its version.</summary>
    public bool MayBeInvalidated(ulong version) => reader.MayBeSuperseded(version);

    /// <summary>
    /// Returns whether a clear, or a removal by tag or prefix, has invalidated the result of the load that started at
    /// <paramref name="version"/>.
    /// </summary>
    public bool IsInvalidated(in CacheKey key, ulong version, LoadResult result) =>
        reader.MayBeSuperseded(version) && reader.IsSuperseded(version, key, TagList.Encode(result.Tags));

    /// <summary>Returns the <see cref="LoadResult.Validator"/> of the key's entry, even if it has expired.</summary>
    public string? GetValidator(in CacheKey key)
    {
        var buffer = new EntryBuffer(maxLength: 0);
        reader.Peek(key, ref buffer, out EntryHeader entry);
        return GetValidator(entry, buffer);
    }

    /// <summary>
    /// Completes a "not modified" result with the cached value. Returns null if the key no longer has an entry with
    /// <paramref name="validator"/>.
    /// </summary>
    public LoadResult? Revalidate(in CacheKey key, string validator, LoadResult notModified)
    {
        var buffer = new EntryBuffer(int.MaxValue);
        reader.Peek(key, ref buffer, out EntryHeader entry);
        if (GetValidator(entry, buffer) != validator) return null;
        return notModified.WithValue(buffer.Value) with
        {
            Validator = notModified.Validator ?? validator,
            ETagVersion = entry.ETagVersion == 0 ? entry.Version : entry.ETagVersion,
            Type = entry.Type,
            Flags = entry.Flags,
            ContentType = buffer.ContentType,
            Tags = TagList.DecodeNames(buffer.Prefix.Tags),
        };
    }

    /// <summary>
    /// Stores the result of a load. If the load failed, falls back to the old entry where the group allows
    /// stale-if-error. A refusal removes the old entry instead.
    /// </summary>
    /// <param name="key">The key that was loaded.</param>
    /// <param name="version">The version that was issued when the load started.</param>
    /// <param name="result">The loader's result.</param>
    /// <param name="shouldStore">
    /// False if the load was detached, for example by a write, so that the result must not be stored.
    /// </param>
    /// <returns>The outcome for the waiting callers.</returns>
    public LoadOutcome StoreResult(in CacheKey key, ulong version, LoadResult result, bool shouldStore)
    {
        ulong failedVersion = result.Status is LoadStatus.Busy ? 0 : version;
        if (!result.SupersedesEntry) return LookupStale(key, failedVersion) ?? LoadOutcome.FromFailure(result);

        var entry = new LoadedEntry(result, times);
        entry.IsStorable = shouldStore && entry.IsStorable && TryWrite(key, version, entry, result.Validator);
        if (shouldStore && !entry.IsStorable) RemoveSuperseded(key, version);
        return result.IsFailure ? LoadOutcome.FromFailure(result) : entry.ToOutcome(version);
    }

    /// <summary>
    /// Removes the key's older entry when a load's result is not stored, for example because it is not cacheable. The
    /// old value is known to be out of date and must not be served any more.
    /// </summary>
    /// <returns>True if the key had an older entry.</returns>
    public bool RemoveSuperseded(in CacheKey key, ulong version) =>
        writer.Remove(key, new WriteOptions(version, When: Condition.IfNewer)).Status is WriteStatus.Removed;

    // Returns null if a large entry has been evicted since the lookup.
    private FoundLoad? ToOutcome(in CacheKey key, in EntryHeader entry, in EntryBuffer buffer)
    {
        ReadOnlyMemory<byte>? copy = buffer.IsTooLarge ? _largeCopies.GetValue(key, entry) : buffer.Value;
        if (copy is not { } value) return null;
        return new(value, entry.Flags, entry.Version, entry.TimeToLive, buffer.ContentType)
        {
            Type = entry.Type,
            CacheStatus = entry.CacheStatus,
            ETagVersion = entry.ETagVersion,
            IsRefreshDue = entry.IsRefreshDue,
        };
    }

    // Only the origin that has issued a validator may be asked about it. Another one could confirm it by coincidence.
    private string? GetValidator(in EntryHeader entry, in EntryBuffer buffer)
    {
        bool isUsable = entry.State is not EntryState.Absent && entry.OriginStamp == times.OriginStamp;
        return isUsable && !buffer.Prefix.Validator.IsEmpty ? Encoding.ASCII.GetString(buffer.Prefix.Validator) : null;
    }

    // Stores an entry unless the key has a newer one. Returns false if the entry does not fit.
    private bool TryWrite(in CacheKey key, ulong version, LoadedEntry entry, string? validator)
    {
        ReloadTimes reload = entry.Reload.GetTimes(entry.TimeToLive, time.Now);
        var prefix = new EntryPrefix
        {
            Type = entry.Value.Type,
            IsNegative = entry.IsNegative,
            IsProvisional = WouldBeProvisional(key),
            ETagVersion = entry.ETagVersion,
            Validator = validator is null ? [] : Encoding.ASCII.GetBytes(validator),
            ContentType = ContentTypeCodec.Encode(entry.Value.ContentType),
            Tags = TagList.Encode(entry.Value.Tags!),
        };
        var options =
            new WriteOptions(version, entry.Value.Flags, reload.RemoveAt, entry.TimeToIdle, When: Condition.IfNewer);
        WriteStatus status = writer.Write(key, prefix.With(reload), entry.Value.Bytes.Span, options, time.Now).Status;
        return status is not (WriteStatus.TooLarge or WriteStatus.OutOfMemory);
    }

    /// <summary>
    /// Returns whether an entry loaded now must be marked as provisional, which lets another owner's write replace it
    /// later regardless of versions. That applies only if this node has seen no write or removal of the key. After one,
    /// preferring the other owner's entry could bring back the old value.
    /// </summary>
    /// <remarks>
    /// No node can rule out another owner: its slots may have been taken over unnoticed, or its cluster may later merge
    /// with another one.
    /// </remarks>
    public bool WouldBeProvisional(in CacheKey key) =>
        reader.Peek(key) is { State: EntryState.Absent, Version: > 0 } or { IsProvisional: true }
        || writer.HasNoEntryOrTombstone(key);
}
