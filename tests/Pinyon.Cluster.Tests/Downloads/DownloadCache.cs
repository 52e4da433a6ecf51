namespace Pinyon.Cluster.Tests.Downloads;

/// <summary>Three small nodes, whose group "files" loads from a store. They start with the first folder.</summary>
public sealed class DownloadCache<TOrigin> : IAsyncDisposable
    where TOrigin : IDownloadOrigin, new()
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-downloads-");
    private readonly TOrigin _origin = new();
    private LocalCluster? _cluster;
    private Task? _start;

    internal IReadOnlyList<ServerNode> Nodes => _cluster!.Nodes;

    /// <summary>Runs a script that creates files in a new folder, and publishes them under the folder's name.</summary>
    public async Task PublishAsync(string folder, string script)
    {
        // A fixture that starts by itself could not skip its tests if the store is not installed.
        await (_start ??= StartAsync());
        DirectoryInfo files = _directory.CreateSubdirectory($"published/{folder}");
        await RunAsync(files, [], script);
        await _origin.PublishAsync(files);
    }

    /// <summary>Runs a script in an empty directory, which has to succeed, and returns its output.</summary>
    /// <param name="node">The node whose address is in <c>PINYON_NODE</c>.</param>
    /// <param name="folder">A published folder, whose address is in <c>URL</c> and path in <c>FILES</c>.</param>
    /// <param name="script">The commands for bash, which can call <c>pinyon</c>.</param>
    internal Task<string> DownloadAsync(ServerNode node, string folder, string script) => RunAsync(
        _directory.CreateSubdirectory($"clients/{Guid.NewGuid()}"),
        [
            $"PINYON_NODE={node.Http}", "PINYON_GROUP=files", $"URL={node.Http}v1/groups/files/keys/{folder}",
            $"FILES={_directory}/published/{folder}",
        ],
        $"pinyon() {{ {string.Join(' ', CliProgram.Command)} \"$@\"; }}\n{script}");

    public async ValueTask DisposeAsync()
    {
        if (_cluster is not null) await _cluster.DisposeAsync();
        await _origin.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    private async Task<string> RunAsync(DirectoryInfo directory, string[] variables, string script)
    {
        // If a command hangs, "timeout" stops the whole pipeline.
        await using var shell = RunningProcess.Start("timeout", [
            "--signal=KILL", "480", .. Nodes[0].Host?.Prefix ?? [], "env", "--chdir", directory.FullName,
            "no_proxy=127.0.0.1", .. variables, "bash", "-e", "-o", "pipefail", "-c", script,
        ]);
        shell.WaitTimeout = TimeSpan.FromMinutes(9);
        (await shell.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, $"{script}\n---\n{shell.Output}");
        return shell.Output;
    }

    private async Task StartAsync()
    {
        string origin = await _origin.StartAsync(_directory.CreateSubdirectory("origin"));
        _cluster = new LocalCluster([.. Enumerable.Range(1, 3).Select(i => _origin.CreateNode($"node{i}"))]);
        await Task.WhenAll(
            Nodes.Select(node => node.StartAsync(Nodes, "--memory", "64MB", "--groups", $"files={origin};ttl=1h")));
        await _cluster.SettledAsync();
    }
}
