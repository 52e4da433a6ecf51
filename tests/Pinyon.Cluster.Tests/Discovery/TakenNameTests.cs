using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Discovery;

/// <summary>Tests a running node that meets a cluster in which another process has its name.</summary>
[Trait("Tier", "full")]
public sealed class TakenNameTests : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-etcd-");
    private readonly ServerNode _seed = ServerNode.WithFreePorts("seed");
    private readonly ServerNode _refused = ServerNode.WithFreePorts("twin");
    private readonly ServerNode _namesake = ServerNode.WithFreePorts("twin");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("--join")]
    [InlineData("--etcd")]
    public async Task A_node_that_was_replaced_while_frozen_serves_nothing_until_its_name_is_free(string discovery)
    {
        string url = $"http://127.0.0.1:{Ports.Next()}";
        await using RunningProcess? etcd = discovery is "--etcd" ? StartEtcd(url) : null;
        string[] flags = [discovery, etcd is null ? _seed.Peer : url, "--memory", "64MB"];
        await _seed.StartAsync(flags);
        await _refused.StartAsync(flags);
        (await Keys.WriteAsync(_refused, "old")).ShouldBe([Keys.Written]);
        Signals.Freeze(_refused.Process.Id);
        await _namesake.StartAsync(flags);
        await Wait.UntilAsync(async () => !(await Keys.DeleteAsync(_namesake)).Contains(Keys.Refused));
        (await Keys.WriteAsync(_namesake, "kept", prefix: "other")).ShouldBe([Keys.Written]);

        Signals.Thaw(_refused.Process.Id);
        await ShouldStopServingAsync();

        await FreeNameAsync();
        (await Keys.ReadAsync(_refused)).ShouldBe([Keys.Missing], _refused.Process.Output);
        (await Keys.ReadAsync(_seed)).ShouldBe([Keys.Missing]);
        (await Keys.ReadAsync(_refused, prefix: "other")).ShouldBe(["kept"], _refused.Process.Output);
        (await Keys.WriteAsync(_refused, "new")).ShouldBe([Keys.Written]);
        (await Keys.ReadAsync(_seed)).ShouldBe(["new"]);
    }

    [Fact]
    public async Task A_node_that_started_before_its_seed_serves_nothing_until_its_name_is_free()
    {
        await _refused.StartAsync("--join", _seed.Peer, "--memory", "64MB");
        (await Keys.WriteAsync(_refused, "old")).ShouldBe([Keys.Written]);
        Signals.Freeze(_refused.Process.Id);
        await _seed.StartAsync("--memory", "64MB");
        await _namesake.StartAsync("--join", _seed.Peer, "--memory", "64MB");
        (await Keys.WriteAsync(_seed, "new")).ShouldBe([Keys.Written]);

        Signals.Thaw(_refused.Process.Id);
        await ShouldStopServingAsync();

        await FreeNameAsync();
        (await Keys.ReadAsync(_refused)).ShouldBe(["new"], _refused.Process.Output);
    }

    [Fact]
    public async Task An_application_runs_uncached_until_its_name_is_free()
    {
        await using var application = new ApplicationProcess(
            "--Pinyon:Name=twin", $"--Pinyon:PeerEndpoint=127.0.0.1:{Ports.Next()}", $"--Pinyon:Seeds={_seed.Peer}");
        await application.ListensAsync();
        (await application.CachesAsync()).ShouldBeTrue();
        Signals.Freeze(application.Process.Id);
        await _seed.StartAsync("--memory", "64MB");
        await _namesake.StartAsync("--join", _seed.Peer, "--memory", "64MB");

        Signals.Thaw(application.Process.Id);
        await application.Process.LineAsync("has stopped serving", Token);

        (await application.GetStatusAsync()).ShouldBe("separated");
        (await application.CachesAsync()).ShouldBeFalse();

        Signals.SendTerminate(_namesake.Process.Id);

        await Wait.UntilAsync(application.CachesAsync);
        (await application.GetStatusAsync()).ShouldBe("ready");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (ServerNode node in (ServerNode[])[_seed, _refused, _namesake]) await node.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    private async Task ShouldStopServingAsync()
    {
        await ReportsAsync("separated");
        await _refused.Process.LineAsync($"Another node named 'twin' is running at {_namesake.Peer}", Token);
        await Wait.UntilAsync(async () => await Keys.ReadAsync(_refused) is [Keys.Refused]);
        (await Keys.WriteAsync(_refused, "lost")).ShouldBe([Keys.Refused]);
    }

    private async Task FreeNameAsync()
    {
        Signals.SendTerminate(_namesake.Process.Id);
        await _namesake.Process.ExitAsync(Token);
        await ReportsAsync("ready");
    }

    private async Task ReportsAsync(string status)
    {
        using var client = new RestClient(_refused.Http);
        await LocalCluster.UntilAsync(_refused, $"become {status}", async () =>
            (await client.SendAsync("GET /healthz/ready")).Json.GetProperty("status").GetString() == status);
    }

    private RunningProcess StartEtcd(string url)
    {
        Tier.RequireProgram("/usr/bin/etcd");
        return RunningProcess.Start(
            "/usr/bin/etcd", "--data-dir", _directory.FullName, "--unsafe-no-fsync", "--listen-client-urls", url,
            "--advertise-client-urls", url, "--listen-peer-urls", $"http://127.0.0.1:{Ports.Next()}");
    }
}
