using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.Benchmarks;

/// <summary>L1 hits on a single key, and requests that bypass L1.</summary>
internal static class HybridCacheWorkloads
{
    private static readonly string Text = new('x', Keys.ValueBytes);

    /// <summary>Creates a workload that reads through the <see cref="HybridCache"/> abstraction.</summary>
    public static Workload Create(string name, HybridCache cache, IEnumerable<string> keys) => name switch
    {
        "hybrid-string" => CreateHits(cache, keys.ElementAt(0), Text),
        _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
    };

    /// <summary>Creates the workload "l2-get" or "l2-set", or else one of L1 hits.</summary>
    public static async Task<Workload> CreateAsync(string name, HybridCache cache)
    {
        if (name is not ("l2-get" or "l2-set")) return Create(name, cache, Keys.All.Skip(Keys.Count));
        string[] keys = [.. Keys.All.Take(Keys.Count)];
        var options = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableLocalCache };
        foreach (string key in keys) await SetAsync(key);
        return name is "l2-set"
            ? Workload.Create(keys, SetAsync)
            : Workload.Create(keys, key => cache.GetOrCreateAsync<string?>(key, static _ => default, options));

        async ValueTask<bool> SetAsync(string key)
        {
            await cache.SetAsync(key, Text, options);
            return true;
        }
    }

    private static Workload CreateHits<T>(HybridCache cache, string onlyKey, T value) => Workload.Create(
        [onlyKey], key => cache.GetOrCreateAsync(key, value, static (state, _) => new ValueTask<T>(state)));
}
