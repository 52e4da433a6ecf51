using System.Globalization;
using Pinyon.Configuration;
using Pinyon.Server;
using StackExchange.Redis;

namespace Pinyon.Stress.Tests;

/// <summary>Tests that a server process stays within its memory, or else exits with a message.</summary>
public sealed class ServerMemoryTests(ITestOutputHelper output)
{
    public const string StayFullCommand = "stay-full";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public Task Servers_of_128_MB_survive_pipelines_at_their_connection_limit() =>
        RunPipelinesAsync(megabytes: 128, largeFraction: 0.01, TimeSpan.FromSeconds(15));

    [Theory]
    [Trait("Tier", "release")]
    [InlineData(128, 0)]
    [InlineData(128, 0.01)]
    [InlineData(256, 0)]
    [InlineData(256, 0.01)]
    [InlineData(512, 0)]
    [InlineData(512, 0.01)]
    public Task Servers_survive_a_minute_of_pipelines_at_their_connection_limit(int megabytes, double largeFraction) =>
        RunPipelinesAsync(megabytes, largeFraction, TimeSpan.FromMinutes(1));

    [Fact]
    public async Task A_server_whose_heap_stays_full_exits_with_a_message()
    {
        await using RunningProcess process = Program.Start("DOTNET_GCHeapHardLimit=0x4000000", StayFullCommand);

        (await process.ExitAsync(Token)).ShouldBe(ExitCodes.HeapFull, process.Output);
        process.Output.ShouldContain("--max-connections");
    }

    /// <summary>Fills the heap of a process that has a server's watchdog, and never returns.</summary>
    internal static int RunWithHeapThatStaysFull()
    {
        HeapWatchdog.Start(MemoryPlan.ForServer(128 << 20, 16 << 20));
        List<byte[]> ballast = new(capacity: 10_000);
        using var never = new ManualResetEvent(initialState: false);
        while (true)
        {
            try
            {
                ballast.Add(new byte[16 << 10]);
            }
            catch (OutOfMemoryException)
            {
                never.WaitOne(TimeSpan.FromMilliseconds(100));
            }
        }
    }

    private static async Task<int> GetConnectionLimitAsync(int port)
    {
        await using var redis = await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{port},allowAdmin=true");
        KeyValuePair<string, string>[] settings = await redis.GetServers()[0].ConfigGetAsync("maxclients");
        return int.Parse(settings.Single().Value, CultureInfo.InvariantCulture);
    }

    private async Task RunPipelinesAsync(int megabytes, double largeFraction, TimeSpan duration)
    {
        var cluster = LocalCluster.WithFreePorts(3);
        int[] ports = [.. cluster.Nodes.Select(_ => Ports.Next())];
        PipeliningClient[] clients = [];
        try
        {
            foreach (ServerNode node in cluster.Nodes) node.ControlGroup = new MemoryControlGroup(megabytes);
            await Task.WhenAll(cluster.Nodes.Select((node, i) =>
                node.StartAsync(cluster.Nodes, "--groups", "default;replicas=1", "--resp", $"{ports[i]}")));
            await cluster.ReplicatedAsync();
            int count = ports.Length * await GetConnectionLimitAsync(ports[0]);
            clients = [.. Enumerable.Range(0, count).Select(number => new PipeliningClient(number, largeFraction))];

            using var stop = new CancellationTokenSource(duration, TimeProvider.System);
            await Task.WhenAll(clients.Select((client, i) => client.RunAsync(ports[i % ports.Length], stop.Token)));

            Check(cluster, clients);
        }
        finally
        {
            foreach (PipeliningClient client in clients) client.Dispose();
            await cluster.DisposeAsync();
            foreach (ServerNode node in cluster.Nodes) node.ControlGroup?.Dispose();
        }
    }

    // So many clients overload a small machine, so a command may time out or fail as busy.
    private void Check(LocalCluster cluster, PipeliningClient[] clients)
    {
        string[] errors = [.. clients.SelectMany(client => client.Errors)];
        long hits = clients.Sum(client => client.Hits);
        output.WriteLine($"{clients.Length} connections, {hits} hits, {errors.Length} errors");
        foreach ((string error, int count) in errors.CountBy(text => text)) output.WriteLine($"{count} times: {error}");
        foreach (ServerNode node in cluster.Nodes)
        {
            output.WriteLine($"{node.Name}: {node.ControlGroup!.PeakMegabytes} MB charged\n{node.Process.Output}");
        }

        cluster.Nodes.ShouldAllBe(node => !node.Process.HasExited);
        IEnumerable<string> messages = errors.Concat(cluster.Nodes.Select(node => node.Process.Output));
        string[] signs = ["OutOfMemory", "Insufficient memory", "out of memory", "heap is full", "internal error"];
        signs.Where(sign => messages.Any(text => text.Contains(sign, StringComparison.Ordinal))).ShouldBeEmpty();
        clients.Sum(client => client.StaleReads).ShouldBe(0);
        hits.ShouldBeGreaterThan(errors.Length);
    }
}
