using Pinyon.Configuration;
using Pinyon.Testing.InProcess;

namespace Pinyon.Testing;

/// <summary>
/// Runs a cluster of real Pinyon nodes on a single thread in virtual time, for testing code that uses the cache.
/// </summary>
/// <remarks>
/// Whenever the test and all nodes are waiting, time jumps to the next timer. Leases, timeouts and expiration therefore
/// take no real time, and results do not depend on the speed of the machine. Messages pass through the real codec, but
/// no port is opened.
/// </remarks>
/// <example>
/// <code>
/// VirtualCluster.Run(nodes: 3, pinyon => { }, async cluster =>
/// {
///     cluster.Kill(cluster.Nodes[0]);
///     await cluster.AdvanceAsync(TimeSpan.FromSeconds(10));
///     Assert.Equal(2, cluster.Nodes.Count);
/// });
/// </code>
/// </example>
public sealed class VirtualCluster
{
    /// <summary>
    /// The delay before a killed node is removed from the member list. It matches the earliest time at which gossip
    /// detects a failure.
    /// </summary>
    private static readonly TimeSpan FailureDetectionDelay = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long <see cref="HealAsync"/> waits after the network is restored. During this time, lost requests time out,
    /// and nodes that accepted writes in place of an unreachable owner deliver those writes to the owner.
    /// </summary>
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(5);

    private readonly List<VirtualNode> _nodes = [];
    private readonly List<VirtualNode> _members = [];
    private readonly HashSet<(VirtualNode From, VirtualNode To)> _partitionedLinks = [];
    private readonly VirtualTimeContext _run = (VirtualTimeContext)SynchronizationContext.Current!;
    private readonly ManualTimeProvider _time;
    private readonly InProcessTransport _network;
    private readonly Action<PinyonBuilder> _configure;

    private VirtualCluster(ManualTimeProvider time, Action<PinyonBuilder> configure)
    {
        _time = time;
        _network = new InProcessTransport(time);
        _configure = configure;
    }

    /// <summary>
    /// The running nodes, in the order in which they were started. Killed and stopped nodes are excluded.
    /// </summary>
    public IReadOnlyList<VirtualNode> Nodes => [.. _nodes.Where(node => !node.IsStopped)];

    /// <summary>The simulated network, on which Pinyon's own tests observe the messages.</summary>
    internal InProcessTransport Network => _network;

    /// <summary>
    /// The cluster's virtual clock. Each node's services include a <see cref="TimeProvider"/> that follows this clock.
    /// </summary>
    public TimeProvider Time => _time;

