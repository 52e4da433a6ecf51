using System.Net;
using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests that a real server does not act as the cache while the rest of its cluster runs without it.</summary>
[Collection(typeof(RunsAlone))]
public sealed class SeparationTests(ITestOutputHelper output) : IDisposable
{
    private const int PeerPort = 7946;

    private static readonly string[] Keys = [.. Enumerable.Range(0, 30).Select(number => $"key{number}")];

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("--join")]
    [InlineData("--static")]
    [InlineData("--dns")]
    [InlineData("--etcd")]
    [Trait("Tier", "full")]
    public async Task A_server_that_loses_its_peers_refuses_requests_until_it_has_caught_up(string discovery)
    {
        using var network = HostNetwork.Create(4);
        Host[] hosts = [.. network.Hosts.Take(3)];
        using var dns = new DnsServer(network, name => name == "members" ? hosts.Select(host => host.Address) : []);
        await using RunningProcess? etcd = discovery is "--etcd" ? StartEtcd(network.Hosts[3]) : null;
        await using var cluster = LocalCluster.On(network, PeerPort);
        ServerNode[] nodes = [.. cluster.Nodes.Take(3)];
        string source = discovery switch
        {
            "--join" => nodes[0].Peer,
            "--static" => string.Join(',', nodes.Select(node => node.Entry)),
            "--dns" => $"members:{PeerPort}",
            _ => $"{network.Hosts[3].Address}:2379",
        };
        await Task.WhenAll(nodes.Select(node =>
            node.StartAsync(discovery, source, "--min-members", "2", "--insecure-peers", "on", "--memory", "32MB")));
        await Task.WhenAll(nodes.Select(node => cluster.SeesAsync(node, 3)));
        await cluster.SettledAsync(nodes);
        await SetAllAsync(cluster, nodes[0], "old");

        long cutAt = TimeProvider.System.GetTimestamp();
        foreach (Host other in hosts[..2]) CutBothWays(network, hosts[2], other);
        await WaitForStatusAsync(cluster, nodes[2], "cut_off");
        output.WriteLine($"noticed after {TimeProvider.System.GetElapsedTime(cutAt).TotalSeconds:0.0} s");
        await SetAllAsync(cluster, nodes[0], "new");

        foreach (string key in Keys)
        {
            (await cluster.GetAsync(nodes[2], key)).StatusCode.ShouldBe(HttpStatusCode.ServiceUnavailable);
            (await cluster.DeleteAsync(nodes[2], key)).StatusCode.ShouldBe(HttpStatusCode.ServiceUnavailable);
        }

        network.Heal();
        await WaitForStatusAsync(cluster, nodes[2], "ready");
        await ShouldAllBeAsync(cluster, nodes[2], "new");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_restarted_node_without_seeds_is_ready_only_in_its_cluster(bool isKilled)
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        ServerNode first = cluster.Nodes[0];
        await first.StartAsync("--memory", "32MB");
        await Task.WhenAll(cluster.Nodes.Skip(1).Select(node => node.StartAsync("--join", first.Peer)));
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, 3)));
        await SetAllAsync(cluster, first, "old");

        if (!isKilled) Signals.SendTerminate(first.Process.Id);
        if (!isKilled) await first.Process.ExitAsync(Cancellation);
        await first.DisposeAsync();
        await first.StartAsync("--memory", "32MB");
        await SetAllAsync(cluster, first, "new");

        await ShouldAllBeAsync(cluster, cluster.Nodes[1], "new");
        (await first.Process.LineAsync("Members: ", Cancellation)).ShouldContain("Members: 3");
    }

    [Fact]
    public async Task A_node_whose_seed_has_another_cluster_name_waits_and_says_why()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        (ServerNode seed, ServerNode node) = (cluster.Nodes[0], cluster.Nodes[1]);
        await seed.StartAsync("--cluster", "shop");
        node.WaitsUntilReady = false;

        await node.StartAsync("--cluster", "shpo", "--join", seed.Peer);

        await node.Process.LineAsync("belongs to cluster 'shop', not 'shpo'), so it founds no cluster", Cancellation);
        await WaitForStatusAsync(cluster, node, "waiting");
        Signals.SendKill(seed.Process.Id);
        await WaitForStatusAsync(cluster, node, "ready");
    }

    [Fact]
    public async Task A_static_member_that_listens_on_another_port_than_its_listed_one_waits_and_says_why()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        (ServerNode other, ServerNode node) = (cluster.Nodes[0], cluster.Nodes[1]);
        string listed = $"127.0.0.1:{Ports.Next()}";
        node.WaitsUntilReady = false;

        await node.StartAsync("--static", $"{other.Entry},{node.Name}={listed}");

        await node.Process.LineAsync($"puts this node at {listed}, but no node of this cluster answers", Cancellation);
        await WaitForStatusAsync(cluster, node, "waiting");
    }

    [Fact]
    public async Task A_node_founds_no_cluster_from_a_members_file_that_is_being_written()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        (ServerNode other, ServerNode node) = (cluster.Nodes[0], cluster.Nodes[1]);
        string file = Path.Combine(_directory.FullName, "members");
        await other.StartAsync(cluster.Nodes);
        await SetAllAsync(cluster, other, "old");
        await File.WriteAllTextAsync(file, $"{node.Entry}\n", Cancellation);
        File.SetLastWriteTimeUtc(file, TimeProvider.System.GetUtcNow().AddMinutes(1).UtcDateTime);

        Task start = node.StartAsync("--members-file", file);
        await node.Process.LineAsync("--members-file has just changed", Cancellation);
        await File.AppendAllTextAsync(file, $"{other.Entry}\n", Cancellation);
        await start;

        await ShouldAllBeAsync(cluster, node, "old");
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private static void CutBothWays(HostNetwork network, Host one, Host other)
    {
        network.Cut(one, other);
        network.Cut(other, one);
    }

    private static Task WaitForStatusAsync(LocalCluster cluster, ServerNode node, string status) =>
        LocalCluster.UntilAsync(node, $"become {status}", async () =>
        {
            using HttpResponseMessage readiness = await cluster.GetAsync(node, "healthz/ready");
            return (await readiness.Content.ReadAsStringAsync(Cancellation)).Contains(status)
                && readiness.IsSuccessStatusCode == (status is "ready");
        });

    // On a busy machine, the first write after a cut can time out.
    private static Task SetAllAsync(LocalCluster cluster, ServerNode node, string value)
    {
        string members = string.Join(',', Keys.Select(key => $"\"{key}\":\"{value}\""));
        return LocalCluster.UntilAsync(
            node, "accept writes", async () => (await cluster.PostAsync(node, $"{{{members}}}")).IsSuccessStatusCode);
    }

    private static async Task ShouldAllBeAsync(LocalCluster cluster, ServerNode node, string value)
    {
        foreach (string key in Keys)
        {
            using HttpResponseMessage answer = await cluster.GetAsync(node, key);
            (await answer.Content.ReadAsStringAsync(Cancellation)).ShouldContain(value, customMessage: key);
        }
    }

    private RunningProcess StartEtcd(Host host)
    {
        Tier.Require(File.Exists("/usr/bin/etcd"), "etcd is not installed");
        string url = $"http://{host.Address}:2379";
        string[] flags =
            ["--data-dir", _directory.FullName, "--listen-client-urls", url, "--advertise-client-urls", url];
        return RunningProcess.Start(host.Prefix[0], [.. host.Prefix.Skip(1), "/usr/bin/etcd", .. flags]);
    }
}
