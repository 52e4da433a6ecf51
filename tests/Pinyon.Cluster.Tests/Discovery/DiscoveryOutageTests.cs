using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests.Discovery;

/// <summary>Tests that a node without a minimum of members founds no cluster while discovery gives no answer.</summary>
[Trait("Tier", "full")]
public sealed class DiscoveryOutageTests : IDisposable
{
    private const int PeerPort = 7946;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-etcd-");
    private readonly string _etcd = $"http://127.0.0.1:{Ports.Next()}";
    private volatile bool _resolves = true;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_server_waits_for_etcd_and_for_the_members_to_register_again()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        string[] flags = ["--etcd", _etcd, "--memory", "64MB"];
        await using (StartEtcd("first")) await StartMemberAsync(cluster, flags);

        await ShouldWaitAsync(cluster, flags, reason: "etcd");
        await using RunningProcess empty = StartEtcd("second");

        await ShouldJoinAsync(cluster);
    }

    [Fact]
    public async Task A_server_waits_for_a_silent_seed()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        string[] flags = ["--join", cluster.Nodes[0].Peer, "--memory", "64MB"];
        await StartMemberAsync(cluster, flags);
        Signals.Freeze(cluster.Nodes[0].Process.Id);

        await ShouldWaitAsync(cluster, flags, reason: "is silent");
        Signals.Thaw(cluster.Nodes[0].Process.Id);

        await ShouldJoinAsync(cluster);
    }

    [Theory]
    [InlineData("--dns")]
    [InlineData("--join")]
    public async Task A_server_waits_for_a_name_that_does_not_resolve(string discovery)
    {
        using var network = HostNetwork.Create(2);
        using var dns = new DnsServer(network, _ => _resolves ? [network.Hosts[0].Address] : []);
        await using var cluster = LocalCluster.On(network, PeerPort);
        string[] flags = [discovery, $"members:{PeerPort}", "--insecure-peers", "on", "--memory", "64MB"];
        await StartMemberAsync(cluster, flags);
        _resolves = false;

        await ShouldWaitAsync(cluster, flags, reason: "resolve");
        _resolves = true;

        await ShouldJoinAsync(cluster);
    }

    [Fact]
    public async Task An_application_runs_uncached_and_unready_until_its_silent_seed_answers()
    {
        await using var seed = ServerNode.WithFreePorts("seed");
        await seed.StartAsync("--memory", "64MB");
        Signals.Freeze(seed.Process.Id);

        await using var application = new ApplicationProcess(
            $"--Pinyon:PeerEndpoint=127.0.0.1:{Ports.Next()}", $"--Pinyon:Seeds={seed.Peer}");
        await application.ListensAsync();

        (await application.GetStatusAsync()).ShouldBe("waiting");
        (await application.CachesAsync()).ShouldBeFalse();

        Signals.Thaw(seed.Process.Id);

        await Wait.UntilAsync(async () => await application.GetStatusAsync() is "ready");
        await Wait.UntilAsync(application.CachesAsync);
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private static async Task StartMemberAsync(LocalCluster cluster, string[] flags)
    {
        await cluster.Nodes[0].StartAsync(flags);
        (await Keys.WriteAsync(cluster.Nodes[0], "old")).ShouldBe([Keys.Written]);
    }

    private static async Task ShouldWaitAsync(LocalCluster cluster, string[] flags, string reason)
    {
        ServerNode newcomer = cluster.Nodes[1];
        newcomer.WaitsUntilReady = false;
        await newcomer.StartAsync(flags);

        (await Keys.WriteAsync(newcomer, "new")).ShouldBe([Keys.Refused], newcomer.Process.Output);
        using HttpResponseMessage health = await cluster.GetAsync(newcomer, "healthz");
        string report = await health.Content.ReadAsStringAsync(Token);
        report.ShouldContain("\"waiting\"");
        report.ShouldContain(reason);
    }

    private static async Task ShouldJoinAsync(LocalCluster cluster)
    {
        await cluster.Nodes[1].Process.LineAsync($"{cluster.Nodes[1].Name} is ready", Token);

        (await Keys.ReadAsync(cluster.Nodes[1])).ShouldBe(["old"], cluster.Nodes[1].Process.Output);
        (await Keys.WriteAsync(cluster.Nodes[1], "new")).ShouldBe([Keys.Written]);
        (await Keys.ReadAsync(cluster.Nodes[0])).ShouldBe(["new"]);
    }

    private RunningProcess StartEtcd(string dataFolder)
    {
        Tier.RequireProgram("/usr/bin/etcd");
        return RunningProcess.Start(
            "/usr/bin/etcd", "--data-dir", Path.Combine(_directory.FullName, dataFolder), "--unsafe-no-fsync",
            "--listen-client-urls", _etcd, "--advertise-client-urls", _etcd,
            "--listen-peer-urls", $"http://127.0.0.1:{Ports.Next()}");
    }
}
