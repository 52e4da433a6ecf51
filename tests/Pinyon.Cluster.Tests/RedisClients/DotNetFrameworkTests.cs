using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.TestKit;
using StackExchange.Redis;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Locking.Distributed.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>
/// Runs .NET libraries that were written for Redis against three nodes. Each test has two instances of an application,
/// which connect to different nodes.
/// </summary>
[Collection(nameof(SharedClusters))]
[Trait("Tier", "full")]
[Trait("Program", "native")]
public sealed class DotNetFrameworkTests(SharedClusters clusters) : IAsyncDisposable
{
    private readonly Stack<IAsyncDisposable> _resources = [];
    private readonly string _key = $"{Guid.NewGuid()}";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Refresh_extends_a_sliding_expiration_up_to_the_absolute_expiration()
    {
        (IDistributedCache first, IDistributedCache other) = StartInstances<IDistributedCache>(AddRedisCache);
        IDatabase database = Connect(clusters.ThreeNodes.GetOptions(1)).GetDatabase();
        var sliding = new DistributedCacheEntryOptions { SlidingExpiration = TimeSpan.FromHours(1) };

        await first.SetStringAsync(_key, "nut", sliding, Cancellation);
        (await ShortenAndRefreshAsync()).TotalMinutes.ShouldBeInRange(58, 60);

        await first.SetStringAsync(_key, "cone", sliding.SetAbsoluteExpiration(TimeSpan.FromMinutes(30)), Cancellation);
        (await ShortenAndRefreshAsync()).TotalMinutes.ShouldBeInRange(28, 30);
        (await other.GetStringAsync(_key, Cancellation)).ShouldBe("cone");

        async Task<TimeSpan> ShortenAndRefreshAsync()
        {
            (await database.KeyExpireAsync(_key, TimeSpan.FromMinutes(1))).ShouldBeTrue();
            await other.RefreshAsync(_key, Cancellation);
            return (await database.KeyTimeToLiveAsync(_key)).ShouldNotBeNull();
        }
    }

    [Fact]
    public async Task An_absolute_expiration_removes_an_entry_that_is_still_being_read()
    {
        (IDistributedCache first, IDistributedCache other) = StartInstances<IDistributedCache>(AddRedisCache);
        await other.SetStringAsync(_key, "nut", Cancellation);
        (await first.GetStringAsync(_key, Cancellation)).ShouldBe("nut");

        var options = new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = TimeSpan.FromSeconds(1) };
        await first.SetStringAsync(_key, "cone", options, Cancellation);

