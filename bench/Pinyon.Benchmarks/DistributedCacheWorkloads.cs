using Microsoft.Extensions.Caching.Distributed;

namespace Pinyon.Benchmarks;

/// <summary>Gets and sets through <see cref="IDistributedCache"/>, for Pinyon and for Redis.</summary>
internal static class DistributedCacheWorkloads
{
    private const int LargeValueBytes = 100 * 1024;
    private const int LargeValueCount = 200;

    public static async Task<Workload> CreateAsync(string name, IDistributedCache cache, IEnumerable<string> allKeys)
    {
        bool isLarge = name is "distributed-get-100kb";
        string[] keys = [.. isLarge ? allKeys.Skip(Keys.Count).Take(LargeValueCount) : allKeys.Take(Keys.Count)];
        byte[] value = new byte[isLarge ? LargeValueBytes : Keys.ValueBytes];
        var options = new DistributedCacheEntryOptions();
        foreach (string key in keys)
        {
            await cache.SetAsync(key, value, options);
        }

        return name switch
        {
            "distributed-get" or "distributed-get-100kb" =>
                Workload.Create(keys, key => new ValueTask<byte[]?>(cache.GetAsync(key))),
            "distributed-set" => Workload.Create(keys, SetAsync),
            _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
        };

        async ValueTask<bool> SetAsync(string key)
        {
            await cache.SetAsync(key, value, options);
            return true;
        }
    }
}
