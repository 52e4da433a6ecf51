using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>
/// Runs applications with the settings of deploy/kubernetes/embedded.yaml against a DNS name that lists only ready
/// pods. Each pod has its own loopback address.
/// </summary>
[Trait("Tier", "integration")]
public sealed partial class DnsRolloutTests : IDisposable
{
    private const int KeyCount = 200;

    private readonly int _port = Ports.Next();
    private readonly string _secret = Path.GetTempFileName();
    private readonly ConcurrentDictionary<Application, IPAddress> _listed = [];
    private readonly Dictionary<Application, IPAddress> _pods = [];

    public DnsRolloutTests()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Other systems need setup for more loopback addresses.");
        File.WriteAllText(_secret, Convert.ToHexString(Guid.NewGuid().ToByteArray()) + Guid.NewGuid().ToString("N"));
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [GeneratedRegex(@"name: Pinyon__(?<key>\w+), value: ""(?<value>[^""]+)""", RegexOptions.None, 1000)]
    private static partial Regex Variable { get; }

    [Fact]
    public async Task A_rollout_loses_no_write_while_DNS_omits_starting_and_stopping_pods()
    {
        Application first = await StartFirstPodAsync();
        await WriteAsync(first, "1");

        // Two pods start at once, and become ready although DNS lists neither.
        Application[] surge = [CreatePod(), CreatePod()];
        await Task.WhenAll(surge.Select(pod => pod.StartAsync()));
        await WriteAsync(surge[0], "2");
        await ShouldReadAsync("2", first, surge[1]);
        await UntilHealthyAsync(members: 3, [first, .. surge]);

        // The first pod terminates. DNS omits it while it still has slots, and the next pod must find it anyway.
        foreach (Application pod in surge) _listed[pod] = _pods[pod];
        _listed.TryRemove(first, out _);
        Application last = CreatePod();
        await last.StartAsync();
        last.Node.Members.Length.ShouldBe(4);
        await ShouldReadAsync("2", last);
        await UntilHealthyAsync(members: 4, [first, .. surge, last]);
        await WriteAsync(first, "3");
        await first.StopAsync();

        await ShouldReadAsync("3", [.. surge, last]);
    }

    [Fact]
    public async Task A_pod_with_another_DNS_name_cannot_join_through_a_reused_address()
    {
        Application member = await StartFirstPodAsync();
        Application foreign = CreatePod($"Pinyon:Dns=billing-cache:{_port}");

        _ = foreign.StartAsync();
        await Wait.UntilAsync(() => member.Node.Statistics.PeerPort.ForeignContacts > 2);

        member.Node.Members.ShouldHaveSingleItem();
        foreign.Node.Members.ShouldHaveSingleItem();
    }

    [Fact]
    public async Task On_a_cold_start_pods_are_not_ready_until_DNS_lists_one_of_them()
    {
        Application[] pods = [CreatePod(), CreatePod(), CreatePod()];
        await Task.WhenAll(pods.Select(pod => pod.StartAsync()));
        await Wait.UntilAsync(async () => (await CheckAsync(pods[0])).Status is HealthStatus.Unhealthy);
        (await CheckAsync(pods[0])).Description.ShouldNotBeNull()
            .ShouldMatch("reaches 1 of the 2 members that MinMembers .* shop-cache cannot be resolved");

        _listed[pods[0]] = _pods[pods[0]];

        await UntilHealthyAsync(members: 3, pods);
    }

    public void Dispose()
    {
        foreach (Application pod in _pods.Keys) pod.Dispose();
        File.Delete(_secret);
    }

    private static string ReadManifest()
    {
        string root = AppContext.BaseDirectory;
        while (!File.Exists(Path.Combine(root, "Pinyon.slnx"))) root = Path.GetDirectoryName(root)!;
        return File.ReadAllText(Path.Combine(root, "deploy", "kubernetes", "embedded.yaml"));
    }

    private static async Task WriteAsync(Application pod, string value)
    {
        for (int i = 0; i < KeyCount; i++)
        {
            var entry = new CacheValue(Encoding.UTF8.GetBytes(value));
            await pod.Node.GetGroup("default").SetAsync($"key{i}", entry, Token);
        }
    }

    private static async Task ShouldReadAsync(string expected, params Application[] pods)
    {
        foreach (Application pod in pods)
        {
            for (int i = 0; i < KeyCount; i++)
            {
                CacheEntry? entry = await pod.Node.GetGroup("default").GetAsync($"key{i}", Token);
                Encoding.UTF8.GetString(entry.ShouldNotBeNull().Bytes.ToArray()).ShouldBe(expected);
            }
        }
    }

    private static async Task<HealthReportEntry> CheckAsync(Application pod) =>
        (await pod.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Token)).Entries["pinyon"];

    private static async Task UntilHealthyAsync(int members, Application[] pods)
    {
        foreach (Application pod in pods)
        {
            await Wait.UntilAsync(async () =>
                pod.Node.Members.Length == members && (await CheckAsync(pod)).Status is HealthStatus.Healthy);
        }
    }

    private async Task<Application> StartFirstPodAsync()
    {
        Application pod = CreatePod("Pinyon:MinMembers=1");
        _listed[pod] = _pods[pod];
        await pod.StartAsync();
        return pod;
    }

    private Application CreatePod(params string[] settings)
    {
        var address = IPAddress.Parse($"127.0.23.{_pods.Count + 1}");
        IEnumerable<string> manifest = Variable.Matches(ReadManifest())
            .Select(match => $"Pinyon:{match.Groups["key"]}={match.Groups["value"]}")
            .Select(setting => setting.Replace("$(POD_IP)", $"{address}", StringComparison.Ordinal))
            .Select(setting => setting.Replace("7946", $"{_port}", StringComparison.Ordinal));
        var pod = new Application(
            pinyon => pinyon.AddHealthCheck().Configure(options => options.ResolveHost = (_, _) => ResolveAsync()),
            [
                .. manifest,
                $"Pinyon:Name=shop-{_pods.Count}",
                $"Pinyon:PeerEndpoint={address}:{_port}",
                $"Pinyon:PeerSecretFile={_secret}",
                .. settings,
            ]);
        _pods[pod] = address;
        return pod;
    }

    private Task<IPAddress[]> ResolveAsync() => _listed.IsEmpty
        ? Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound))
        : Task.FromResult(_listed.Values.ToArray());
}