        await Wait.UntilAsync(async () => await other.GetAsync(_key, Cancellation) is null);
    }

    [Fact]
    public async Task HybridCache_instances_share_values_and_removals_through_L2()
    {
        (HybridCache first, HybridCache other) = StartInstances<HybridCache>((services, redis) =>
        {
            AddRedisCache(services, redis);
            services.AddHybridCache(options =>
                options.DefaultEntryOptions = new() { Flags = HybridCacheEntryFlags.DisableLocalCache });
        });

        await first.SetAsync(_key, "nut", cancellationToken: Cancellation);
        (await ReadAsync()).ShouldBe("nut");

        await first.RemoveAsync(_key, Cancellation);
        (await ReadAsync()).ShouldBe("loaded");

        ValueTask<string> ReadAsync() =>
            other.GetOrCreateAsync(_key, _ => ValueTask.FromResult("loaded"), cancellationToken: Cancellation);
    }

    // The tag has enough pages for several replies of ZSCAN, between which the library removes members.
    [Fact]
    public async Task Output_cache_eviction_by_tag_removes_only_the_tagged_pages()
    {
        const int Pages = 2_000;
        await using var first = await OutputCacheApplication.StartAsync(clusters.ThreeNodes.GetOptions(0));
        await using var other = await OutputCacheApplication.StartAsync(clusters.ThreeNodes.GetOptions(2));
        string[] evicted = await first.GetPagesAsync([_key], Pages);
        string[] kept = await first.GetPagesAsync([$"{_key}-kept"], 10);
        await first.WaitForCommandsAsync();
        (await other.GetPagesAsync([_key], Pages)).ShouldBe(evicted);

        await other.EvictAsync([_key]);
        await other.WaitForCommandsAsync();

        (await first.GetPagesAsync([_key], Pages)).Intersect(evicted).ShouldBeEmpty();
        (await first.GetPagesAsync([$"{_key}-kept"], 10)).ShouldBe(kept);
    }

    [Fact]
    public void Instances_share_the_Data_Protection_key_ring()
    {
        (IServiceProvider first, IServiceProvider other) = StartInstances<IServiceProvider>((services, redis) =>
            services.AddDataProtection().SetApplicationName("shop")
                .PersistKeysToStackExchangeRedis(Connect(redis), _key));

        string cookie = first.GetDataProtector("cookies").Protect("ada");
        other.GetDataProtector("cookies").Unprotect(cookie).ShouldBe("ada");

        IKey current = first.GetRequiredService<IKeyManager>().GetAllKeys().ShouldHaveSingleItem();
        IKey next = other.GetRequiredService<IKeyManager>()
            .CreateNewKey(current.ExpirationDate, current.ExpirationDate.AddDays(90));
        first.GetRequiredService<IKeyManager>().GetAllKeys().Select(key => key.KeyId)
            .ShouldBe([current.KeyId, next.KeyId]);
    }

    [Fact]
    public async Task The_FusionCache_backplane_updates_the_L1_of_the_other_instance()
    {
        (IFusionCache first, IFusionCache other) = StartInstances<IFusionCache>(AddFusionCache);
        await first.SetAsync(_key, "nut", token: Cancellation);
        (await ReadAsync()).ShouldBe("nut");

        await first.SetAsync(_key, "cone", tags: [_key], token: Cancellation);
        await Wait.UntilAsync(async () => await ReadAsync() is "cone");

        await first.RemoveByTagAsync(_key, token: Cancellation);
        await Wait.UntilAsync(async () => await ReadAsync() is null);

        ValueTask<string?> ReadAsync() => other.GetOrDefaultAsync<string>(_key, token: Cancellation);
    }

    [Fact]
    public async Task The_FusionCache_locker_runs_one_factory_and_releases_the_lock()
    {
        (IFusionCache first, IFusionCache other) = StartInstances<IFusionCache>(AddFusionCache);
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var loaded = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<string> loading = first.GetOrSetAsync<string>(_key, LoadAsync, token: Cancellation).AsTask();
        await Task.WhenAny(started.Task, loading);
        ConfigurationOptions admin = clusters.ThreeNodes.GetOptions(clusters.ThreeNodes.LastNode);
        admin.AllowAdmin = true;
        IServer othersNode = Connect(admin).GetServers()[0];
        string? setStatistics = await GetSetStatisticsAsync();

        // Each attempt to take the lock is a SET command.
        Task<string> waiting = other.GetOrSetAsync(_key, _ => Task.FromResult("second"), token: Cancellation).AsTask();
        await Wait.UntilAsync(async () => await GetSetStatisticsAsync() != setStatistics);
        loaded.SetResult("first");

        (await loading).ShouldBe("first");

        // A lock that is not released expires after 30 seconds.
        (await waiting.WaitAsync(TimeSpan.FromSeconds(20), TimeProvider.System, Cancellation)).ShouldBe("first");

        Task<string> LoadAsync(CancellationToken token)
        {
            started.SetResult();
            return loaded.Task.WaitAsync(token);
        }

        async Task<string?> GetSetStatisticsAsync() => (await othersNode.InfoAsync("commandstats"))
            .SelectMany(static section => section)
            .FirstOrDefault(static line => line.Key is "cmdstat_set").Value;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (IAsyncDisposable resource in _resources)
        {
            await resource.DisposeAsync();
        }
    }

    private static void AddRedisCache(IServiceCollection services, ConfigurationOptions redis) =>
        services.AddStackExchangeRedisCache(options => options.ConfigurationOptions = redis);

    private static void AddFusionCache(IServiceCollection services, ConfigurationOptions redis)
    {
        AddRedisCache(services, redis);
        services.AddFusionCache()
            .WithDefaultEntryOptions(options => options.Duration = TimeSpan.FromHours(1))
            .WithSystemTextJsonSerializer()
            .WithRegisteredDistributedCache()
            .WithStackExchangeRedisBackplane(options => options.ConfigurationOptions = redis)
            .WithDistributedLocker(
                new RedisDistributedLocker(new RedisDistributedLockerOptions { ConfigurationOptions = redis }));
    }

    private ConnectionMultiplexer Connect(ConfigurationOptions redis)
    {
        var connection = ConnectionMultiplexer.Connect(redis);
        _resources.Push(connection);
        return connection;
    }

    /// <summary>Builds the services of two instances, and returns the <typeparamref name="T"/> of each.</summary>
    private (T First, T Other) StartInstances<T>(Action<IServiceCollection, ConfigurationOptions> configure)
        where T : notnull
    {
        return (Start(0), Start(clusters.ThreeNodes.LastNode));

        T Start(int node)
        {
            var services = new ServiceCollection();
            configure(services, clusters.ThreeNodes.GetOptions(node));
            ServiceProvider provider = services.BuildServiceProvider();
            _resources.Push(provider);
            return provider.GetRequiredService<T>();
        }
    }
}