    /// <summary>
    /// Starts a virtual cluster, runs a test against it on the calling thread, and then disposes the services of all
    /// nodes.
    /// </summary>
    /// <param name="nodes">The initial number of nodes.</param>
    /// <param name="configure">Called for each node to add its groups and services.</param>
    /// <param name="test">The test to run. An exception from the test is rethrown.</param>
    /// <param name="timeout">The virtual time after which the test is considered hung, or null for two hours.</param>
    /// <exception cref="InvalidOperationException">
    /// The test hung, or used another thread outside <see cref="InRealTimeAsync(Func{Task})"/>.
    /// </exception>
    public static void Run(
        int nodes, Action<PinyonBuilder> configure, Func<VirtualCluster, Task> test, TimeSpan? timeout = null)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(nodes);
        ArgumentNullException.ThrowIfNull(configure);
        ArgumentNullException.ThrowIfNull(test);
        TimeSpan testTimeout = timeout ?? TimeSpan.FromHours(2);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(testTimeout, TimeSpan.Zero, nameof(timeout));
        var time = new ManualTimeProvider();
        VirtualTimeContext.Run(time, testTimeout + TimeSpan.FromMinutes(1), () =>
            new VirtualCluster(time, configure).RunAsync(nodes, test, testTimeout));
    }

    /// <summary>
    /// Returns the node that currently owns a key. A killed node remains the owner of its keys for five more seconds.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="group">The key's group, which matters only if it has hash tags or a single owner.</param>
    public VirtualNode GetOwner(CacheKey key, string? group = null)
    {
        string owner = (group is null ? Nodes[0].Node.GetOwner(key) : Nodes[0].GetGroup(group).GetOwner(key)).Name;
        return _nodes.Single(node => node.Name == owner);
    }

    /// <summary>
    /// Advances the virtual clock by <paramref name="time"/>. The nodes' timers and background work run during that
    /// time.
    /// </summary>
    public Task AdvanceAsync(TimeSpan time) => Task.Delay(time, _time);

    /// <summary>
    /// Runs code that needs real I/O or other threads. Until the code completes, virtual time advances no faster than
    /// real time.
    /// </summary>
    public Task InRealTimeAsync(Func<Task> work) => _run.InRealTimeAsync(work);

    /// <summary>
    /// Simulates a network partition that isolates a node: all messages between this node and the other nodes are
    /// dropped until <see cref="HealAsync"/> is called.
    /// </summary>
    public void Partition(VirtualNode node)
    {
        foreach (VirtualNode other in _nodes.Where(other => other != node)) Partition(node, other);
    }

    /// <summary>
    /// Simulates a network partition between two nodes: all messages between them, in both directions, are dropped
    /// until <see cref="HealAsync"/> is called.
    /// </summary>
    public void Partition(VirtualNode first, VirtualNode other)
    {
        _partitionedLinks.UnionWith([(EnsureInCluster(first), EnsureInCluster(other)), (other, first)]);
        UpdateLinks();
    }

    /// <summary>
    /// Simulates a long pause of a node's process: the node's timers do not fire and its messages are held until
    /// <see cref="HealAsync"/> is called.
    /// </summary>
    public void Freeze(VirtualNode node)
    {
        EnsureInCluster(node).Clock.Freeze();
        UpdateLinks();
    }

    /// <summary>
    /// Adds latency to every message to or from a node. A request and its reply together are delayed by twice
    /// <paramref name="delay"/>.
    /// </summary>
    public void Delay(VirtualNode node, TimeSpan delay)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(delay, TimeSpan.Zero);
        _network.Delays[EnsureInCluster(node).Member.Address] = delay;
    }

    /// <summary>
    /// Removes all partitions, freezes and delays, and then advances virtual time by about five seconds so that the
    /// nodes recover.
    /// </summary>
    public async Task HealAsync()
    {
        _partitionedLinks.Clear();
        _network.Delays.Clear();
        foreach (VirtualNode node in Nodes) node.Clock.Thaw();
        UpdateLinks();
        foreach ((VirtualNode from, VirtualNode to) in Nodes.SelectMany(_ => Nodes, ValueTuple.Create))
        {
            if (to.Client is not null) continue;
            while (to.Node.Api.Health.JoinObstacle is null && !await from.Node.PingAsync(to.Name)) await StepAsync();
        }

        await AdvanceAsync(RecoveryTime);
        await WaitForMigrationsAsync();
    }

    /// <summary>
    /// Simulates a crash: the node stops immediately and its entries are lost. The other nodes remove it from their
    /// member lists five seconds later.
    /// </summary>
    public void Kill(VirtualNode node)
    {
        MarkStopped(EnsureInCluster(node));
        _time.CreateTimer(
            _ => RemoveFromMembership(node), state: null, FailureDetectionDelay, Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// Stops a node gracefully. The node migrates its entries to the other nodes before it leaves the cluster.
    /// </summary>
    public async Task StopAsync(VirtualNode node)
    {
        await EnsureInCluster(node).Node.LeaveAsync();
        RemoveFromMembership(node);
        await WaitForMigrationsAsync();
        MarkStopped(node);
    }

    /// <summary>Starts a new node, and waits until the node's slots have been migrated to it.</summary>
    /// <param name="configure">
    /// Configures the new node instead of the cluster's callback, for example to simulate a new version of the
    /// application.
    /// </param>
    public async Task<VirtualNode> AddAsync(Action<PinyonBuilder>? configure = null) =>
        (await StartAsync(1, configure ?? _configure))[0];

    /// <summary>
    /// Starts an instance that uses the cluster as a client, as <see cref="PinyonOptions.Servers"/> does in production.
    /// </summary>
    /// <param name="configure">Configures the client instead of the cluster's callback.</param>
    public async Task<VirtualNode> AddClientAsync(Action<PinyonBuilder>? configure = null)
    {
        var client = new ClientNodeOptions(_members.Select(node => node.Member.Address));
        return (await StartAsync(1, configure ?? _configure, client))[0];
    }

    private async Task RunAsync(int nodes, Func<VirtualCluster, Task> test, TimeSpan timeout)
    {
        try
        {
            await StartAsync(nodes, _configure);
            Task running = TestAsync();
            await Task.WhenAny(running, AdvanceAsync(timeout));
            if (!running.IsCompleted)
            {
                throw new InvalidOperationException(
                    $"The test did not complete within {timeout} of virtual time. Increase its timeout, or wrap code "
                    + $"that needs real I/O or other threads in {nameof(InRealTimeAsync)}.");
            }

            await running;
        }
        finally
        {
            foreach (VirtualNode node in _nodes) await InRealTimeAsync(() => node.DisposeAsync().AsTask());
        }

        // Wrap the test in an async method, so that the returned task always completes on the simulation thread. The
        // test's own task may complete on another thread.
        async Task TestAsync() => await test(this);
    }

    private async Task<VirtualNode[]> StartAsync(
        int count, Action<PinyonBuilder> configure, ClientNodeOptions? client = null)
    {
        VirtualNode[] added = [.. Enumerable.Range(_nodes.Count + 1, count)
            .Select(number => new VirtualNode($"node{number}", _time, _network, client, configure))];
        _nodes.AddRange(added);
        UpdateLinks();
        if (client is null)
        {
            _members.AddRange(added);
            PublishMembership();
            foreach (VirtualNode node in added) _network.Listen(node.Member, node.Node.Handler);
        }

        await Task.Yield(); // Lets the caller partition a new node before that node has reached any member.
        await Task.WhenAll(added.Select(node => node.Node.JoinAsync()));
        await WaitForMigrationsAsync();
        return added;
    }

    /// <summary>
    /// Advances virtual time until no slot migration is in progress, or for at most one minute if injected faults block
    /// the migration.
    /// </summary>
    private async Task WaitForMigrationsAsync()
    {
        TimeSpan deadline = _time.Elapsed + TimeSpan.FromMinutes(1);
        do
        {
            await StepAsync();
        }
        while (_time.Elapsed < deadline
            && Nodes.Any(node => node.Node.Statistics.Migration is not { SlotsMigrating: 0, SlotsImporting: 0 }));
    }

    private Task StepAsync() => AdvanceAsync(TimeSpan.FromMilliseconds(100));

    private VirtualNode EnsureInCluster(VirtualNode node) =>
        _nodes.Contains(node)
            ? node
            : throw new ArgumentException("The node does not belong to this cluster.", nameof(node));

    private void MarkStopped(VirtualNode node)
    {
        node.IsStopped = true;
        Freeze(node);
    }

    private void RemoveFromMembership(VirtualNode node)
    {
        if (_members.Remove(node) && _members.Count > 0) PublishMembership();
    }

    private void PublishMembership()
    {
        var members = new MembershipSnapshot(_members.Select(node => node.Member));
        foreach (VirtualNode node in Nodes) node.Members.Set(members);
    }

    private void UpdateLinks()
    {
        foreach ((VirtualNode from, VirtualNode to) in _nodes.SelectMany(_ => _nodes, ValueTuple.Create))
        {
            _network.SetLink(from.Member, to.Member, GetLinkState(from, to));
        }
    }

    private InProcessLinkState GetLinkState(VirtualNode from, VirtualNode to)
    {
        if (from.IsStopped || _partitionedLinks.Contains((from, to))) return InProcessLinkState.Silent;
        if (to.IsStopped) return InProcessLinkState.Refused;
        if (from.Clock.IsFrozen || to.Clock.IsFrozen) return InProcessLinkState.Held;
        return InProcessLinkState.Up;
    }
}
