namespace Pinyon.Cluster.Tests.Compatibility;

/// <summary>
/// Checks that every compatibility API reads what another API wrote through another node, while members join, leave and
/// fail.
/// </summary>
public sealed class ChangingMembersTests : IDisposable
{
    private const int KeysPerStep = 30;

    private readonly HttpClient _client = new();
    private int _written;

    public void Dispose() => _client.Dispose();

    [Fact]
    public async Task Every_API_reads_every_write_while_members_join_and_leave_and_crash()
    {
        await using var cluster = LocalCluster.WithFreePorts(4);
        IReadOnlyList<ServerNode> nodes = cluster.Nodes;
        string[] flags = ["--join", nodes[0].Peer, "--groups", "default;replicas=1", "--memory", "64MB"];
        await Task.WhenAll(nodes.Take(3).Select(node => node.StartAsync(flags)));
        await SettleAsync(3);

        await WorkDuringAsync(nodes[3].StartAsync(flags));
        await WorkDuringAsync(SettleAsync(4));
        Signals.SendKill(nodes[3].Process.Id);
        await nodes[3].Process.ExitAsync(TestContext.Current.CancellationToken);
        await WorkDuringAsync(SettleAsync(3));
        Signals.SendTerminate(nodes[2].Process.Id);
        await WorkDuringAsync(nodes[2].Process.ExitAsync(TestContext.Current.CancellationToken));

        for (int i = 0; i < _written; i += 1 + (_written / 200)) await ReadAsync(nodes[0], i);

        async Task SettleAsync(int members)
        {
            foreach (ServerNode node in nodes.Take(members)) await cluster.SeesAsync(node, members);
            await cluster.SettledAsync(nodes.Take(members));
        }

        async Task WorkDuringAsync(Task change)
        {
            for (int least = _written + KeysPerStep; _written < least || !change.IsCompleted; _written++)
            {
                await WriteAsync(nodes[_written % 2], _written);
                await ReadAsync(nodes[1 - (_written % 2)], _written);
            }

            await change;
        }
    }

    private static string ValueOf(int i) => $$"""{"key":"k{{i}}"}""";

    private async Task WriteAsync(ServerNode node, int i)
    {
        (string path, string body) = (i % 3) switch
        {
            0 => ("/sdcs/", $$"""{"k{{i}}": {{ValueOf(i)}}}"""),
            1 => ("/documents", ValueOf(i)),
            _ => ("/api/set", $"key=k{i}&value={ValueOf(i)}&expire=60"),
        };
        HttpReply answer = await CompatibilityCluster.RequestAsync(_client, node, $"POST {path}", body);
        answer.Status.ShouldBe(200, $"{answer}\n{node.Process.Output}");

        // A second key is deleted, and must stay deleted.
        await CompatibilityCluster.RequestAsync(_client, node, "POST /api/set", $"key=gone{i}&value=1&expire=60");
        (await CompatibilityCluster.RequestAsync(_client, node, $"DELETE /gone{i}")).Text
            .ShouldBe("1", node.Process.Output);
    }

    private async Task ReadAsync(ServerNode node, int i)
    {
        string[] paths =
            ["/", "/api?key=", "/_geecache/default/", "/cache/default/", "/documents?key=", "/api/get?key="];
        foreach (string path in paths)
        {
            HttpReply answer = await CompatibilityCluster.RequestAsync(_client, node, $"GET {path}k{i}");
            answer.Text.Replace("\\", "").ShouldContain(ValueOf(i), Case.Sensitive, $"{path}\n{node.Process.Output}");
            (await CompatibilityCluster.RequestAsync(_client, node, $"GET {path}gone{i}")).Status.ShouldBe(404, path);
        }
    }
}
