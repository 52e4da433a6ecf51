namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Executes a <see cref="SoakPlan"/> with servers, beside an <see cref="EmbeddedCluster"/>.</summary>
internal sealed class SoakRun(int seed, SoakReport report, SoakLog log) : IAsyncDisposable
{
    private const int MainRequestsPerSecond = 100;

    private const int NeighborRequestsPerSecond = 20;

    /// <summary>The loads that each node must complete after an operation. They take at least five seconds.</summary>
    private const int LoadsPerPause = 10;

    private readonly Origin _origin = new() { SlowResponseTime = FeatureLoad.OriginResponseTime };
    private readonly Dictionary<PlannedCluster, SoakCluster> _clusters = [];
    private readonly Dictionary<int, (int Http, int Peer)> _ports = [];
    private readonly EmbeddedCluster _embedded = new(report, log, seed);

    public async Task ExecuteAsync(int days)
    {
        // 1. Start the clusters, fill the main one, and let the hot keys compete for its memory.
        var plan = new SoakPlan(seed, days);
        _origin.Answer();
        await _embedded.StartAsync();
        SoakCluster main = AddCluster(PlannedCluster.Main);
        await StartNodesAsync(main, plan.FirstStart);
        await main.Load.FillAsync(main.NodeCount);
        main.StartLoad(MainRequestsPerSecond);
        await main.Load.WarmUpAsync();
        FeatureLoad features = await main.StartFeatureLoadAsync();

        // 2. Run the operations, one at a time. During each, an embedded instance joins on the busy processors.
        foreach ((int index, SoakOperation operation) in plan.Operations.Index())
        {
            log.Write($"Day {(index / SoakPlan.OperationsPerDay) + 1} of {days}: {operation.Description}");
            await Task.WhenAll(ExecuteAsync(operation), _embedded.ReplaceInstanceAsync());

            // 3. Find the hot keys that the operation has lost. Meanwhile, the cluster restores its replicas.
            await main.Load.AwaitHotReadsAsync(passes: 1);
            await features.AwaitLoadsAsync(LoadsPerPause * main.NodeCount);

            // 4. Verify that no cluster has lost or gained a member by itself.
            foreach (SoakCluster cluster in _clusters.Values) await cluster.SettleAsync();
            int lostHotKeys = report.EndOperation(await main.GetFillAsync());
            log.Write($"  {lostHotKeys} hot keys lost. So far: {report}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        IAsyncDisposable[] clusters = [_embedded, .. _clusters.Values];
        await Task.WhenAll(clusters.Select(cluster => cluster.DisposeAsync().AsTask()));
        await _origin.DisposeAsync();
    }

    private async Task ExecuteAsync(SoakOperation operation)
    {
        foreach (SoakAction action in operation.Actions) await ExecuteAsync(action);
    }

    private async Task ExecuteAsync(SoakAction action)
    {
        log.WriteDetail($"{action}");
        if (!_clusters.TryGetValue(action.Cluster, out SoakCluster? cluster))
        {
            cluster = AddCluster(action.Cluster);
            await StartNodesAsync(cluster, action);
            cluster.StartLoad(NeighborRequestsPerSecond);
            return;
        }

        await (action.Kind switch
        {
            SoakActionKind.Start => StartNodesAsync(cluster, action),
            SoakActionKind.Stop when cluster.NodeCount == 1 => RemoveClusterAsync(action.Cluster),
            SoakActionKind.Stop => cluster.StopAsync(action.Nodes.Single()),
            SoakActionKind.Kill => cluster.KillAsync(action.Nodes),
            _ => cluster.SettleAsync(),
        });
    }

    private SoakCluster AddCluster(PlannedCluster plan) => _clusters[plan] = new SoakCluster(plan, report, log, seed);

    private async Task RemoveClusterAsync(PlannedCluster plan)
    {
        _clusters.Remove(plan, out SoakCluster? cluster);
        await cluster!.DisposeAsync();
    }

    private Task StartNodesAsync(SoakCluster cluster, SoakAction action) =>
        cluster.StartAsync([.. action.Nodes.Select(CreateNode)], _origin);

    private SoakNode CreateNode(PlannedNode plan)
    {
        if (!_ports.TryGetValue(plan.Address, out (int Http, int Peer) ports))
        {
            _ports[plan.Address] = ports = (Ports.Next(), Ports.Next());
        }

        return new SoakNode(plan, ports.Http, ports.Peer);
    }
}
