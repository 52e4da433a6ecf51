namespace Pinyon.Loading;

/// <summary>
/// The storage in which a read-through load looks up a key and stores the loaded result. All methods except
/// <see cref="LookupStale"/> and <see cref="IsRefreshDue"/> require the key's lock in <see cref="FlightTable"/>.
/// </summary>
internal interface ILoadTarget
{
    /// <summary>Returns a new version that is higher than all versions issued so far.</summary>
    ulong NextVersion();

    /// <summary>
    /// Returns the cached value or cached "not found" result for <paramref name="key"/>, or null if the key must be
    /// loaded.
    /// </summary>
    LoadOutcome? Lookup(in CacheKey key);

    /// <summary>
    /// Returns the value to serve when a load fails or times out, including an expired value within its stale-if-error
    /// period. Returns null if there is none.
    /// </summary>
    LoadOutcome? LookupStale(in CacheKey key);

    /// <summary>
    /// Returns whether <paramref name="key"/> has an entry that is stale, or old enough for a background refresh.
    /// </summary>
    bool IsRefreshDue(in CacheKey key);

    /// <summary>Returns whether any entries were invalidated in bulk after a load got its version.</summary>
    bool MayBeInvalidated(ulong version);

    /// <summary>
    /// Returns whether a clear, or a removal by tag or prefix, has invalidated the result of the load that started at
    /// <paramref name="version"/>.
    /// </summary>
    bool IsInvalidated(in CacheKey key, ulong version, LoadResult result);

    /// <summary>Returns the <see cref="LoadResult.Validator"/> of the key's entry, even if it has expired.</summary>
    string? GetValidator(in CacheKey key);

    /// <summary>
    /// Completes a "not modified" result with the cached value. Returns null if the key no longer has an entry with
    /// <paramref name="validator"/>.
    /// </summary>
    LoadResult? Revalidate(in CacheKey key, string validator, LoadResult notModified);

    /// <summary>
    /// Stores the result of a load. If the load failed, falls back to the old entry where the group allows
    /// stale-if-error.
    /// </summary>
    /// <param name="key">The key that was loaded.</param>
    /// <param name="version">The version that was issued when the load started.</param>
    /// <param name="result">The loader's result.</param>
    /// <param name="shouldStore">
    /// False if the load was detached, for example by a write, so that the result must not be stored.
    /// </param>
    /// <returns>The outcome for the waiting callers.</returns>
    LoadOutcome StoreResult(in CacheKey key, ulong version, LoadResult result, bool shouldStore);
}
