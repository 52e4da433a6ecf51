using Pinyon.Cluster.Tests.RedisFuzzer;
using Pinyon.Resp.Tests.Harness;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests the replica count of servers whose entries may not be evicted.</summary>
public sealed class ProtectedGroupTests : IAsyncDisposable
{
    private const int KeyCount = 11_000;

    private static readonly string Value = new('v', 4_000);

    private readonly LocalCluster _cluster = LocalCluster.WithFreePorts(3);
    private readonly int _firstRespPort = Ports.Next(3);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_member_without_a_replica_count_does_not_start_and_explains_both_choices()
    {
        await using RunningProcess node = ServerNode.Run(
            "--http", $"{Ports.Next()}", "--peer-listen", _cluster.Nodes[0].Peer, "--join", _cluster.Nodes[1].Peer,
            "--eviction-scope", "volatile");

        (await node.ExitAsync(Cancellation)).ShouldBe(2, node.Output);
        node.Output.ShouldContain("--replicas to 1");
        node.Output.ShouldContain("to 0");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Adding_a_replica_that_does_not_fit_loses_no_key_and_is_reported()
    {
        await Task.WhenAll(Enumerable.Range(0, 3).Select(node => StartAsync(node, replicas: 0)));
        await _cluster.SettledAsync();
        await ShouldReplyAsync(key => $"SET key{key} {Value}", "+OK\r\n");

        foreach ((int index, ServerNode node) in _cluster.Nodes.Index())
        {
            Signals.SendTerminate(node.Process.Id);
            await node.Process.ExitAsync(Cancellation);
            await StartAsync(index, replicas: 1);
            await _cluster.SettledAsync();
        }

        await ShouldReplyAsync(key => $"STRLEN key{key}", $":{Value.Length}\r\n");
        await LocalCluster.UntilAsync(_cluster.Nodes[0], "report its missing replicas", async () =>
        {
            using HttpResponseMessage health = await _cluster.GetAsync(_cluster.Nodes[0], "healthz");
            return (await health.Content.ReadAsStringAsync(Cancellation)).Contains("do not fit");
        });
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    private async Task StartAsync(int index, int replicas)
    {
        ServerNode node = _cluster.Nodes[index];
        await node.StartAsync(
            _cluster.Nodes, "--resp", $"{_firstRespPort + index}", "--memory", "32MB", "--min-members", "2",
            "--eviction-scope", "volatile", "--replicas", $"{replicas}");
        await node.Process.LineAsync("Redis clients at", Cancellation);
    }

    private async Task ShouldReplyAsync(Func<int, string> createCommand, string expected)
    {
        using var connection = new FuzzConnection(_firstRespPort);
        List<RespReply> replies = [];
        foreach (int[] keys in Enumerable.Range(0, KeyCount).Chunk(100))
        {
            replies.AddRange(await connection.SendAsync(
                [.. keys.Select(key => new FuzzCommand(createCommand(key).Split(' ')))], Cancellation));
        }

        replies.Select(reply => reply.Raw).Where(reply => reply != expected).CountBy(reply => reply).ShouldBeEmpty();
    }
}
