using System.Runtime.InteropServices;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>
/// Runs the <see cref="DifferentialFuzzer"/> against server processes and Redis 7.0. The scenarios with scripts also
/// accept Redis 8. <c>PINYON_SEED=n</c> runs one scenario, and <c>PINYON_SEEDS=n</c> that many.
/// </summary>
[Trait("Seeds", "many")]
public sealed class RedisFuzzerTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public Task Replies_to_random_commands_match_Redis_on_one_node() =>
        RunAsync("sharded", nodes: 1, replicas: 0, scenarios: Tier.Size(usual: 300, full: 600, release: 2000));

    [Theory]
    [InlineData("sharded")]
    [InlineData("single-owner")]
    public Task Replies_to_random_commands_match_Redis_on_three_nodes(string placement) =>
        RunAsync(placement, nodes: 3, replicas: 0, scenarios: Tier.Size(usual: 80, full: 160, release: 500));

    [Theory]
    [InlineData("sharded")]
    [InlineData("single-owner")]
    [Trait("Tier", "full")]
    public Task Replies_to_random_commands_match_Redis_with_replicas(string placement) =>
        RunAsync(placement, nodes: 3, replicas: 1, scenarios: Tier.Size(usual: 100, full: 100, release: 300));

    [Theory]
    [InlineData("sharded")]
    [InlineData("single-owner")]
    public Task Replies_to_random_scripts_match_Redis_on_three_nodes(string placement) =>
        RunAsync(placement, nodes: 3, replicas: 0, Tier.Size(usual: 60, full: 120, release: 500), hasScripts: true);

    private static async Task RunAsync(
        string placement, int nodes, int replicas, int scenarios, bool hasScripts = false)
    {
        Assert.SkipUnless(RuntimeInformation.OSArchitecture is Architecture.X64, "INCRBYFLOAT imitates Redis on x86");
        int redisPort = Ports.Next();
        await using var redis = RunningProcess.Start(
            Tier.RequireProgram("redis-server"), "--port", $"{redisPort}", "--bind", "127.0.0.1", "--save", "");
        await redis.LineAsync("Ready to accept connections", Cancellation);
        bool isRedis70 = redis.Output.Contains("version=7.0.", StringComparison.Ordinal);
        Tier.Require(isRedis70 || hasScripts, "Redis 7.0 is not installed");

        await using var cluster = LocalCluster.WithFreePorts(nodes);
        int[] ports = [.. cluster.Nodes.Select(_ => Ports.Next())];
        await Task.WhenAll(cluster.Nodes.Select((node, index) => node.StartAsync(
            cluster.Nodes, "--resp", $"{ports[index]}", "--placement", placement,
            "--groups", $"default;replicas={replicas}")));
        var options = new ScenarioOptions(hasScripts, HasSingleOwner: placement is "single-owner", isRedis70);
        using var fuzzer = new DifferentialFuzzer(redisPort, ports, options);

        string[] reports = await fuzzer.RunAsync(GetSeeds(scenarios), Cancellation);

        TestContext.Current.TestOutputHelper?.WriteLine($"Compared the replies to {fuzzer.CommandCount} commands.");
        if (reports.Length > 0) Assert.Fail(string.Join("\n\n", reports));
    }

    private static IEnumerable<int> GetSeeds(int count) =>
        ReadNumber("PINYON_SEED") is { } seed ? [seed] : Enumerable.Range(1, ReadNumber("PINYON_SEEDS") ?? count);

    private static int? ReadNumber(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text ? int.Parse(text) : null;
}
