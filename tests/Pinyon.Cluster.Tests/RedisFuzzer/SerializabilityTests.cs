using Pinyon.Resp.Tests.Harness;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Runs the <see cref="SerializabilityChecker"/> against real servers.</summary>
[Collection(typeof(RunsAlone))]
public sealed class SerializabilityTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_serializability_checker_passes_against_real_Redis()
    {
        int port = Ports.Next();
        await using var redis = RunningProcess.Start(
            Tier.RequireProgram("redis-server"), "--port", $"{port}", "--bind", "127.0.0.1", "--save", "");
        await redis.LineAsync("Ready to accept connections", Cancellation);

        await CheckAsync([port], () => Task.CompletedTask);
    }

    [Theory]
    [InlineData("sharded")]
    [InlineData("single-owner")]
    [Trait("Program", "native")]
    public Task Transactions_on_three_nodes_are_serializable(string placement) =>
        CheckClusterAsync(placement, nodes: 3, replicas: 0, restarts: 0);

    [Theory]
    [InlineData("sharded", 0)]
    [InlineData("sharded", 1)]
    [InlineData("single-owner", 0)]
    [InlineData("single-owner", 1)]
    [Trait("Tier", "full")]
    [Trait("Program", "native")]
    public Task Transactions_stay_serializable_during_a_rolling_restart(string placement, int replicas) =>
        CheckClusterAsync(placement, nodes: 3, replicas, restarts: 3);

    private static async Task CheckClusterAsync(string placement, int nodes, int replicas, int restarts)
    {
        await using var cluster = LocalCluster.WithFreePorts(nodes);
        int[] ports = [.. cluster.Nodes.Select(_ => Ports.Next())];
        await Task.WhenAll(Enumerable.Range(0, nodes).Select(StartAsync));

        await CheckAsync(ports, async () =>
        {
            for (int index = 0; index < restarts; index++)
            {
                RunningProcess process = cluster.Nodes[index].Process;
                Signals.SendTerminate(process.Id);
                await process.ExitAsync(Cancellation);
                await StartAsync(index);
            }
        });

        async Task StartAsync(int index)
        {
            ServerNode node = cluster.Nodes[index];
            string seeds = string.Join(',', cluster.Nodes.Select(each => each.Peer));
            await node.StartAsync(
                "--join", seeds, "--resp", $"{ports[index]}", "--memory", "64MB",
                "--placement", placement, "--groups", $"default;replicas={replicas}");
            await node.Process.LineAsync("Redis clients at", Cancellation);
            await cluster.SeesAsync(node, nodes);
        }
    }

    private static async Task CheckAsync(int[] ports, Func<Task> meanwhile)
    {
        ReconnectingClient[] clients = [.. Enumerable.Range(0, 6).Select(node => new ReconnectingClient(ports, node))];
        try
        {
            var checker = new SerializabilityChecker(seed: 1);
            await checker.RunAsync(Array.ConvertAll(clients, ToSender), steps: 300, meanwhile);
            TestContext.Current.TestOutputHelper?.WriteLine($"Checked {checker.TransferCount} transfers.");
        }
        finally
        {
            Array.ForEach(clients, client => client.Dispose());
        }

        static SendCommands ToSender(ReconnectingClient client) => client.SendAsync;
    }
}
