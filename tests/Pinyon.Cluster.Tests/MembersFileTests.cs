using Pinyon.TestKit.Histories;

namespace Pinyon.Cluster.Tests;

/// <summary>Members that come and go with real processes, by a file that all nodes read.</summary>
public sealed class MembersFileTests(ITestOutputHelper output) : IDisposable
{
    private const int Clients = 4;

    /// <summary>The maximum latency: the request timeout plus a margin for slow machines.</summary>
    private static readonly TimeSpan MaxLatency = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The duration of a read lease. Near-cache entries from before a membership change may be served this long after
    /// it.
    /// </summary>
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(1);

    private readonly HistoryRecorder _history = new(TimeProvider.System);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-members-");

    private string List => Path.Combine(_directory.FullName, "members");

    [Fact]
    [Trait("Tier", "full")]
    public async Task Removing_and_restoring_a_member_under_load_causes_no_stale_read_or_hang()
    {
        await using LocalCluster cluster = await LocalCluster.StartWithFileAsync(List);
        using var end = new CancellationTokenSource();
        Task[] clients =
            [.. Enumerable.Range(1, Clients).Select(i => Task.Run(() => LoadAsync(i, cluster, end.Token)))];

        await ChangeAsync(cluster, members: 2);
        await ChangeAsync(cluster, members: 3);
        await end.CancelAsync();
        await Task.WhenAll(clients);

        Operation[] operations = [.. _history.Operations];
        output.WriteLine($"{operations.Length} operations until {operations.Max(operation => operation.End.Time)}");
        _history.Check(Consistency.Register);
        operations.Where(operation => operation.Kind is not OperationKind.Change)
            .ShouldAllBe(operation => operation.End.Time - operation.Start.Time < MaxLatency);
        await cluster.ShouldAnswerAsync();
        foreach (ServerNode node in cluster.Nodes)
        {
            Signals.SendTerminate(node.Process.Id);
            (await node.Process.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, node.Process.Output);
        }
    }

    [Fact]
    public async Task An_invalid_members_file_is_logged_and_changes_nothing()
    {
        await using LocalCluster cluster = await LocalCluster.StartWithFileAsync(List);

        await ReplaceAsync("node1");

        foreach (ServerNode node in cluster.Nodes)
        {
            string line = await node.Process.LineAsync("list is unchanged", TestContext.Current.CancellationToken);
            line.ShouldContain("not 'node1'");
            await cluster.SeesAsync(node, members: 3);
        }

        await cluster.ShouldAnswerAsync();
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private async Task LoadAsync(int number, LocalCluster cluster, CancellationToken end)
    {
        var client = new HotKeysClient(number, cluster, cluster.Nodes, _history);
        while (!end.IsCancellationRequested) await client.RunAsync(operations: 10, _ => { });
    }

    /// <summary>
    /// Replaces the file atomically. A file that is overwritten is empty for a moment, and nodes could read it then.
    /// </summary>
    private async Task ReplaceAsync(string text)
    {
        string next = $"{List}.next";
        await File.WriteAllTextAsync(next, $"{text}\n", TestContext.Current.CancellationToken);
        File.Move(next, List, overwrite: true);
    }

    private async Task ChangeAsync(LocalCluster cluster, int members)
    {
        Moment start = _history.Now();
        await ReplaceAsync(string.Join('\n', cluster.Nodes.Take(members).Select(node => node.Entry)));
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, members)));
        await Task.Delay(Lease, TimeProvider.System, TestContext.Current.CancellationToken);
        HotKeysClient.RecordChange(_history, $"{members} members", start);
    }
}
