namespace Pinyon.Cluster.Tests.Upgrades;

/// <summary>A server or an application instance, which keeps its name and its ports when it is restarted.</summary>
internal interface IRolledNode
{
    /// <summary>Starts the node, and waits until it is ready.</summary>
    Task StartAsync(Build build);

    /// <summary>Waits until the node sees this number of members.</summary>
    Task SeesAsync(int members);

    /// <summary>Sends SIGTERM, and asserts that the process exits normally.</summary>
    Task StopAsync();
}

/// <summary>One way to store a value. The versions of a key are written in order, starting with 1.</summary>
/// <param name="Name">The prefix of the keys.</param>
/// <param name="WriteAsync">Writes a version of a key through a node.</param>
/// <param name="CheckAsync">Asserts that a node returns exactly this version of a key.</param>
internal sealed record ValueKind<TNode>(
    string Name, Func<TNode, string, int, Task> WriteAsync, Func<TNode, string, int, Task> CheckAsync);

/// <summary>Restarts nodes one at a time with other builds, while the other nodes serve reads and writes.</summary>
/// <remarks>
/// Each key has one writer, so every read must return the latest version, and no request is repeated. Hot keys are
/// overwritten throughout. Cold keys are written only before and between the restarts, so they show lost entries. As
/// behind a load balancer, a node receives no requests from just before its stop until it is ready again.
/// </remarks>
internal sealed class RollingUpgrade<TNode>(IReadOnlyList<TNode> nodes, IReadOnlyList<ValueKind<TNode>> kinds)
    where TNode : IRolledNode
{
    private const int HotKeys = 5;
    private const int ColdKeysPerStep = 12;

    private static readonly TimeSpan RoundInterval = TimeSpan.FromMilliseconds(100);

    private readonly int[] _rounds = new int[kinds.Count];
    private int _coldKeys;

    /// <summary>Starts the nodes with the first build, and then rolls all of them to each further build.</summary>
    /// <param name="builds">The builds in their order.</param>
    /// <param name="afterRestart">Makes further assertions after each restart.</param>
    public async Task RunAsync(Build[] builds, Func<Task>? afterRestart = null)
    {
        await Task.WhenAll(nodes.Select(node => node.StartAsync(builds[0])));
        await Task.WhenAll(nodes.Select(node => node.SeesAsync(nodes.Count)));
        await AddColdKeysAsync();
        foreach (Build build in builds[1..])
        {
            foreach (TNode node in nodes)
            {
                Log($"Restarting {node} with {build.Name}");
                await RunUnderLoadAsync([.. nodes.Except([node])], () => RestartAsync(node, build));
                await RunUnderLoadAsync(nodes, () => CheckColdKeysAsync(nodes));
                await RunUnderLoadAsync(nodes, AddColdKeysAsync);
                if (afterRestart is not null) await afterRestart();
            }
        }

        Log($"{_rounds.Sum()} writes under load, and {_coldKeys * kinds.Count} cold keys");
    }

    /// <summary>Writes further cold keys of each kind, through all nodes.</summary>
    public async Task AddColdKeysAsync()
    {
        foreach (int key in Enumerable.Range(_coldKeys, ColdKeysPerStep))
        {
            TNode node = nodes[key % nodes.Count];
            await Task.WhenAll(kinds.Select(kind => RunAsync(kind.WriteAsync, node, $"{kind.Name}-cold{key}", 1)));
        }

        _coldKeys += ColdKeysPerStep;
    }

    /// <summary>Asserts that each of the nodes returns every cold key.</summary>
    public async Task CheckColdKeysAsync(IEnumerable<TNode> readers)
    {
        foreach (int key in Enumerable.Range(0, _coldKeys))
        {
            await Task.WhenAll(
                from node in readers
                from kind in kinds
                select RunAsync(kind.CheckAsync, node, $"{kind.Name}-cold{key}", 1));
        }
    }

    private static void Log(string line) => TestContext.Current.TestOutputHelper?.WriteLine(line);

    private static async Task RunAsync(Func<TNode, string, int, Task> request, TNode node, string key, int version)
    {
        try
        {
            await request(node, key, version);
        }
        catch (Exception exception)
        {
            throw new InvalidOperationException($"Version {version} of {key} failed at {node}.", exception);
        }
    }

    private async Task RestartAsync(TNode node, Build build)
    {
        await node.StopAsync();
        await node.StartAsync(build);
        await node.SeesAsync(nodes.Count);
    }

    private async Task RunUnderLoadAsync(IReadOnlyList<TNode> serving, Func<Task> work)
    {
        Task working = work();
        await Task.WhenAll([working, .. kinds.Select((_, kind) => LoadAsync(serving, kind, working))]);
    }

    private async Task LoadAsync(IReadOnlyList<TNode> serving, int kindIndex, Task until)
    {
        ValueKind<TNode> kind = kinds[kindIndex];
        using var timer = new PeriodicTimer(RoundInterval);
        do
        {
            int round = _rounds[kindIndex]++;
            string key = $"{kind.Name}-hot{round % HotKeys}";
            int version = (round / HotKeys) + 1;
            TNode writer = serving[round % serving.Count];
            if (version > 1) await RunAsync(kind.CheckAsync, writer, key, version - 1);
            await RunAsync(kind.WriteAsync, writer, key, version);
            await Task.WhenAll(serving.Select(node => RunAsync(kind.CheckAsync, node, key, version)));
            await timer.WaitForNextTickAsync(TestContext.Current.CancellationToken);
        }
        while (!until.IsCompleted);
    }
}
