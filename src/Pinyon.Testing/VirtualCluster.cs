using Pinyon.Testing.InProcess;

namespace Pinyon.Testing;

/// <summary>Real nodes on one thread and in virtual time, for tests of code that uses a cache.</summary>
/// <remarks>
/// Whenever the test and all nodes wait, time jumps to the next timer. So leases, timeouts and expiry cost no real
/// time, and no result depends on the speed of the machine. Messages pass through the real codec; no port is opened.
/// </remarks>
public sealed class VirtualCluster
{
    /// <summary>Gossip notices a death after this time at the earliest.</summary>
    private static readonly TimeSpan NoticeTime = TimeSpan.FromSeconds(5);

    /// <summary>Lets lost calls time out, and stand-ins return what was written in an owner's place.</summary>
    private static readonly TimeSpan HealTime = TimeSpan.FromSeconds(5);

    private readonly List<VirtualNode> _nodes = [];
    private readonly List<VirtualNode> _listed = [];
    private readonly HashSet<(VirtualNode From, VirtualNode To)> _cuts = [];
    private readonly VirtualRun _run = (VirtualRun)SynchronizationContext.Current!;
    private readonly ManualTimeProvider _time;
    private readonly InProcessTransport _network;
    private readonly Action<PinyonBuilder> _configure;

    private VirtualCluster(ManualTimeProvider time, Action<PinyonBuilder> configure)
    {
        _time = time;
        _network = new InProcessTransport(time);
        _configure = configure;
    }

    /// <summary>The nodes that were neither killed nor stopped, in the order of their start.</summary>
    public IReadOnlyList<VirtualNode> Nodes => [.. _nodes.Where(node => !node.HasEnded)];

    /// <summary>The virtual clock. The services of each node have a <see cref="TimeProvider"/> that follows it.
    /// </summary>
    public TimeProvider Time => _time;

