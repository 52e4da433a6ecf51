using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>Tests what real servers log and report when their configuration files change.</summary>
[Trait("Tier", "integration")]
public sealed class ReloadReportTests : IDisposable
{
    /// <summary>Longer than two of the intervals in which a server polls its files and compares its groups.</summary>
    private static readonly TimeSpan SeveralPolls = TimeSpan.FromSeconds(2.5);

    private readonly TestMachine _machine = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _machine.Dispose();

    [Fact]
    public async Task Changing_groups_one_node_at_a_time_logs_no_warning()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        const string Before = """ "Groups": {"web": {"From": "file:.", "TimeToLive": "1h"}}""";
        const string After = """ "Groups": {"web": {"From": "file:..", "TimeToLive": "2h"}, "b": {"From": "file:."}}""";
        await Task.WhenAll(cluster.Nodes.Select(node =>
            node.StartAsync(cluster.Nodes, "--memory", "64MB", "--config", Write(node, Before))));

        foreach (ServerNode node in cluster.Nodes)
        {
            Write(node, After);
            await node.Process.LineAsync("updated group web", Cancellation);
            using var client = new RestClient(node.Http);
            for (int i = 0; i < 10; i++) await client.SendAsync($"GET /v1/groups/b/keys/{i}");
            await Task.Delay(SeveralPolls, TimeProvider.System, Cancellation);
        }

        cluster.ShouldHaveNoWarnings();
    }

    [Fact]
    public async Task A_change_that_needs_a_restart_is_reported_until_it_is_undone()
    {
        await using var node = ServerNode.WithFreePorts("a");
        await node.StartAsync("--memory", "64MB", "--config", Write(node, ""));
        using var client = new RestClient(node.Http);

        Write(node, """ "DrainTimeout": "9s" """);
        await node.Process.LineAsync("need a restart", Cancellation);

        // These are the sources of 'pinyon doctor' and of the dashboard's findings.
        foreach (string report in (string[])["GET /v1/members?diagnose=true", "GET /v1/analysis"])
        {
            (await client.SendAsync(report)).Text.ShouldMatch("needs_restart.*--drain-timeout");
        }

        Write(node, "");
        await Wait.UntilAsync(async () => !(await client.SendAsync("GET /v1/members")).Text.Contains("needs_restart"));
    }

    [Fact]
    public async Task A_deleted_file_that_returns_empty_is_no_longer_reported_as_missing()
    {
        await using var node = ServerNode.WithFreePorts("a");
        string file = Write(node, "");
        await node.StartAsync("--memory", "64MB", "--config", file);
        Write(node, """ "Groups": {"first": {}}""");
        await node.Process.LineAsync("added group first", Cancellation);
        File.Delete(file);
        await node.Process.LineAsync("does not exist", Cancellation);

        await File.WriteAllTextAsync(file, "", Cancellation);

        (await node.Process.LineAsync("not valid JSON", Cancellation)).ShouldContain(Path.GetFileName(file));
    }

    [Fact]
    public async Task An_invalid_file_is_parsed_again_only_when_something_that_it_names_changes()
    {
        await using var node = ServerNode.WithFreePorts("a");
        string file = Write(node, "");
        node.Program = ["env", "--chdir", _machine.Directory, .. ServerNode.Command];
        await node.StartAsync("--memory", "64MB", "--config", file);

        // A server also parses its files once after its start, which must have happened before the mistake.
        Write(node, """ "Groups": {"first": {}}""");
        await node.Process.LineAsync("added group first", Cancellation);
        Write(node, """ "Groups": {"first": {}, "files": {"From": "file:later"}}""");
        await node.Process.LineAsync("cannot be used", Cancellation);

        // The server does not watch a file that was missing at its start, so only another parse would find this one.
        _machine.WithFile("appsettings.json", "{");
        await Task.Delay(SeveralPolls, TimeProvider.System, Cancellation);
        node.Process.Output.ShouldNotContain("appsettings.json");

        File.Delete(Path.Combine(_machine.Directory, "appsettings.json"));
        Directory.CreateDirectory(Path.Combine(_machine.Directory, "later"));
        await node.Process.LineAsync("added group files", Cancellation);
    }

    private string Write(ServerNode node, string settings) =>
        Path.Combine(_machine.WithFile($"{node.Name}.json", $"{{{settings}}}").Directory, $"{node.Name}.json");
}
