namespace Pinyon;

/// <summary>
/// A service that loads the values of keys that are missing from a cache group. See <see cref="CacheLoader"/> for when
/// and how it is called.
/// </summary>
/// <remarks>
/// Each load runs in its own dependency injection scope, so a loader can take scoped services, such as a database
/// context, in its constructor. A loader that was registered as a singleton remains a singleton.
/// </remarks>
public interface IGroupLoader
{
    /// <inheritdoc cref="CacheLoader"/>
    ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken);
}
