using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Membership.Gossip;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests the cache before its host starts, after the host stops, and without a host.</summary>
public sealed class LifecycleTests
{
    private static readonly CacheValue Value = new("v"u8.ToArray());
    private static readonly string[] Keys = [.. Enumerable.Range(0, 40).Select(i => $"key-{i}")];

    private readonly string[] _at = [$"127.0.0.1:{Ports.Next()}", $"127.0.0.1:{Ports.Next()}"];
    private readonly string _cluster = $"{Guid.NewGuid():N}";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("local")]
    [InlineData("gossip")]
    [InlineData("static")]
    [Trait("Tier", "integration")]
    public async Task The_cache_uses_the_cluster_before_the_host_starts_and_after_it_stops(string provider)
    {
        using Application first = Member(0, provider);
        await first.StartAsync();
        using Application second = Member(1, provider);

        foreach (string key in Keys) await GroupOf(second).SetAsync(key, Value, Token);
        await ShouldHaveAllKeysAsync(first);
        await second.StartAsync();
        await ShouldHaveAllKeysAsync(second);
        await second.StopAsync();

        await ShouldHaveAllKeysAsync(second);
        foreach (string key in Keys) await GroupOf(second).RemoveAsync(key, Token);
        foreach (string key in Keys) (await GroupOf(first).GetAsync(key, Token)).ShouldBeNull();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_host_that_never_started_migrates_its_entries_when_disposed()
    {
        using Application first = Member(0, "gossip");
        await first.StartAsync();

        using (Application second = Member(1, "gossip"))
        {
            foreach (string key in Keys) await GroupOf(second).SetAsync(key, Value, Token);
            await Wait.UntilAsync(() => second.Node.Statistics.Migration.SlotsImporting == 0);
        }

        await ShouldHaveAllKeysAsync(first);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_node_that_was_resolved_but_not_started_joins_on_its_first_request()
    {
        using Application first = Member(0, "gossip");
        await first.StartAsync();
        foreach (string key in Keys) await GroupOf(first).SetAsync(key, Value, Token);
        using Application second = Member(1, "gossip");
        CacheGroup group = GroupOf(second);
        NodeHostedService service = second.Services.GetServices<IHostedService>().OfType<NodeHostedService>().Single();

        service.LeaveAsync().IsCompleted.ShouldBeTrue("only a node that has begun to join has to leave");
        first.Node.Api.Membership.ShouldBeOfType<GossipMembership>().Current.Members.ShouldHaveSingleItem();
        await group.ClearAsync(Token);

        foreach (string key in Keys) (await GroupOf(first).GetAsync(key, Token)).ShouldBeNull();
    }

    [Fact]
    public async Task A_hosted_service_that_starts_before_the_node_can_use_the_cache()
    {
        using Application app = Member(0, "local", pinyon => pinyon.AddHybridCache().Services.Insert(
            0, ServiceDescriptor.Singleton<IHostedService, Warmer>()));

        await app.StartAsync();

        (await app.Services.GetRequiredService<PinyonHybridCache>().TryGetAsync<string>("k", null, Token))
            .Value.ShouldBe("warm");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void A_synchronous_call_succeeds_when_startup_outlasts_the_request_timeout()
    {
        using Application app = Member(1, "gossip", pinyon => pinyon.AddDistributedCache());
        var cache = app.Services.GetRequiredService<IDistributedCache>();

        cache.SetString("k", "v");

        cache.GetString("k").ShouldBe("v");
    }

    [Theory]
    [InlineData("alone")]
    [InlineData("gossip")]
    [InlineData("dns")]
    public async Task Disposing_a_service_provider_on_a_blocked_context_closes_the_peer_port(string provider)
    {
        await Task.Factory.StartNew(Use, Token, TaskCreationOptions.LongRunning, TaskScheduler.Default)
            .WaitAsync(TimeSpan.FromMinutes(1), Token);

        using var listener = new TcpListener(IPEndPoint.Parse(_at[0]));
        listener.Start();

        void Use()
        {
            SynchronizationContext.SetSynchronizationContext(new BlockedContext());
            var services = new ServiceCollection();
            PinyonBuilder pinyon = services.AddPinyon(options => options.MemoryBytes = 16 << 20).AddDistributedCache();
            if (provider is not "alone") pinyon.Configure(options => options.PeerEndpoint = IPEndPoint.Parse(_at[0]));
            if (provider is "dns") pinyon.UseDns(_at[0]);
            using ServiceProvider built = services.BuildServiceProvider();
            var cache = built.GetRequiredService<IDistributedCache>();
            cache.SetString("k", "v");
            cache.GetString("k").ShouldBe("v");
        }
    }

    [Fact]
    public Task Many_service_providers_without_a_host_run_independently_in_parallel() =>
        Task.WhenAll(Enumerable.Range(0, 16).Select(number => Task.Run(() => UseBareServicesAsync(number), Token)));

    private static async Task UseBareServicesAsync(int number)
    {
        var services = new ServiceCollection();
        services.AddPinyon(_ => { }).AddHybridCache().AddDistributedCache().AddOutputCache().AddHealthCheck();
        using ServiceProvider built = services.BuildServiceProvider(
            new ServiceProviderOptions { ValidateOnBuild = true, ValidateScopes = true });
        using IServiceScope scope = built.CreateScope();
        var cache = scope.ServiceProvider.GetRequiredService<HybridCache>();

        (await cache.GetOrCreateAsync("k", _ => new ValueTask<int>(number), cancellationToken: Token)).ShouldBe(number);

        (await built.GetRequiredService<HealthCheckService>().CheckHealthAsync(Token))
            .Status.ShouldBe(HealthStatus.Healthy);
    }

    [Fact]
    public async Task A_loader_thread_exits_when_the_services_are_disposed()
    {
        Thread? thread = null;
        using (var app = new Application(pinyon => pinyon.AddGroup("default", group => group.Loader = Load)))
        {
            await GroupOf(app).GetAsync("k", Token);
        }

        thread!.Join(TimeSpan.FromSeconds(8)).ShouldBeTrue("otherwise an idle loader thread lives for 10 seconds");

        ValueTask<LoadResult> Load(CacheKey key, LoadContext context, CancellationToken cancellationToken)
        {
            thread = Thread.CurrentThread;
            return new(LoadResult.NotFound);
        }
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Closing_a_value_stream_early_logs_no_exception_at_the_owner()
    {
        using Application owner = Member(0, "static", settings: "Pinyon:MemoryBytes=128MB");
        using Application reader = Member(1, "static");
        await Application.ShouldFormAClusterAsync(owner, reader);
        string key = Keys.First(each => reader.Node.GetOwner(each).Name == "n0");
        await GroupOf(owner).SetAsync(key, new CacheValue(new byte[24 << 20]), Token);
        owner.Log.Clear();

        await using (CacheEntryStream? stream = await GroupOf(reader).OpenReadAsync(key, 0, Token))
        {
            await stream!.ReadExactlyAsync(new byte[1], Token);
        }

        await reader.StopAsync();
        await owner.StopAsync(); // waits for the calls in progress
        owner.Exceptions.ShouldBeEmpty();
    }

    private static CacheGroup GroupOf(Application app) => app.Node.GetGroup("default");

    private static async Task ShouldHaveAllKeysAsync(Application app)
    {
        foreach (string key in Keys) (await GroupOf(app).GetAsync(key, Token)).ShouldNotBeNull(key);
    }

    private Application Member(int number, string provider, Action<PinyonBuilder>? add = null, params string[] settings)
    {
        string[] membership = provider switch
        {
            "local" => ["Pinyon:JoinLocal=true", $"Pinyon:ClusterName={_cluster}"],
            "gossip" => [$"Pinyon:PeerEndpoint={_at[number]}", $"Pinyon:Seeds={_at[0]}"],
            _ => [$"Pinyon:Members=n0={_at[0]},n1={_at[1]}"],
        };
        return new Application(add, [$"Pinyon:Name=n{number}", .. membership, .. settings]);
    }

    /// <summary>The context of a thread that is blocked, and therefore runs no posted callback.</summary>
    private sealed class BlockedContext : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
        }
    }

    private sealed class Warmer(HybridCache cache) : IHostedLifecycleService
    {
        public Task StartingAsync(CancellationToken cancellationToken) =>
            cache.SetAsync("k", "warm", cancellationToken: cancellationToken).AsTask();

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
