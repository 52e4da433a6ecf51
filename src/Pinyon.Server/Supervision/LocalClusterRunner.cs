using System.Runtime.InteropServices;
using System.Text.Json;
using Pinyon.Reports;
using Pinyon.Server.Admin;
using Pinyon.Server.Configuration;
using static Pinyon.Server.Configuration.LocalClusterPlan;

namespace Pinyon.Server.Supervision;

/// <summary>Implements <c>pinyon-server --local-cluster</c>, which runs several nodes on this machine.</summary>
/// <param name="plan">The nodes to run.</param>
/// <param name="output">Receives the logs of all nodes. It must be thread-safe.</param>
internal sealed class LocalClusterRunner(LocalClusterPlan plan, TextWriter output)
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly List<NodeProcess> _nodes = [];

    /// <summary>The path of the generated secret, in a directory that only this user can read, or null.</summary>
    private string? _secretFile;

    /// <summary>Runs the nodes until Ctrl+C or SIGTERM, or until all of them have exited.</summary>
    /// <returns>The reason why the cluster did not start, or null.</returns>
    public async Task<string?> RunAsync()
    {
        using var stopping = new CancellationTokenSource();
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        DirectoryInfo? secrets = plan.NeedsSecret ? Directory.CreateTempSubdirectory("pinyon-cluster-") : null;
        if (secrets is not null) _secretFile = Path.Combine(secrets.FullName, "secret");
        try
        {
            if (await StartAsync(stopping.Token) is { } failure) return failure;
            await output.WriteLineAsync(GetInstructions());
            await ReportExitsAsync(stopping.Token);
            return null;
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            return null;
        }
        finally
        {
            await Task.WhenAll(_nodes.Select(node => node.DisposeAsync().AsTask()));
            if (secrets is { Exists: true }) secrets.Delete(recursive: true);
        }

        void Stop(PosixSignalContext signal)
        {
            signal.Cancel = true;
            stopping.Cancel();
        }
    }

    private async Task<string?> StartAsync(CancellationToken cancellationToken)
    {
        // Start the first node alone, so that an invalid setting is reported only once.
        StartNode(0);
        string? failure = await WaitForAsync(0, static _ => true, cancellationToken);
        if (failure is not null) return failure;

        for (int node = 1; node < plan.Count; node++) StartNode(node);
        for (int node = 0; node < plan.Count && failure is null; node++)
        {
            failure = await WaitForAsync(node, IsReady, cancellationToken);
        }

        return failure;
    }

    // With --tokens, a report has only the status.
    private bool IsReady(HealthReport health) =>
        health.Status is MemberReport.Ready && (health.Members ?? plan.Count) >= plan.Count;

    private void StartNode(int node)
    {
        string prefix = GetName(node).PadRight(GetName(plan.Count - 1).Length);
        _nodes.Add(new NodeProcess(GetArguments(node, seed: 0), line => output.WriteLine($"{prefix}| {line}")));
    }

    private IReadOnlyList<string> GetArguments(int node, int seed) => _secretFile is null
        ? plan.GetArguments(node, seed)
        : [.. plan.GetArguments(node, seed), $"--peer-secret-file={_secretFile}", "--generate-secret"];

    /// <summary>Waits until a node's health meets a condition. Returns null, or the reason for giving up.</summary>
    private async Task<string?> WaitForAsync(
        int node, Func<HealthReport, bool> condition, CancellationToken cancellationToken)
    {
        using HttpClient client = HealthProbe.CreateClient();
        var url = new Uri($"{plan.GetHttpAddress(node)}/healthz");
        long start = TimeProvider.System.GetTimestamp();
        while (TimeProvider.System.GetElapsedTime(start) < StartTimeout)
        {
            await Task.Delay(PollInterval, TimeProvider.System, cancellationToken);
            int exited = _nodes.FindIndex(each => each.Exited.IsCompleted);
            if (exited >= 0) return $"{GetName(exited)} did not start; see the error above.";
            try
            {
                HealthReport? health =
                    await client.GetFromJsonAsync(url, ReportJsonContext.Default.HealthReport, cancellationToken);
                if (health is not null && condition(health)) return null;
            }
            catch (Exception error) when (error is HttpRequestException or IOException or JsonException
                or OperationCanceledException)
            {
                // The node does not answer yet.
            }
        }

        return $"{GetName(node)} was not ready within {StartTimeout.TotalSeconds} s; try --log-level information.";
    }

    private async Task ReportExitsAsync(CancellationToken cancellationToken)
    {
        List<Task> exits = _nodes.ConvertAll(node => node.Exited);
        await foreach (Task exit in Task.WhenEach(exits).WithCancellation(cancellationToken))
        {
            int node = exits.IndexOf(exit);
            int seed = exits.FindIndex(other => !other.IsCompleted);
            if (seed < 0) return;
            await output.WriteLineAsync($"""

                {GetName(node)} has exited. To restart it, run this command in another terminal:

                  {NodeProcess.FormatCommand(GetArguments(node, seed))}

                """, CancellationToken.None);
        }
    }

    private string GetInstructions()
    {
        const string Key = "/v1/groups/default/keys/pine";
        string ready = plan.Count > 1 ? $"{plan.Count} nodes are ready. Any node serves any key." : "1 node is ready.";
        string command = !OperatingSystem.IsWindows() && File.Exists("pinyon.sh") ? "./pinyon.sh" : "pinyon";
        string first = plan.GetHttpAddress(0);
        string secret = _secretFile is null ? "" : $" and Pinyon:PeerSecretFile={_secretFile}";
        return $"""

            {ready} In another terminal, try:

              curl -X PUT {first}{Key} -d nut
              curl {plan.GetHttpAddress(plan.Count - 1)}{Key}
              redis-cli{(plan.UsesTls ? " --tls" : "")} -p {plan.FirstRespPort} get pine
              curl -X DELETE {plan.GetHttpAddress(plan.Count / 2)}{Key}
              {command} members --node {first}

            Dashboard: {first}/ui/
            Setting for .NET applications: Pinyon:Servers=127.0.0.1:{plan.FirstPeerPort}{secret}
            Press Ctrl-C to stop the cluster.

            """;
    }
}
