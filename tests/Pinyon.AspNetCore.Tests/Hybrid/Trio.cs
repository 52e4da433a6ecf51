using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>
/// Three instances of an application with a HybridCache, in virtual time, and the key that the tests use.
/// </summary>
internal sealed class Trio(VirtualCluster cluster, List<HybridCacheEvent> events)
{
    public const string Key = "pine";

    private readonly DateTimeOffset _began = cluster.Time.GetUtcNow();

    public VirtualCluster Cluster => cluster;

    /// <summary>The nodes, with the key's owner first.</summary>
    public VirtualNode[] Nodes { get; } = [.. cluster.Nodes.OrderBy(node => node != cluster.GetOwner(Key))];

    public PinyonHybridCache Owner => Nodes[0].Get<PinyonHybridCache>();

    public PinyonHybridCache A => Nodes[1].Get<PinyonHybridCache>();

    public PinyonHybridCache B => Nodes[2].Get<PinyonHybridCache>();

    public PinyonHybridCache[] All => [.. cluster.Nodes.Select(node => node.Get<PinyonHybridCache>())];

    public int Loads => Count(HybridCacheEventKind.Load);

    public double Seconds => (cluster.Time.GetUtcNow() - _began).TotalSeconds;

    public static void Run(
        Func<Trio, Task> test, Action<PinyonHybridCacheOptions>? configure = null, Action<PinyonBuilder>? more = null)
    {
        List<HybridCacheEvent> events = [];
        VirtualCluster.Run(3, Add, cluster => test(new Trio(cluster, events)));

        void Add(PinyonBuilder pinyon)
        {
            pinyon.AddHybridCache(options => options.OnEvent = events.Add).AddHybridCache(configure);
            more?.Invoke(pinyon);
        }
    }

    public int Count(HybridCacheEventKind kind) => events.Count(happened => happened.Kind == kind);

    public Task PassAsync(double seconds) => cluster.AdvanceAsync(TimeSpan.FromSeconds(seconds));

    /// <summary>
    /// Gets the key with a factory that ignores cancellation. After a delay, the factory returns the given value, or
    /// throws if there is none.
    /// </summary>
    public async Task<string> GetAsync(
        PinyonHybridCache cache,
        string? value,
        double seconds = 0,
        HybridCacheEntryOptions? options = null,
        CancellationToken token = default)
    {
        return await cache.GetOrCreateAsync(Key, LoadAsync, options, ["tree"], token);

        async ValueTask<string> LoadAsync(CancellationToken ignored)
        {
            await PassAsync(seconds);
            return value ?? throw new IOException("The origin is down.");
        }
    }

    /// <summary>Reads the key until every instance serves it from L1.</summary>
    public async Task WarmAsync(string value, HybridCacheEntryOptions? options = null)
    {
        for (int round = 0; round < 4; round++)
        {
            foreach (PinyonHybridCache cache in All) await GetAsync(cache, value, options: options);
        }

        int hits = Count(HybridCacheEventKind.LocalHit);
        await ShouldAllHaveAsync(value);
        Count(HybridCacheEventKind.LocalHit).ShouldBe(hits + All.Length);
    }

    public async Task ShouldAllHaveAsync(string? value)
    {
        foreach (PinyonHybridCache cache in All) (await cache.TryGetAsync<string>(Key)).Value.ShouldBe(value);
    }

    /// <summary>Invalidates the key's entry with the operation that <paramref name="how"/> names.</summary>
    public static ValueTask InvalidateAsync(PinyonHybridCache cache, string how) => how switch
    {
        "remove" => cache.RemoveAsync(["other", Key]),
        "expire" => cache.ExpireAsync(Key),
        "tag" => cache.RemoveByTagAsync(["other", "tree"]),
        "*" => cache.RemoveByTagAsync("*"),
        "clear" => cache.ClearAsync(allowFailSafe: false),
        _ => cache.ClearAsync(),
    };

    public static TheoryData<string> Invalidations => ["remove", "expire", "tag", "*", "clear", "expire all"];
}
