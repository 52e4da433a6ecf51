namespace Pinyon;

/// <summary>
/// Loads an object that is missing from an <see cref="ITypedGroup{T}"/>. The loader runs on the key's owner.
/// </summary>
/// <typeparam name="T">The type of the cached objects.</typeparam>
/// <remarks>
/// Each load runs in its own dependency injection scope. If the loader throws, every caller that waits for the key
/// receives a <see cref="CacheException"/>.
/// </remarks>
public interface ITypedLoader<T>
    where T : class
{
    /// <summary>Loads the object for a key from its origin, such as a database.</summary>
    /// <param name="key">The key that is missing from the cache.</param>
    /// <param name="cancellationToken">Cancels the load.</param>
    /// <returns>
    /// The object, or null if the origin has none. A null result is cached for
    /// <see cref="GroupOptions.NotFoundTimeToLive"/>.
    /// </returns>
    ValueTask<T?> LoadAsync(string key, CancellationToken cancellationToken);

    /// <summary>Returns the <see cref="LoadResult.Tags"/> of a loaded object. By default, it has none.</summary>
    IReadOnlyList<string> GetTags(string key, T value) => [];
}
