namespace Pinyon.Server;

/// <summary>
/// The keys of one group of a standalone node, as front ends see them: one flat space, any node answers any key.
/// </summary>
internal sealed class Keyspace(Group group)
{
    /// <summary>Flag of a value that is JSON text; a value without it is the bytes of a string.</summary>
    public const uint JsonFlag = 1;

    /// <summary>Counters of this node for the group.</summary>
    public GroupStatistics Statistics => group.Statistics;

    /// <summary>The entry of a key, loaded if the group has a loader and it is missing.</summary>
    /// <param name="key">The key.</param>
    /// <param name="cancellationToken">Cancelled when the client has disconnected.</param>
    /// <returns>The entry; a long value is a stream, to be disposed.</returns>
    public ValueTask<CacheEntry?> GetAsync(CacheKey key, CancellationToken cancellationToken) =>
        group.OpenAsync(key, cancellationToken);

    /// <summary>Keeps a value.</summary>
    public ValueTask SetAsync(CacheKey key, CacheValue value, CancellationToken cancellationToken) =>
        group.SetAsync(key, value, cancellationToken);

    /// <summary>Stores several values. If a key occurs more than once, its last value is stored.</summary>
    /// <returns>One result for each element of <paramref name="values"/>, in the same order.</returns>
    public ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IReadOnlyList<KeyValuePair<CacheKey, CacheValue>> values, CancellationToken cancellationToken) =>
        group.SetManyAsync(values, cancellationToken);

    /// <summary>Removes the entry of a key; false if there was none.</summary>
    public ValueTask<bool> DeleteAsync(CacheKey key, CancellationToken cancellationToken) =>
        group.RemoveAsync(key, cancellationToken);

    public ValueTask<KeyExplanation> ExplainAsync(CacheKey key, CancellationToken cancellationToken) =>
        group.ExplainAsync(key, cancellationToken);
}
