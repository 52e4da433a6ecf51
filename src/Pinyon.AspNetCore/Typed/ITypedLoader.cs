namespace Pinyon;

/// <summary>A service that gets the missing objects of a <see cref="TypedGroup{T}"/>, at their key's owner.</summary>
/// <remarks>Each load gets its own scope. What it throws reaches all callers as a <see cref="CacheException"/>.
/// </remarks>
public interface ITypedLoader<T>
    where T : class
{
    /// <summary>Gets the object of a key from its origin.</summary>
    /// <returns>Null: there is none, which is remembered for <see cref="GroupOptions.NotFoundTimeToLive"/>.</returns>
    ValueTask<T?> LoadAsync(string key, CancellationToken cancellationToken);
}
