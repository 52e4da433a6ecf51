using System.Text.Json.Nodes;
using Tour;

namespace Pinyon.Demo;

/// <summary>
/// Runs three pinyon-server processes on the ports that run.sh uses, with one replica of every entry.
/// </summary>
/// <param name="origin">The URL from which the nodes load products, prices, stock and searches.</param>
internal sealed class DemoCluster(string origin) : IDisposable
{
    public static readonly int[] Numbers = [1, 2, 3];

    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly ServerProcess?[] _processes = new ServerProcess?[Numbers.Length + 1];

    public static Uri AddressOf(int node) => new($"http://127.0.0.1:{9526 + node}/");

    public async Task StartAsync(CancellationToken stop)
    {
        await StartAsync(1, stop);
        await Task.WhenAll(StartAsync(2, stop), StartAsync(3, stop));
        await WaitUntilAsync(AreSettled, stop);
    }

    /// <summary>Starts one node and waits until it is ready.</summary>
    /// <exception cref="InvalidOperationException">
    /// The node did not start. The message contains its error output.
    /// </exception>
    public async Task StartAsync(int node, CancellationToken stop)
    {
        string[] arguments =
        [
            "--name", $"node{node}",
            "--http", $"{AddressOf(node).Port}", "--peer-listen", $"{7945 + node}", "--join", "127.0.0.1:7946",
            "--memory", "48MB", "--request-timeout", "30s", "--log-level", "information",
            "--groups", $"products={origin}/{{key}};replicas=1;share=2;near-cache-min-reads=20,"
                + $"shop={origin}/{{key}};replicas=1;audit-ratio=0.05;not-found-time-to-live=0s",
        ];
        ServerProcess process = _processes[node] = new ServerProcess(arguments);
        await process.WaitUntilReadyAsync(stop);
    }

    /// <summary>Kills a node with SIGKILL, so that it cannot migrate its slots.</summary>
    public void Kill(int node) => Interlocked.Exchange(ref _processes[node], null)?.Dispose();

    /// <summary>Returns the state of each node, or null for a node that does not respond.</summary>
    public Task<NodeState?[]> GetStateAsync(CancellationToken stop) =>
        Task.WhenAll(Numbers.Select(node => GetStateAsync(node, stop)));

    public async Task WaitUntilAsync(Func<NodeState?[], bool> condition, CancellationToken stop)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        while (!condition(await GetStateAsync(stop))) await timer.WaitForNextTickAsync(stop);
    }

    public static bool AreSettled(NodeState?[] nodes) =>
        nodes.All(node => node is { IsMigrating: false }) && nodes.Sum(node => node!.Slots) == NodeState.AllSlots;

    public void Dispose()
    {
        Array.ForEach(Numbers, Kill);
        _client.Dispose();
    }

    private async Task<NodeState?> GetStateAsync(int node, CancellationToken stop)
    {
        try
        {
            string state = await _client.GetStringAsync(new Uri(AddressOf(node), "ui/api/state"), stop)
                .WaitAsync(TimeSpan.FromSeconds(2), stop);
            return NodeState.Parse(JsonNode.Parse(state)!);
        }
        catch (Exception exception) when (exception is HttpRequestException or TimeoutException)
        {
            return null;
        }
    }
}
