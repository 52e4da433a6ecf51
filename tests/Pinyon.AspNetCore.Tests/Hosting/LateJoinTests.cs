using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Reports;
using Pinyon.Testing;
using Pinyon.TestKit;
using HostLifetime = Microsoft.Extensions.Hosting.Internal.ApplicationLifetime;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests a node that starts while it reaches fewer members than its minimum.</summary>
public sealed class LateJoinTests
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 20).Select(number => $"key{number}")];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void A_node_below_MinMembers_is_not_ready_and_refuses_writes() =>
        VirtualCluster.Run(1, Needs(2), async cluster =>
        {
            VirtualNode node = cluster.Nodes[0];
            CacheGroup group = node.GetGroup();

            GetStatus(node).ShouldBe("waiting");
            node.Node.FindProblem(HealthProblem.Membership)
                .ShouldNotBeNull().ShouldMatch("1 of the 2 members.*publishNotReadyAddresses");
            (await group.GetAsync("k", Token)).ShouldBeNull();
            await ShouldBeRefusedAsync(group.SetAsync("k", new CacheValue(new byte[1]), Token).AsTask());
            await ShouldBeRefusedAsync(group.IncrementAsync("k", 1, cancellationToken: Token).AsTask());
            await ShouldBeRefusedAsync(node.Get<HybridCache>().RemoveAsync("k", Token).AsTask());
            await ShouldBeRefusedAsync(node.Get<HybridCache>().RemoveByTagAsync("tag", Token).AsTask());
        });

    [Theory]
    [InlineData("join")]
    [InlineData("stop")]
    [InlineData("timeout")]
    public void A_write_of_a_starting_application_waits_for_the_join(string end) =>
        VirtualCluster.Run(1, Needs(3), async cluster =>
        {
            using var log = new FakeLoggerProvider();
            var lifetime = new HostLifetime(NullLogger<HostLifetime>.Instance);
            VirtualNode node = await cluster.AddAsync(Needs(3) + (pinyon =>
                pinyon.Services.AddSingleton<ILoggerProvider>(log).AddSingleton<IHostApplicationLifetime>(lifetime)));

            Task write = node.GetGroup().SetAsync("k", new CacheValue(new byte[1]), Token).AsTask();
            await cluster.AdvanceAsync(TimeSpan.FromMinutes(1));

            write.IsCompleted.ShouldBeFalse();
            log.Collector.Lines.ShouldContain(
                line => line.Contains("writes to the cache while it starts", StringComparison.Ordinal));
            if (end is "join") await cluster.AddAsync();
            if (end is "stop") lifetime.StopApplication();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(end is "timeout" ? 240 : 5));
            write.IsCompleted.ShouldBeTrue();
            await (end is "join" ? write : ShouldBeRefusedAsync(write));
        });

    [Fact]
    public void The_HybridCache_writes_of_a_starting_application_wait_once_and_are_replayed_as_removals() =>
        VirtualCluster.Run(1, Needs(1), async cluster =>
        {
            PinyonHybridCache running = cluster.Nodes[0].Get<PinyonHybridCache>();
            string[] keys = ["set", "removed", "expired", "tagged", "local"];
            foreach (string key in keys) await running.SetAsync(key, "old", tags: [key], cancellationToken: Token);
            VirtualNode node = await cluster.AddAsync(Needs(3) + IsStarting(new FakeLoggerProvider()));
            PinyonHybridCache starting = node.Get<PinyonHybridCache>();
            DateTimeOffset began = cluster.Time.GetUtcNow();

            await starting.SetAsync("set", "new", cancellationToken: Token);
            await starting.RemoveAsync("removed", Token);
            await starting.ExpireAsync("expired", Token);
            await starting.RemoveByTagAsync("tagged", Token);
            await starting.SetAsync("local", "new", new PinyonEntryOptions { IsLocalOnly = true }, null, Token);

            (cluster.Time.GetUtcNow() - began).TotalSeconds.ShouldBe(3, tolerance: 0.1);
            GetStatus(node).ShouldBe("waiting");
            Task adding = cluster.AddAsync();
            while (GetStatus(node) is not "ready") await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(10));
            foreach (string key in keys)
            {
                (await running.TryGetAsync<string>(key, cancellationToken: Token)).Found.ShouldBe(key is "local", key);
            }

            await adding;
        });

    [Fact]
    public void An_application_that_ends_with_pending_removals_logs_an_error() =>
        VirtualCluster.Run(1, Needs(1), async cluster =>
        {
            using var log = new FakeLoggerProvider();
            VirtualNode node = await cluster.AddAsync(Needs(3) + IsStarting(log));
            await node.Get<HybridCache>().SetAsync("k", "seed", cancellationToken: Token);

            await node.Node.DisposeAsync();

            log.Collector.Lines.ShouldContain(
                line => line.StartsWith("Error: This instance stops without", StringComparison.Ordinal));
        });

    [Fact]
    public void A_node_below_MinMembers_warns_only_after_a_grace_period() =>
        VirtualCluster.Run(1, Needs(3), async cluster =>
        {
            using var log = new FakeLoggerProvider();
            Task added = cluster.AddAsync(Needs(3) + (pinyon => pinyon.Services.AddSingleton<ILoggerProvider>(log)));

            await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
            log.Collector.Lines.ShouldNotContain(line => line.Contains("is not ready", StringComparison.Ordinal));
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
            log.Collector.Lines.ShouldContain(line => line.Contains("is not ready", StringComparison.Ordinal));
            await added;
        });

    [Fact]
    public void Factory_results_are_not_cached_until_the_node_has_joined() =>
        VirtualCluster.Run(1, Needs(2), async cluster =>
        {
            int calls = 0;
            (await GetAsync()).ShouldBe(1);
            (await GetAsync()).ShouldBe(2);

            await cluster.AddAsync();

            (await GetAsync()).ShouldBe(3);
            (await GetAsync()).ShouldBe(3);

            ValueTask<int> GetAsync() => cluster.Nodes[0].Get<HybridCache>()
                .GetOrCreateAsync("k", _ => ValueTask.FromResult(++calls), cancellationToken: Token);
        });

    [Fact]
    public void A_ready_node_stays_ready_when_it_loses_members() => VirtualCluster.Run(2, Needs(2), async cluster =>
    {
        cluster.Kill(cluster.Nodes[1]);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));

        GetStatus(cluster.Nodes[0]).ShouldBe("ready");
        await IncrementAllAsync(cluster.Nodes[0], expected: 1);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Members_serve_all_keys_while_another_node_waits_for_MinMembers(bool isClient) =>
        VirtualCluster.Run(1, Needs(1), async cluster =>
        {
            await cluster.AddAsync(Needs(5));

            VirtualNode caller = await (isClient ? cluster.AddClientAsync() : cluster.AddAsync());

            await IncrementAllAsync(caller, expected: 1);
        });

    [Theory]
    [InlineData(7_000)]
    [InlineData(7_400)]
    [InlineData(7_800)]
    public void Counters_keep_their_values_when_the_network_of_a_new_node_comes_up_late(int delayMilliseconds) =>
        VirtualCluster.Run(2, Needs(2), async cluster =>
        {
            long count = 0;
            await IncrementAllAsync(cluster.Nodes[0], ++count);
            Task adding = cluster.AddAsync();
            VirtualNode late = cluster.Nodes[2];
            cluster.Partition(late);
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(delayMilliseconds));

            Task healing = cluster.HealAsync();
            while (!healing.IsCompleted)
            {
                if (GetStatus(late) is not "waiting") await IncrementAllAsync(late, ++count);
                await IncrementAllAsync(cluster.Nodes[0], ++count);
                await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(50));
            }

            await Task.WhenAll(adding, healing);
            GetStatus(late).ShouldBe("ready");
        });

    private static Action<PinyonBuilder> Needs(int members) => pinyon =>
        pinyon.AddGroup("default").AddHybridCache().Configure(options => options.MinMembers = members);

    private static Action<PinyonBuilder> IsStarting(FakeLoggerProvider log) => pinyon => pinyon.Services
        .AddSingleton<ILoggerProvider>(log)
        .AddSingleton<IHostApplicationLifetime>(new HostLifetime(NullLogger<HostLifetime>.Instance));

    private static string GetStatus(VirtualNode node) => new NodeHealthCheck(node.Node, lifetime: null).Status;

    private static async Task ShouldBeRefusedAsync(Task change) =>
        (await Assert.ThrowsAsync<CacheException>(() => change)).Failure.ShouldBe(CacheFailure.NotJoined);

    private static async Task IncrementAllAsync(VirtualNode node, long expected)
    {
        foreach (string key in Keys)
        {
            (await node.GetGroup().IncrementAsync(key, 1, cancellationToken: Token)).ShouldBe(expected);
        }
    }
}
