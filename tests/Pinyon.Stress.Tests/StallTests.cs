using System.Diagnostics;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Server;
using Pinyon.Server.Configuration;

namespace Pinyon.Stress.Tests;

/// <summary>Tests that a kill never stops a survivor, and that a server which has stopped anyway exits.</summary>
public sealed class StallTests
{
    public const string BlockIoThreadCommand = "block-io-thread";

    /// <summary>Too brief for a failover, and long enough for a lease renewal to become due.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(350);

    private static readonly string[] Flags = ["--groups", "default;near-cache-min-reads=1"];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    // After the pause, the renewal's thread meets the broken connection while the peer thread handles another
    // member's report of the same kill. On one core, either thread can be preempted while it holds a lock.
    [Fact]
    public async Task A_paused_lease_holder_survives_the_kill_of_its_grantor()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(Flags);
        (ServerNode holder, ServerNode grantor) = (cluster.Nodes[0], cluster.Nodes[2]);
        await using (var pinning = RunningProcess.Start("taskset", "-a", "-p", "-c", "0", $"{holder.Process.Id}"))
        {
            (await pinning.ExitAsync(Token)).ShouldBe(0, pinning.Output);
        }

        string[] keys = [.. Enumerable.Range(0, 12).Select(i => $"hot-{i}")];
        for (int kill = 1; kill <= Tier.Size(usual: 3, full: 20, release: 200); kill++)
        {
            await cluster.ReplicatedAsync();
            await SetAllAsync($"before kill {kill}");
            await HoldCopiesAsync(cluster, holder, keys);

            Signals.Freeze(holder.Process.Id);
            Signals.SendKill(grantor.Process.Id);
            Task<HttpResponseMessage[]> others = ReadAllAsync(cluster, cluster.Nodes[1], keys);
            Delays.Block(Pause);
            Signals.Thaw(holder.Process.Id);

            await SetAllAsync($"after kill {kill}");
            (await others).ShouldAllBe(reply => reply.IsSuccessStatusCode);
            await grantor.DisposeAsync();
            await grantor.StartAsync(cluster.Nodes, Flags);
        }

        Task SetAllAsync(string when) => Task.WhenAll(keys.Select(async key =>
            (await cluster.PostAsync(holder, $"{{\"{key}\": 1}}")).StatusCode.ShouldBe(HttpStatusCode.OK, when)));
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_server_whose_io_thread_stays_blocked_exits_with_a_message()
    {
        await using RunningProcess process = Program.Start("DOTNET_NOLOGO=1", BlockIoThreadCommand);

        (await process.ExitAsync(Token)).ShouldBe(ExitCodes.Stalled, process.Output);
        process.Output.ShouldContain("'pinyon peer io'");
    }

    /// <summary>Starts a server and blocks one of its I/O threads. Never returns.</summary>
    internal static async Task<int> RunWithBlockedIoThreadAsync()
    {
        string peer = $"127.0.0.1:{Ports.Next()}";
        string[] flags = ["--http", $"{Ports.Next()}", "--peer-listen", peer, "--join", peer];
        await using WebApplication server =
            ServerHost.Build(ServerOptionsReader.Read(ConfigurationInput.FromProcess(flags)).Options!);
        StallHandler.Register(server.Services.GetRequiredService<PinyonNode>());
        await server.StartAsync(CancellationToken.None);
        IoThreadGroup.Peers.Next().Post(_ => Delays.Block(Timeout.InfiniteTimeSpan), state: null);
        Delays.Block(Timeout.InfiniteTimeSpan);
        throw new UnreachableException();
    }

    private static Task<HttpResponseMessage[]> ReadAllAsync(LocalCluster cluster, ServerNode node, string[] keys) =>
        Task.WhenAll(keys.Select(key => cluster.GetAsync(node, key)));

    // Reads until the holder serves the keys from its near cache, so that it renews the other nodes' read leases.
    private static async Task HoldCopiesAsync(LocalCluster cluster, ServerNode holder, string[] keys)
    {
        using var client = new RestClient(holder.Http);
        long hitsBefore = await CountHitsAsync();
        await LocalCluster.UntilAsync(holder, "hold a copy", async () =>
        {
            for (int i = 0; i < 20; i++) await ReadAllAsync(cluster, holder, keys);
            return await CountHitsAsync() > hitsBefore;
        });

        async Task<long> CountHitsAsync() => (await client.SendAsync("GET /statz")).Json
            .GetProperty("groups").GetProperty("default").GetProperty("nearCache").GetProperty("hits").GetInt64();
    }
}
