using System.Collections.Concurrent;
using System.Text;

namespace Pinyon.Testing;

/// <summary>
/// Wraps a loader and counts its calls, in total and per key. Pass the same instance to all nodes to count the loads of
/// the whole cluster.
/// </summary>
/// <param name="loader">The loader that produces the values.</param>
public sealed class CountingLoader(CacheLoader loader) : IGroupLoader
{
    private readonly ConcurrentDictionary<CacheKey, int> _calls = new();

    /// <summary>Creates a counting loader from a function that returns text. The text is encoded as UTF-8.</summary>
    /// <param name="getValue">Returns the value for a key, or null if the key does not exist.</param>
    public CountingLoader(Func<string, string?> getValue)
        : this((key, _, _) => new(
            getValue($"{key}") is { } text ? LoadResult.Found(Encoding.UTF8.GetBytes(text)) : LoadResult.NotFound))
    {
    }

    /// <summary>The total number of loads that have started, including loads that failed.</summary>
    public int Count => _calls.Values.Sum();

    /// <summary>Returns the number of loads that have started for the given key.</summary>
    public int GetCount(CacheKey key) => _calls.GetValueOrDefault(key);

    /// <inheritdoc/>
    public ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        _calls.AddOrUpdate(new CacheKey(key.Bytes.ToArray()), 1, static (_, count) => count + 1);
        return loader(key, context, cancellationToken);
    }
}