    /// <summary>Starts a cluster, runs a test on the calling thread, and disposes the services of all nodes.</summary>
    /// <param name="nodes">How many nodes there are to begin with.</param>
    /// <param name="configure">Called for each node, to add groups and services.</param>
    /// <param name="test">The test; its exception is rethrown.</param>
    /// <param name="limit">The virtual time after which the test counts as hanging; null: two hours.</param>
    /// <exception cref="InvalidOperationException">
    /// The test hangs, or used another thread without <see cref="InRealTimeAsync(Func{Task})"/>.
    /// </exception>
    public static void Run(
        int nodes, Action<PinyonBuilder> configure, Func<VirtualCluster, Task> test, TimeSpan? limit = null)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(nodes);
        ArgumentNullException.ThrowIfNull(configure);
        ArgumentNullException.ThrowIfNull(test);
        TimeSpan most = limit ?? TimeSpan.FromHours(2);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(most, TimeSpan.Zero, nameof(limit));
        var time = new ManualTimeProvider();
        VirtualRun.Run(time, most + TimeSpan.FromMinutes(1), () =>
            new VirtualCluster(time, configure).RunAsync(nodes, test, most));
    }

    /// <summary>The node that owns a key now. One that was killed owns its keys for five more seconds.</summary>
    public VirtualNode OwnerOf(CacheKey key)
    {
        string owner = Nodes[0].Node.OwnerOf(key).Name;
        return _nodes.Single(node => node.Name == owner);
    }

    /// <summary>Lets virtual time pass while the nodes work.</summary>
    public Task AdvanceAsync(TimeSpan time) => Task.Delay(time, _time);

    /// <summary>Runs code that needs real I/O or other threads. Meanwhile, time passes at the pace of real time.
    /// </summary>
    public Task InRealTimeAsync(Func<Task> work) => _run.InRealTimeAsync(work);

    /// <summary>Drops all messages between a node and the other nodes.</summary>
    public void Cut(VirtualNode node)
    {
        foreach (VirtualNode other in _nodes.Where(other => other != node)) Cut(node, other);
    }

    /// <summary>Drops all messages between two nodes.</summary>
    public void Cut(VirtualNode one, VirtualNode other)
    {
        _cuts.UnionWith([(Own(one), Own(other)), (other, one)]);
        SetLinks();
    }

    /// <summary>Stops a node's timers and holds its messages back, as a long pause of its process does.</summary>
    public void Freeze(VirtualNode node)
    {
        Own(node).Clock.Freeze();
        SetLinks();
    }

    /// <summary>Delays each message from and to a node; a request and its reply take twice that time.</summary>
    public void Delay(VirtualNode node, TimeSpan delay)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(delay, TimeSpan.Zero);
        _network.Delays[Own(node).Member.Address] = delay;
    }

    /// <summary>Ends all cuts, freezes and delays, and lets about five seconds pass for the nodes to recover.</summary>
    public async Task HealAsync()
    {
        _cuts.Clear();
        _network.Delays.Clear();
        foreach (VirtualNode node in Nodes) node.Clock.Thaw();
        SetLinks();
        foreach ((VirtualNode from, VirtualNode to) in Nodes.SelectMany(_ => Nodes, ValueTuple.Create))
        {
            while (!await from.Node.PingAsync(to.Name)) await StepAsync();
        }

        await AdvanceAsync(HealTime);
        await SettleAsync();
    }

    /// <summary>Ends a node without warning, and loses its entries. The others drop it five seconds later.</summary>
    public void Kill(VirtualNode node)
    {
        End(Own(node));
        _time.CreateTimer(_ => Drop(node), state: null, NoticeTime, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Ends a node in good order: it hands its entries over first.</summary>
    public async Task StopAsync(VirtualNode node)
    {
        await Own(node).Node.LeaveAsync();
        Drop(node);
        await SettleAsync();
        End(node);
    }

    /// <summary>Starts another node, and waits until it has its keys.</summary>
    /// <param name="configure">Replaces that of the cluster, for example with a new version of the application.</param>
    public async Task<VirtualNode> AddAsync(Action<PinyonBuilder>? configure = null) =>
        (await StartAsync(1, configure ?? _configure))[0];

    private async Task RunAsync(int nodes, Func<VirtualCluster, Task> test, TimeSpan limit)
    {
        try
        {
            await StartAsync(nodes, _configure);
            Task running = TestAsync();
            await Task.WhenAny(running, AdvanceAsync(limit));
            await (running.IsCompleted ? running : throw new InvalidOperationException(
                $"The test has not ended after {limit} of virtual time. Raise its limit, or wrap code that needs real "
                + $"I/O or other threads in {nameof(InRealTimeAsync)}."));
        }
        finally
        {
            foreach (VirtualNode node in _nodes) await InRealTimeAsync(() => node.DisposeAsync().AsTask());
        }

        async Task TestAsync() => await test(this);   // ends on this thread, wherever the test does
    }

    private async Task<VirtualNode[]> StartAsync(int count, Action<PinyonBuilder> configure)
    {
        VirtualNode[] added = [.. Enumerable.Range(_nodes.Count + 1, count)
            .Select(number => new VirtualNode($"node{number}", _time, _network, configure))];
        _nodes.AddRange(added);
        _listed.AddRange(added);
        SetLinks();
        Publish();
        foreach (VirtualNode node in added) _network.Listen(node.Member, node.Node.Handler);
        await Task.WhenAll(added.Select(node => node.Node.JoinAsync()));
        await SettleAsync();
        return added;
    }

    /// <summary>Waits until no slot moves, or for a minute if faults prevent that.</summary>
    private async Task SettleAsync()
    {
        TimeSpan end = _time.Elapsed + TimeSpan.FromMinutes(1);
        do
        {
            await StepAsync();
        }
        while (_time.Elapsed < end
            && Nodes.Any(node => node.Node.Statistics.Handoff is not { SlotsLeaving: 0, SlotsAwaited: 0 }));
    }

    private Task StepAsync() => AdvanceAsync(TimeSpan.FromMilliseconds(100));

    private VirtualNode Own(VirtualNode node) =>
        _nodes.Contains(node)
            ? node
            : throw new ArgumentException("The node does not belong to this cluster.", nameof(node));

    private void End(VirtualNode node)
    {
        node.HasEnded = true;
        Freeze(node);
    }

    private void Drop(VirtualNode node)
    {
        if (_listed.Remove(node) && _listed.Count > 0) Publish();
    }

    private void Publish()
    {
        var members = new MembershipSnapshot(_listed.Select(node => node.Member));
        foreach (VirtualNode node in Nodes) node.Members.Set(members);
    }

    private void SetLinks()
    {
        foreach ((VirtualNode from, VirtualNode to) in _nodes.SelectMany(_ => _nodes, ValueTuple.Create))
        {
            _network.Set(from.Member, to.Member, LinkOf(from, to));
        }
    }

    private InProcessLink LinkOf(VirtualNode from, VirtualNode to) =>
        from.HasEnded || _cuts.Contains((from, to)) ? InProcessLink.Silent
        : to.HasEnded ? InProcessLink.Refused
        : from.Clock.IsFrozen || to.Clock.IsFrozen ? InProcessLink.Held
        : InProcessLink.Up;
}
