using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Cluster.Tests.Applications;

/// <summary>Tests applications that are clients of real servers.</summary>
[Collection(typeof(RunsAlone))]
public sealed class ClientTests : IAsyncLifetime
{
    private readonly LocalCluster _cluster = LocalCluster.WithFreePorts(2);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        string[] flags =
        [
            "--join", _cluster.Nodes[0].Peer, "--memory", "64MB",
            "--groups", "users;near-cache-min-reads=0,carts,hybrid",
        ];
        foreach (ServerNode node in _cluster.Nodes) await node.StartAsync(flags);
        foreach (ServerNode node in _cluster.Nodes) await _cluster.SeesAsync(node, 2);
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Clients_with_different_groups_own_no_slots_and_read_no_stale_values()
    {
        string ring = await _cluster.RingAsync(_cluster.Nodes[0]);
        using IHost reader = Build("users"), writer = Build("users", "carts");
        await reader.StartAsync(Token);
        await writer.StartAsync(Token);
        (CacheGroup read, CacheGroup written) = (GroupOf(reader, "users"), GroupOf(writer, "users"));

        await written.SetAsync("Tom", new CacheValue("630"u8.ToArray()), Token);
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while (read.Statistics.NearCache.Hits == 0) await read.GetAsync("Tom", limit.Token);
        await written.SetAsync("Tom", new CacheValue("631"u8.ToArray()), Token);
        await GroupOf(writer, "carts").ClearAsync(Token);   // the reader has no such group
        (await CachedAsync(writer, "one"), await CachedAsync(reader, "two")).ShouldBe(("one", "one"));
        await writer.Services.GetRequiredService<HybridCache>().RemoveAsync("pine", Token);
        (await CachedAsync(reader, "three")).ShouldBe("three");
        await writer.StopAsync(Token);

        (await read.GetAsync("Tom", Token))!.Value.Bytes.ToArray().ShouldBe("631"u8.ToArray());
        reader.Services.GetRequiredService<PinyonNode>().Members.Select(each => each.Name).ShouldBe(["node1", "node2"]);
        (await _cluster.RingAsync(_cluster.Nodes[0])).ShouldBe(ring);
    }

    [Fact]
    public async Task Servers_store_a_group_that_only_a_client_declares()
    {
        using IHost host = Build("orders", "pages");
        await host.StartAsync(Token);

        foreach ((string group, int length) in new[] { ("orders", 10), ("pages", 200_000) })
        {
            for (int i = 0; i < 10; i++)
            {
                await GroupOf(host, group).SetAsync($"key-{i}", new CacheValue(new byte[length]), Token);
                (await GroupOf(host, group).GetAsync($"key-{i}", Token))!.Value.Bytes.Length.ShouldBe(length);
            }

            (await GroupOf(host, group).CountAsync(Token)).ShouldBe(10);
        }
    }

    private static ValueTask<string> CachedAsync(IHost host, string made) => host.Services
        .GetRequiredService<HybridCache>()
        .GetOrCreateAsync("pine", _ => ValueTask.FromResult(made), cancellationToken: Token);

    private static CacheGroup GroupOf(IHost host, string name) =>
        host.Services.GetRequiredKeyedService<CacheGroup>(name);

    private IHost Build(params string[] groups)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        PinyonBuilder pinyon = builder.AddPinyon(options => options.RequestTimeout = TimeSpan.FromMinutes(1))
            .Configure(options => options.Servers = _cluster.Nodes[0].Peer)
            .AddHybridCache();
        foreach (string group in groups) pinyon.AddGroup(group);
        return builder.Build();
    }
}
