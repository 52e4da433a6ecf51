using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;

namespace Pinyon.Stress.Tests.Routes;

/// <summary>Calls the synchronous, asynchronous and buffer methods of <see cref="IDistributedCache"/>.</summary>
internal sealed class DistributedCacheRoute(IBufferDistributedCache[] caches, TrackedKey[] keys)
    : Route("IDistributedCache", keys)
{
    private static readonly DistributedCacheEntryOptions Options = new() { SlidingExpiration = TimeSpan.FromHours(1) };

    public override int NodeCount => caches.Length;

    public override async ValueTask<ReadOnlyMemory<byte>?[]> GetAsync(Call call)
    {
        IBufferDistributedCache cache = caches[call.Node];
        string key = call.Key.Name;
        if (call.Blocks && call.IsOneIn(2)) return [ToValue(cache.Get(key))];
        if (call.IsOneIn(2))
        {
            byte[]? value = await call.WaitAsync(new ValueTask<byte[]?>(cache.GetAsync(key, call.Token)));
            return [ToValue(call.Own(value))];
        }

        LimitedWriter writer = call.CreateWriter();
        bool isFound = await call.WaitAsync(cache.TryGetAsync(key, writer, call.Token));
        return [isFound ? writer.Written : ToValue(null)];
    }

    public override ValueTask SetAsync(Call call)
    {
        IBufferDistributedCache cache = caches[call.Node];
        ReadOnlyMemory<byte> bytes = call.CreateValue(call.Key);
        ReadOnlySequence<byte> value = call.IsOneIn(2) ? new(bytes) : Segments.InTwo(bytes);
        bool isSynchronous = call.Blocks && call.IsOneIn(2);
        if (!isSynchronous) return call.WaitAsync(cache.SetAsync(call.Key.Name, value, Options, call.Token));

        cache.Set(call.Key.Name, value, Options);
        return default;
    }
}
