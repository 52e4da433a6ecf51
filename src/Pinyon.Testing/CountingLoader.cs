using System.Collections.Concurrent;
using System.Text;

namespace Pinyon.Testing;

/// <summary>Counts the calls of a loader. Give all nodes the same one to count the loads of the cluster.</summary>
/// <param name="loader">Gets the values.</param>
public sealed class CountingLoader(Loader loader) : IGroupLoader
{
    private readonly ConcurrentDictionary<CacheKey, int> _calls = new();

    /// <summary>Loads text as UTF-8.</summary>
    /// <param name="valueOf">Returns the value of a key, or null if there is none.</param>
    public CountingLoader(Func<string, string?> valueOf)
        : this((key, _, _) => new(
            valueOf($"{key}") is { } text ? LoadResult.Found(Encoding.UTF8.GetBytes(text)) : LoadResult.NotFound))
    {
    }

    /// <summary>The loads that have begun, including those that failed.</summary>
    public int Count => _calls.Values.Sum();

    /// <summary>The loads of one key that have begun.</summary>
    public int CountOf(CacheKey key) => _calls.GetValueOrDefault(key);

    /// <inheritdoc/>
    public ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        _calls.AddOrUpdate(new CacheKey(key.Bytes.ToArray()), 1, static (_, count) => count + 1);
        return loader(key, context, cancellationToken);
    }
}
