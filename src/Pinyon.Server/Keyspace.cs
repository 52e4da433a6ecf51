namespace Pinyon.Server;

/// <summary>
/// The cache operations that the server's front ends (the HTTP APIs and the shell) can perform on one cache group. It
/// hides the cluster from them: any node serves any key.
/// </summary>
internal sealed class Keyspace(CacheGroup group)
{
    /// <summary>
    /// The entry flag that marks a value as JSON text. A value without this flag is treated as a plain string.
    /// </summary>
    public const uint JsonFlag = 1;

    /// <summary>This node's statistics for the cache group.</summary>
    public GroupStatistics Statistics => group.Statistics;

    /// <summary>
    /// Gets the entry for a key. If the key is missing and the group has a loader, loads the value first.
    /// </summary>
    /// <param name="key">The key to read.</param>
    /// <param name="cancellationToken">Cancelled when the client has disconnected.</param>
    /// <returns>
    /// The entry, or null if the key is not found. A large value is returned as a stream, which the caller must
    /// dispose.
    /// </returns>
    public ValueTask<CacheEntry?> GetAsync(CacheKey key, CancellationToken cancellationToken) =>
        group.OpenAsync(key, cancellationToken);

    /// <summary>Stores a value under a key, replacing any existing value.</summary>
    public ValueTask SetAsync(CacheKey key, CacheValue value, CancellationToken cancellationToken) =>
        group.SetAsync(key, value, cancellationToken);

    /// <summary>Stores several values. If a key occurs more than once, its last value is stored.</summary>
    /// <returns>One result for each element of <paramref name="values"/>, in the same order.</returns>
    public ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IReadOnlyList<KeyValuePair<CacheKey, CacheValue>> values, CancellationToken cancellationToken) =>
        group.SetManyAsync(values, cancellationToken);

    /// <summary>Removes the entry for a key. Returns false if the key did not exist.</summary>
    public ValueTask<bool> DeleteAsync(CacheKey key, CancellationToken cancellationToken) =>
        group.RemoveAsync(key, cancellationToken);

    public ValueTask<KeyExplanation> ExplainAsync(CacheKey key, CancellationToken cancellationToken) =>
        group.ExplainAsync(key, cancellationToken);
}
