using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Distributes requests in turn among the nodes that pass their readiness probe. Thread-safe.</summary>
internal sealed class LoadBalancer
{
    private readonly Lock _lock = new();
    private readonly List<Target> _targets = [];
    private int _turn;

    /// <summary>Adds a node, which receives requests after its first successful probe.</summary>
    public void Add(SoakNode node)
    {
        lock (_lock) _targets.Add(new Target(node));
    }

    /// <summary>Removes a node and waits for its requests, as Kubernetes does during a pod's preStop hook.</summary>
    public async Task DrainAsync(SoakNode node)
    {
        Target target;
        lock (_lock)
        {
            target = _targets.Single(each => each.Node == node);
            _targets.Remove(target);
        }

        await Wait.UntilAsync(() => Volatile.Read(ref target.InFlight) == 0);
    }

    /// <summary>Runs the readiness probe of every node once.</summary>
    public Task ProbeAsync()
    {
        lock (_lock) return Task.WhenAll(_targets.ConvertAll(target => UseAsync(target, _ => target.ProbeAsync())));
    }

    /// <summary>Sends a request to a ready node that declares a group. Returns false if there is none.</summary>
    public async Task<bool> TrySendAsync(string group, Func<SoakNode, Task> send)
    {
        Task request;
        lock (_lock)
        {
            List<Target> ready = _targets.FindAll(target => target.IsReady && target.Node.Plan.Release.Declares(group));
            if (ready.Count == 0) return false;
            request = UseAsync(ready[_turn++ % ready.Count], send);
        }

        await request;
        return true;
    }

    private static async Task UseAsync(Target target, Func<SoakNode, Task> send)
    {
        Interlocked.Increment(ref target.InFlight);
        try
        {
            await Task.Run(() => send(target.Node));
        }
        finally
        {
            Interlocked.Decrement(ref target.InFlight);
        }
    }

    private sealed class Target(SoakNode node)
    {
        public int InFlight;

        public volatile bool IsReady;

        public SoakNode Node => node;

        public async Task ProbeAsync() => IsReady = await node.IsReadyAsync();
    }
}
