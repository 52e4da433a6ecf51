using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.Stress.Tests.Routes;

/// <summary>Reads through <see cref="HybridCache"/> and its L1 cache, with a factory that reads the database.</summary>
internal sealed class HybridCacheRoute(HybridCache[] caches, Database database, TrackedKey[] keys)
    : Route("HybridCache", keys)
{
    public override int NodeCount => caches.Length;

    public override async ValueTask<ReadOnlyMemory<byte>?[]> GetAsync(Call call)
    {
        string key = call.Key.Name;
        byte[] value = await call.WaitAsync(
            caches[call.Node].GetOrCreateAsync(key, key, database.LoadAsync, cancellationToken: call.Token));
        return [call.Own(value)];
    }

    public override ValueTask SetAsync(Call call)
    {
        HybridCache cache = caches[call.Node];
        return call.WaitAsync(call.IsOneIn(2)
            ? cache.RemoveAsync(call.Key.Name, call.Token)
            : cache.SetAsync(call.Key.Name, call.Own(call.Key.CreateValue()), cancellationToken: call.Token));
    }
}
