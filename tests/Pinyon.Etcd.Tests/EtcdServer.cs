using System.Text.Json;
using Pinyon.TestKit;

namespace Pinyon.Etcd.Tests;

/// <summary>A real etcd process, standalone or in a cluster, which is controlled with <c>etcdctl</c>.</summary>
internal sealed class EtcdServer : IAsyncDisposable
{
    private const string Program = "/usr/bin/etcd";

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("pinyon-etcd-");
    private readonly string _name;
    private readonly Uri _peers = new($"http://127.0.0.1:{Ports.Next()}");
    private readonly EtcdCertificates? _certificates;
    private readonly string[] _control;
    private string[] _arguments = [];
    private RunningProcess? _process;

    private EtcdServer(string name, EtcdCertificates? certificates)
    {
        _name = name;
        _certificates = certificates;
        Endpoint = new Uri($"{(certificates is null ? "http" : "https")}://127.0.0.1:{Ports.Next()}");
        _control = ["--endpoints", Address(Endpoint), .. certificates?.ForControl() ?? []];
    }

    public Uri Endpoint { get; }

    public int Id => _process!.Id;

    /// <summary>Starts a standalone etcd and waits until it responds.</summary>
    public static async Task<EtcdServer> StartAsync(EtcdCertificates? certificates = null) =>
        (await StartAsync(1, certificates))[0];

    /// <summary>Starts an etcd cluster and waits until all of its members respond.</summary>
    public static async Task<EtcdServer[]> StartAsync(int count, EtcdCertificates? certificates = null)
    {
        Tier.RequireProgram(Program);
        EtcdServer[] servers = [.. Enumerable.Range(1, count).Select(i => new EtcdServer($"etcd{i}", certificates))];
        string cluster = string.Join(',', servers.Select(server => $"{server._name}={Address(server._peers)}"));
        await Task.WhenAll(servers.Select(server =>
        {
            server._arguments = server.ArgumentsIn(cluster);
            return server.RestartAsync();
        }));
        return servers;
    }

    /// <summary>Kills the process. Its data is retained.</summary>
    public async ValueTask KillAsync()
    {
        if (_process is not null) await _process.DisposeAsync();
        _process = null;
    }

    /// <summary>Restarts the process after <see cref="KillAsync"/>.</summary>
    /// <param name="options">Additional command-line arguments.</param>
    public async Task RestartAsync(params string[] options)
    {
        _process = RunningProcess.Start(Program, [.. _arguments, .. options]);
        await ControlAsync("get", "ready");
    }

    /// <summary>Runs <c>etcdctl</c>, and retries until the server responds.</summary>
    public async Task<string> ControlAsync(params string[] arguments)
    {
        // etcdctl fails if the server is not listening yet.
        for (int attempt = 0; ; attempt++)
        {
            await using var control = RunningProcess.Start("/usr/bin/env",
                ["ETCDCTL_API=3", "etcdctl", "--dial-timeout", "5s", .. _control, .. arguments]);
            if (await control.ExitAsync(TestContext.Current.CancellationToken) == 0) return control.Output;
            attempt.ShouldBeLessThan(10, $"{control.Output}\n{_process?.Output}");
        }
    }

    /// <summary>Compacts all revisions before the current one.</summary>
    public async Task CompactAsync()
    {
        using var answer = JsonDocument.Parse(await ControlAsync("get", "x", "--write-out", "json"));
        await ControlAsync("compact", $"{answer.RootElement.GetProperty("header").GetProperty("revision")}");
    }

    /// <summary>Returns whether this etcd member is the leader.</summary>
    public async Task<bool> LeadsAsync()
    {
        using var answer = JsonDocument.Parse(await ControlAsync("endpoint", "status", "--write-out", "json"));
        JsonElement status = answer.RootElement[0].GetProperty("Status");
        return status.GetProperty("leader").GetUInt64()
            == status.GetProperty("header").GetProperty("member_id").GetUInt64();
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _data.Delete(recursive: true);
    }

    private static string Address(Uri uri) => uri.GetLeftPart(UriPartial.Authority);

    private string[] ArgumentsIn(string cluster) =>
    [
        "--name", _name, "--data-dir", _data.FullName, "--log-level", "error", "--logger", "zap",
        "--heartbeat-interval", "50", "--election-timeout", "500",
        "--unsafe-no-fsync",   // a slow disk would cause elections; the data still survive a kill
        "--listen-client-urls", Address(Endpoint), "--advertise-client-urls", Address(Endpoint),
        "--listen-peer-urls", Address(_peers), "--initial-advertise-peer-urls", Address(_peers),
        "--initial-cluster", cluster, .. _certificates?.ForServer() ?? [],
    ];
}
