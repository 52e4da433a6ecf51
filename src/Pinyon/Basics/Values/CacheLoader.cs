namespace Pinyon;

/// <summary>
/// Loads the value of an uncached key from the origin, such as a database, a service or a computation.
/// </summary>
/// <remarks>
/// The loader runs on the key's owner, on a dedicated thread that it may block. Concurrent requests for one key share a
/// single call. If the loader throws, all waiting callers get <see cref="CacheFailure.LoadFailed"/> with the
/// exception's message. Failures are not cached.
/// </remarks>
/// <example>
/// <code>
/// async (key, context, cancellationToken) =>
///     await database.FindAsync(key.ToString(), cancellationToken) is { } bytes
///         ? LoadResult.Found(bytes)
///         : LoadResult.NotFound
/// </code>
/// </example>
/// <param name="key">The key to load.</param>
/// <param name="context">The group's name, and whether this load is a background refresh.</param>
/// <param name="cancellationToken">
/// Cancelled after <see cref="GroupOptions.LoadTimeout"/>, but not when callers stop waiting. A loader that ignores the
/// token does not delay callers; its result is discarded.
/// </param>
public delegate ValueTask<LoadResult> CacheLoader(
    CacheKey key, LoadContext context, CancellationToken cancellationToken);
