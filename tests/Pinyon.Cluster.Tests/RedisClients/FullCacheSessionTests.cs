using Microsoft.AspNetCore.Session;
using Microsoft.Extensions.Caching.StackExchangeRedis;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Cluster.Tests.Monitoring;
using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>Writes sessions, locks and counters while a cache-aside loop requests more pages than fit.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class FullCacheSessionTests(ITestOutputHelper output)
{
    private const int Pages = 45_000;
    private const int Count = 120;

    // The pages have the size and the time to live of the PHP sessions, which makes the two hardest to tell apart.
    private static readonly TimeSpan TimeToLive = TimeSpan.FromMinutes(24);
    private static readonly byte[] Value = new byte[1_000];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory(Timeout = 180_000)]
    [InlineData(1)]
    [InlineData(2)]
    public async Task New_sessions_survive_in_a_cache_that_is_full_of_pages(int nodes)
    {
        await using var cluster = new RedisCluster(nodes) { Memory = "32MB" };
        for (int node = 0; node < nodes; node++) await cluster.StartNodeAsync(node);
        await cluster.SettleAsync([.. Enumerable.Range(0, nodes)]);
        ConfigurationOptions options = cluster.GetOptions(0);
        options.DefaultDatabase = RedisCluster.ReplicatedDatabase;
        await using ConnectionMultiplexer connection = await ConnectionMultiplexer.ConnectAsync(options);
        using var cache = new RedisCache(new RedisCacheOptions { ConfigurationOptions = options });
        IDatabase database = connection.GetDatabase();
        for (int pass = 0; pass < 5; pass++) await RequestPagesAsync(database);

        Task<string> php = Tool.RunAsync(
            "php", Path.Combine(ClientScriptTests.Scripts, "sessions.php"),
            $"{cluster.GetPort(0)}", $"{RedisCluster.ReplicatedDatabase}", $"{Count}");
        var writers = Task.WhenAll(php, WriteEntriesAsync(database, cache));
        List<double> missRatios = [];
        while (!writers.IsCompleted) missRatios.Add(await RequestPagesAsync(database));
        await writers.WaitAsync(TestContext.Current.CancellationToken);

        // Without the second node, half of the keys are read from their replicas.
        if (nodes > 1) await cluster.KillNodeAsync(1);
        Dictionary<string, long> lost = new() { ["php"] = long.Parse(await php) };
        foreach (string kind in (string[])["aspnet", "plain", "lock", "counter"])
        {
            RedisKey[] keys = [.. Enumerable.Range(0, Count).Select(i => (RedisKey)$"{kind}:{i}")];
            lost[kind] = Count - await database.KeyExistsAsync(keys);
        }

        output.WriteLine($"Lost: {string.Join(' ', lost)}. Page misses: {missRatios.Average():P1}.");
        lost.ShouldAllBe(kind => kind.Value <= Count / 100);
        if (nodes == 1) missRatios.Average().ShouldBeLessThanOrEqualTo(0.45);
    }

    private static async Task WriteEntriesAsync(IDatabase database, RedisCache cache)
    {
        for (int i = 0; i < Count; i++)
        {
            await Task.WhenAll(
                StartSessionAsync(cache, $"aspnet:{i}"),
                database.StringSetAsync($"plain:{i}", Value),
                database.LockTakeAsync($"lock:{i}", "owner", TimeSpan.FromMinutes(2)),
                database.StringIncrementAsync($"counter:{i}"),
                Task.Delay(TimeSpan.FromMilliseconds(25), TimeProvider.System, Cancellation));
        }

        await Task.Delay(TimeSpan.FromSeconds(3), TimeProvider.System, Cancellation);
    }

    private static async Task StartSessionAsync(RedisCache cache, string key)
    {
        var session = new DistributedSession(
            cache, key, TimeToLive, TimeSpan.FromMinutes(1), () => true, NullLoggerFactory.Instance, true);
        await session.LoadAsync(Cancellation);
        session.Set("cart", Value);
        await session.CommitAsync(Cancellation);
    }

    // Requests each page once, and returns the miss ratio.
    private static async Task<double> RequestPagesAsync(IDatabase database)
    {
        int misses = 0;
        foreach (RedisKey[] keys in Enumerable.Range(0, Pages).Select(i => (RedisKey)$"page:{i}").Chunk(100))
        {
            RedisValue[] values = await database.StringGetAsync(keys);
            RedisKey[] missing = [.. keys.Where((_, i) => values[i].IsNull)];
            await Task.WhenAll(missing.Select(key => database.StringSetAsync(key, Value, TimeToLive, When.Always)));
            misses += missing.Length;
        }

        return (double)misses / Pages;
    }
}
