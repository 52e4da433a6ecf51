namespace Pinyon.Server.Loaders;

/// <summary>Loads the values of one group from a web server, a directory or a database.</summary>
internal interface IOriginLoader : IDisposable
{
    /// <inheritdoc cref="GroupOptions.OriginName"/>
    string Name { get; }

    /// <summary>
    /// The settings that decide which value a key has, as the group's <see cref="GroupOptions.OriginVersion"/>. It
    /// stays the same when a credential is replaced.
    /// </summary>
    string Identity { get; }

    /// <inheritdoc cref="CacheLoader"/>
    ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken);
}
