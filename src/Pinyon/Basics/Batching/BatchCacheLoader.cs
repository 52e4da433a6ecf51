namespace Pinyon.Batching;

/// <summary>
/// Loads the values of several missing keys from the origin in one call. The loader runs on the keys' owner, and
/// receives those keys of one request that this node owns and has not cached. If the owners have no loader, it runs on
/// the requesting node instead, and receives up to 256 keys of any owners.
/// </summary>
/// <remarks>
/// Keys that are already being loaded are not included. An exception fails every key in the call; to fail individual
/// keys, return <see cref="LoadResult.Failed"/> for them. The threading and cancellation rules of
/// <see cref="CacheLoader"/> apply.
/// </remarks>
/// <param name="keys">The distinct keys to load. The list is never empty.</param>
/// <param name="context">The group's name, and whether this load is a background refresh.</param>
/// <param name="cancellationToken">
/// Cancelled when no caller is waiting for any of the keys, or after <see cref="GroupOptions.LoadTimeout"/>.
/// </param>
/// <returns>One result per key, in the order of <paramref name="keys"/>.</returns>
public delegate ValueTask<IReadOnlyList<LoadResult>> BatchCacheLoader(
    IReadOnlyList<CacheKey> keys, LoadContext context, CancellationToken cancellationToken);
