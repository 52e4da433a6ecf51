using System.Net;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests slot migrations during which a node is killed or the migration times out.</summary>
[Collection(typeof(RunsAlone))]
public sealed class InterruptedMigrationTests(ITestOutputHelper output)
{
    private const int Entries = 40_000;

    private const int EntriesPerRequest = 1_000;

    /// <summary>Makes a migration last at least 30 seconds, so that it cannot complete before the kill.</summary>
    private static readonly string[] Slowly = ["--migration-rate", "16KB"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Tier", "full")]
    public async Task Killing_a_leaving_node_loses_no_replicated_entry()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        string[] replicas = ["--groups", "default;replicas=1"];
        ServerNode source = cluster.Nodes[2];
        await StartAsync(cluster, [cluster.Nodes[0], cluster.Nodes[1]], replicas);
        await StartAsync(cluster, [source], [.. replicas, .. Slowly]);
        await FillAsync(cluster);

        Signals.SendTerminate(source.Process.Id);
        await source.Process.LineAsync("Migrating", Cancellation);
        Signals.SendKill(source.Process.Id);
        await source.Process.ExitAsync(Cancellation);

        source.Process.Output.ShouldNotContain("Finished migrating to", customMessage: "it was killed too late");
        await ShouldHaveAllAsync(cluster, cluster.Nodes.Take(2), "at once");
        await Task.WhenAll(cluster.Nodes.Take(2).Select(node => cluster.SeesAsync(node, 2)));
        await ShouldHaveAllAsync(cluster, cluster.Nodes.Take(2), "when all agree that it is dead");
    }

    [Fact]
    public async Task Killing_a_joining_node_loses_no_entry()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        ServerNode[] sources = [cluster.Nodes[0], cluster.Nodes[1]];
        await StartAsync(cluster, sources, Slowly);
        await FillAsync(cluster);

        ServerNode target = cluster.Nodes[2];
        target.WaitsUntilReady = false;
        await target.StartAsync(FlagsOf(cluster));
        await Task.WhenAll(sources.Select(
            source => source.Process.LineAsync($"Migrating to {target.Name}", Cancellation)));
        Signals.SendKill(target.Process.Id);
        await target.Process.ExitAsync(Cancellation);

        sources.ShouldAllBe(
            source =>
                !source.Process.Output.Contains($"Finished migrating to {target.Name}"), "it was killed too late");
        await ShouldHaveAllAsync(cluster, sources, "at once");
        await Task.WhenAll(sources.Select(node => cluster.SeesAsync(node, 2)));
        await ShouldHaveAllAsync(cluster, sources, "when all agree that it is dead");
    }

    [Fact]
    public async Task A_node_whose_migration_stalls_exits_and_logs_the_timeout()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        await StartAsync(cluster, cluster.Nodes, "--migration-timeout", "200ms", "--drain-timeout", "1s");
        await FillAsync(cluster);

        RunningProcess leaving = cluster.Nodes[1].Process;
        Signals.Freeze(cluster.Nodes[0].Process.Id);
        Signals.SendTerminate(leaving.Id);
        int exit = await leaving.ExitAsync(Cancellation);
        Signals.Thaw(cluster.Nodes[0].Process.Id);

        exit.ShouldBe(0, leaving.Output);
        string said = await leaving.LineAsync("Slot migration timed out", Cancellation);
        said.ShouldContain("--migration-timeout");
        await cluster.SeesAsync(cluster.Nodes[0], 1);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_progressing_migration_outlasts_its_timeout_until_a_second_signal()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        await StartAsync(cluster, cluster.Nodes, ["--migration-timeout", "4s", "--replicas", "0", .. Slowly]);
        await FillAsync(cluster);
        RunningProcess leaving = cluster.Nodes[1].Process;

        Signals.SendTerminate(leaving.Id);
        await leaving.LineAsync("B so far", Cancellation);
        Signals.SendTerminate(leaving.Id);

        (await leaving.ExitAsync(Cancellation)).ShouldBe(0, leaving.Output);
        leaving.Output.ShouldContain("The shutdown was cut short.");
    }

    private static async Task StartAsync(LocalCluster cluster, IReadOnlyList<ServerNode> nodes, params string[] flags)
    {
        await Task.WhenAll(nodes.Select(node => node.StartAsync([.. FlagsOf(cluster), .. flags])));
        ServerNode[] started = [.. cluster.Nodes.Where(node => node.IsStarted)];
        await Task.WhenAll(started.Select(node => cluster.SeesAsync(node, started.Length)));
        await cluster.SettledAsync(started);
    }

    private static string[] FlagsOf(LocalCluster cluster) =>
        ["--join", string.Join(',', cluster.Nodes.Select(node => node.Peer)), "--memory", "128MB"];

    private static async Task FillAsync(LocalCluster cluster)
    {
        for (int i = 0; i < Entries; i += EntriesPerRequest)
        {
            string members = string.Join(
                ',', Enumerable.Range(i, EntriesPerRequest).Select(number => $"\"entry-{number}\":\"{number:d50}\""));
            (await cluster.PostAsync(cluster.Nodes[0], $"{{{members}}}")).StatusCode.ShouldBe(HttpStatusCode.OK);
        }
    }

    /// <summary>Checks that every fiftieth entry exists.</summary>
    private async Task ShouldHaveAllAsync(LocalCluster cluster, IEnumerable<ServerNode> nodes, string when)
    {
        ServerNode[] asked = [.. nodes];
        List<string> missing = [];
        foreach (int[] part in Enumerable.Range(0, Entries / 50).Select(i => i * 50).Chunk(50))
        {
            HttpResponseMessage[] answers = await Task.WhenAll(
                part.Select(number => cluster.GetAsync(asked[number / 50 % asked.Length], $"entry-{number}")));
            missing.AddRange(part.Where((_, i) => answers[i].StatusCode is not HttpStatusCode.OK)
                .Select(number => $"entry-{number}"));
        }

        output.WriteLine($"{missing.Count} of {Entries / 50} are missing {when}");
        missing.ShouldBeEmpty();
    }
}
