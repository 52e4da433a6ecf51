using System.Collections.Concurrent;
using Microsoft.Extensions.Caching.Hybrid;

namespace Shop;

/// <summary>A dictionary, which shows what the shop costs if its cache costs nothing.</summary>
/// <remarks>It is only for benchmarks: it never evicts, ignores tags, and shares its objects between callers.</remarks>
internal sealed class FloorCache : HybridCache
{
    private readonly ConcurrentDictionary<string, object?> _values = new();

    public override async ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        if (!_values.TryGetValue(key, out object? value))
        {
            value = await factory(state, cancellationToken);
            _values[key] = value;
        }

        return (T)value!;
    }

    public override ValueTask SetAsync<T>(
        string key,
        T value,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        _values[key] = value;
        return ValueTask.CompletedTask;
    }

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default)
    {
        _values.TryRemove(key, out _);
        return ValueTask.CompletedTask;
    }

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
        ValueTask.CompletedTask;
}
