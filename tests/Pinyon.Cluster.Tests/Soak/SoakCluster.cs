using System.Collections.Immutable;

namespace Pinyon.Cluster.Tests.Soak;

/// <summary>
/// A gossip cluster of server processes, with its load balancer and its clients. Nodes are started and stopped as
/// docs/operate/cluster.md tells an operator to.
/// </summary>
internal sealed class SoakCluster : IAsyncDisposable
{
    private static readonly TimeProvider Time = TimeProvider.System;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(60);

    private readonly LoadBalancer _balancer = new();
    private readonly Lock _nodesLock = new();
    private readonly SoakReport _report;
    private readonly SoakLog _log;
    private readonly Task _monitoring;
    private ImmutableList<SoakNode> _nodes = [];
    private Task _sending = Task.CompletedTask;
    private volatile bool _isDisposed;

    public SoakCluster(PlannedCluster plan, SoakReport report, SoakLog log, int seed)
    {
        _report = report;
        _log = log;
        Checker = new SoakChecker(plan.Label);
        Load = new SoakLoad(_balancer, Checker, report, log, seed);
        _monitoring = MonitorAsync();
    }

    public SoakChecker Checker { get; }

    public SoakLoad Load { get; }

    public int NodeCount => _nodes.Count;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Starts the clients, which run until the cluster is disposed.</summary>
    public void StartLoad(int perSecond) =>
        _sending = RequestPacer.RunAsync(perSecond, _ => !_isDisposed, Load.SendAsync);

    /// <summary>Adds the clients of <see cref="FeatureLoad"/>, which run until the cluster is disposed.</summary>
    public async Task<FeatureLoad> StartFeatureLoadAsync()
    {
        var load = new FeatureLoad(_balancer, Checker, _report, _log);
        await load.FillAsync();
        _sending = Task.WhenAll(_sending, load.RunAsync(_ => !_isDisposed));
        return load;
    }

    /// <summary>Starts nodes with all current members as seeds, and waits until the cluster has settled.</summary>
    public async Task StartAsync(IReadOnlyList<SoakNode> nodes, Origin origin)
    {
        _nodes = _nodes.AddRange(nodes);
        string seeds = string.Join(',', _nodes.Select(node => node.Peer));
        await Task.WhenAll(nodes.Select(node => node.StartAsync(seeds, origin)));
        foreach (SoakNode node in nodes) _balancer.Add(node);
        await SettleAsync();
    }

    /// <summary>Stops a node gracefully, and waits until the cluster has settled.</summary>
    public async Task StopAsync(PlannedNode plan)
    {
        SoakNode node = _nodes.Single(each => each.Plan == plan);
        await _balancer.DrainAsync(node);
        Signals.SendTerminate(node.Process.Id);
        (await node.Process.ExitAsync(Cancellation)).ShouldBe(0, node.Output);
        await RemoveAsync(node);
        await SettleAsync();
    }

    /// <summary>Kills nodes. They are drained first, because the failover guarantee covers only other nodes.</summary>
    public async Task KillAsync(IReadOnlyList<PlannedNode> plans)
    {
        SoakNode[] nodes = [.. _nodes.Where(node => plans.Contains(node.Plan))];
        await Task.WhenAll(nodes.Select(_balancer.DrainAsync));
        Checker.Condition = ClusterCondition.Failing;
        foreach (SoakNode node in nodes) Signals.SendKill(node.Process.Id);
        foreach (SoakNode node in nodes) await RemoveAsync(node);
    }

    /// <summary>Waits until every node is ready and has exactly the cluster's running nodes as its members.</summary>
    public async Task SettleAsync()
    {
        long start = Time.GetTimestamp();
        while (await FindUnsettledStateAsync() is { } state)
        {
            if (Time.GetElapsedTime(start) > SettleTimeout) Assert.Fail($"The cluster did not settle: {state}");
            await Task.Delay(ProbeInterval, Time, Cancellation);
        }

        await _balancer.ProbeAsync();
        Checker.Condition = ClusterCondition.Healthy;
    }

    /// <summary>Returns the fraction of the cluster's memory budget that is in use.</summary>
    public async Task<double> GetFillAsync() =>
        (await Task.WhenAll(_nodes.Select(node => node.GetFillAsync()))).Average();

    public async ValueTask DisposeAsync()
    {
        _isDisposed = true;
        try
        {
            await Task.WhenAll(_sending, _monitoring);
        }
        finally
        {
            foreach (SoakNode node in _nodes) await RemoveAsync(node);
        }
    }

    private async Task<string?> FindUnsettledStateAsync()
    {
        HashSet<string?> rings = [];
        foreach (SoakNode node in _nodes)
        {
            node.Process.HasExited.ShouldBeFalse($"{node.Plan} exited:\n{node.Output}");
            (int members, string? ring) = await node.GetViewAsync();
            if (members != _nodes.Count) return $"{node.Plan} sees {members} members instead of {_nodes.Count}.";
            if (!await node.IsReadyAsync()) return $"{node.Plan} is not ready.";
            rings.Add(ring);
        }

        return rings.Count > 1 ? "The nodes have different rings." : null;
    }

    private async Task RemoveAsync(SoakNode node)
    {
        lock (_nodesLock) _nodes = _nodes.Remove(node);
        _log.SaveNodeLog(node.Plan, node.Output);
        await node.DisposeAsync();
    }

    private async Task MonitorAsync()
    {
        while (!_isDisposed)
        {
            // The lock keeps a node from being disposed while its memory is sampled.
            lock (_nodesLock) _nodes.ForEach(node => _report.AddMemorySample(node.MemoryBytes));
            await _balancer.ProbeAsync();
            await Task.Delay(ProbeInterval, Time);
        }
    }
}
