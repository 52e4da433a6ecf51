using System.Text.RegularExpressions;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Deploy.Tests;

/// <summary>Runs servers with the environment of the Helm chart's pods, on hosts with various IP addresses.</summary>
public sealed partial class PodAddressTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon");

    [Theory]
    [InlineData(true, "ip -4 addr flush dev router", false)]
    [InlineData(true, "ip addr add fd99::1/64 dev router nodad", false)]
    [InlineData(false, "ip addr add 192.168.9.1/24 dev router", false)]
    [InlineData(false, "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6", false)]
    [InlineData(false, "true", true)]
    public async Task Pods_form_a_cluster_and_serve_at_their_pod_addresses(bool isIPv6, string setup, bool lacksIPv6)
    {
        Shell.Needs("curl");
        using var network = HostNetwork.Create(2);
        network.AddIPv6();
        foreach (Host host in network.Hosts) network.Configure(host, setup);
        string[] addresses = [.. network.Hosts.Select(host => isIPv6 ? host.IPv6Address : host.Address)];
        using var dns = new DnsServer(network, _ => addresses);
        await File.WriteAllTextAsync(Path.Combine(_directory.FullName, "secret"), new string('a', 32), Cancellation);

        await using RunningProcess first = StartPod(network.Hosts[0], addresses[0], lacksIPv6);
        await using RunningProcess second = StartPod(network.Hosts[1], addresses[1], lacksIPv6);

        await first.LineAsync("is ready", Cancellation);
        await second.LineAsync("is ready", Cancellation);
        var client = new Shell([.. network.Hosts[1].Prefix], "");
        var health = new UriBuilder("http", addresses[0], 8000, "healthz");
        (await client.RunAsync($"curl -gsS --noproxy '*' '{health}'")).ShouldContain("\"members\":2");
        (await client.RunAsync($"exec 3<>/dev/tcp/{addresses[0]}/6379; echo PING >&3; head -1 <&3")).ShouldBe("+PONG");
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Delete(recursive: true);

    [GeneratedRegex(
        """\{name: (?<name>PINYON__\w+), value: "(?<value>[^"]*)"\}""",
        RegexOptions.None,
        matchTimeoutMilliseconds: 10_000)]
    private static partial Regex QuotedVariable { get; }

    // KubernetesTests checks that the manifest is the chart's output.
    private RunningProcess StartPod(Host host, string address, bool lacksIPv6)
    {
        string manifest = File.ReadAllText(Path.Combine(Shell.Root, "deploy", "kubernetes", "pinyon.yaml"))
            .Replace("$(POD_IP)", address, StringComparison.Ordinal);
        string[] environment =
        [
            "PINYON__HTTP=0.0.0.0:8000", // The image's default.
            .. QuotedVariable.Matches(manifest).Select(variable => variable.Result("${name}=${value}")),
            $"PINYON__NAME=pinyon-{host.Number}",
            $"PINYON__PEER_SECRET_FILE={_directory.FullName}/secret",
            $"DOTNET_SYSTEM_NET_DISABLEIPV6={lacksIPv6}",
        ];
        return RunningProcess.Start("env", [.. environment, .. host.Prefix, .. ServerNode.Command]);
    }
}
