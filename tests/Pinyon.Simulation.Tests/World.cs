using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Configuration;
using Pinyon.Membership.Gossip;
using Pinyon.Messages;
using Pinyon.Simulation.Tests.Transactions;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Histories;
using Pinyon.TestKit.Network;

namespace Pinyon.Simulation.Tests;

/// <summary>Nodes in one process, in virtual time, whose messages are delayed and reordered.</summary>
internal sealed class World : IAsyncDisposable
{
    /// <summary>The common prefix of all keys.</summary>
    public const string KeyPrefix = "hot-";

    public const string DefaultGroup = PinyonNodeOptions.DefaultGroup;

    /// <summary>The share of messages that are slow if <see cref="Scenario.HasFewSlowMessages"/> is set.</summary>
    private const double SlowMessageShare = 0.15;

    /// <summary>The max delay of the other messages, as a share of <see cref="MaxMessageDelay"/>.</summary>
    private const double FastMessageDelayShare = 0.05;

    /// <summary>
    /// The max message delay with peer connections. A ping over a new connection takes six messages. With longer delays
    /// the ping would miss its one-second timeout, and every member would be considered lost.
    /// </summary>
    private static readonly TimeSpan MaxConnectionDelay = TimeSpan.FromMilliseconds(150);

    /// <summary>
    /// The max delay of a ping and of its reply without peer connections. A slower ping would be a failure, so only
    /// other messages take longer.
    /// </summary>
    private static readonly TimeSpan MaxPingDelay = Guarantees.DetectionTime / 2;

    /// <summary>The time after which a node that finds no other members starts alone.</summary>
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan JoinStep = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The time after which no client waits for a stopped process, so that its timers can be stopped.
    /// </summary>
    private static readonly TimeSpan StoppedProcessLifetime = TimeSpan.FromSeconds(10);

    private readonly ManualTimeProvider _time;
    private readonly HistoryRecorder _history;
    private readonly ISimulatedNetwork _network;
    private readonly SimulatedGossip _gossip;
    private readonly SimulatedNode[] _nodes;
    private readonly List<SimulatedNode> _stopped = [];
    private readonly Dictionary<string, int> _appends = [];
    private long _values = 100;

    public World(Scenario scenario, ManualTimeProvider time, int seed, HistoryRecorder history, EventLog events)
    {
        Random = new Random(seed);
        UsesConnections = seed % 2 != 0;
        Events = events;
        Keys = [.. Enumerable.Range(1, scenario.Keys * (scenario.Rounds + 1) / 2).Select(i => $"{KeyPrefix}{i}")];
        Scenario = scenario;
        HasOrigin = scenario.Origin is not null;
        HasOneVersion = scenario.HasOneVersion;
        _time = time;
        _history = history;
        bool isTooSlow = UsesConnections && scenario.MaxMessageDelay > MaxConnectionDelay;
        MaxMessageDelay = isTooSlow ? MaxConnectionDelay : scenario.MaxMessageDelay;
        _network = UsesConnections
            ? new SimulatedNetwork(time, NextMessageDelay)
            : new InProcessTransport(time)
            {
                Latency = NextMessageDelay,
                BeforeDelivery = DelayUnlessPingAsync,
                BeforeReply = DelayUnlessPingAsync,
            };
        _gossip = new SimulatedGossip(this);
        Member[] all =
            [.. Enumerable.Range(1, scenario.Nodes).Select(i =>
                new Member($"node{i}", $"node{i}:7946")
                {
                    RunId = scenario.Gossips ? (ulong)i : 0,
                    Zone = scenario.HasZones ? $"zone{i % 2}" : "",
                })];
        _nodes = [.. all.Select(member => Start(member, all))];
        var client = new ClientNodeOptions(Running.Select(node => node.Member.Address));
        Applications = [.. Enumerable.Range(1, scenario.Applications)
            .Select(i => Start(new Member($"app{i}", $"app{i}:1"), all, client: client))];
        Bystanders = new Bystanders(this, time);
        Windows = new FailureWindows(this, [new KeySet(history, HistoryKeys, DefaultGroup), Bystanders.KeySet], time);
        Changes = new MemberChanges(this);
        Origins = new OriginChecker(this, history);
    }

    public Scenario Scenario { get; }

    /// <summary>The latest process at each node index. A process may have stopped.</summary>
    public IReadOnlyList<SimulatedNode> Nodes => _nodes;

    /// <summary>The processes that are clients of the cluster.</summary>
    public IReadOnlyList<SimulatedNode> Applications { get; }

    /// <summary>The processes through which requests can be made.</summary>
    public IEnumerable<SimulatedNode> Callers => Running.Concat(Applications);

    public TimeSpan Now => _time.Elapsed;

    public FailureWindows Windows { get; }

    public Bystanders Bystanders { get; }

    public MemberChanges Changes { get; }

    public OriginChecker Origins { get; }

    /// <summary>The only source of randomness.</summary>
    public Random Random { get; }

    /// <summary>
    /// Whether nodes use the real protocols. If false, each message is delivered independently and may overtake any
    /// other.
    /// </summary>
    public bool UsesConnections { get; }

    /// <summary>The longest delay of one message.</summary>
    public TimeSpan MaxMessageDelay { get; }

    /// <summary>The longest time that a ping takes in a healthy network, including a new connection.</summary>
    public TimeSpan MaxPingTime => (UsesConnections ? 6 : 2) * MaxNetworkDelay;

    /// <summary>The part of <see cref="MaxMessageDelay"/> that applies to pings too.</summary>
    private TimeSpan MaxNetworkDelay => MaxMessageDelay < MaxPingDelay ? MaxMessageDelay : MaxPingDelay;

    /// <summary>The faults and member losses so far.</summary>
    public EventLog Events { get; }

    /// <summary>The keys of all rounds.</summary>
    public IReadOnlyList<string> Keys { get; }

    /// <summary>The keys of all rounds, with their twins.</summary>
    private string[] HistoryKeys => [.. Scenario.HasPipelines ? Keys.SelectMany(Twins.WithTwin) : Keys];

    /// <inheritdoc cref="Scenario.MaxFaultDuration"/>
    public TimeSpan MaxFaultDuration => Scenario.MaxFaultDuration;

    /// <summary>Whether groups have a loader.</summary>
    public bool HasOrigin { get; }

    /// <summary>Whether a value has one version only.</summary>
    public bool HasOneVersion { get; }

    /// <summary>A value that was never written before; the first 899 have three digits.</summary>
    public long NextValue() => ++_values;

    /// <summary>Whether one more append to a key leaves a number of at most 18 digits.</summary>
    public bool MayAppend(string key) => (_appends[key] = _appends.GetValueOrDefault(key) + 1) <= 5;

    public IEnumerable<SimulatedNode> Running => _nodes.Where(node => !node.Process.IsStopped);

    /// <summary>Returns a process that has joined and is not frozen, or null if there is none.</summary>
    public SimulatedNode? FindServingNode()
    {
        SimulatedNode[] serving = [.. Running.Where(node => !node.Time.IsFrozen && !node.IsStarting)];
        return serving.Length == 0 ? null : serving[Random.Next(serving.Length)];
    }

    public SimulatedNode AnyCaller() =>
        Applications.Count > 0 && Random.Next(3) > 0 ? Applications[Random.Next(Applications.Count)] : AnyNode();

    public SimulatedNode AnyNode(SimulatedNode? except = null)
    {
        SimulatedNode[] others = [.. Running.Where(node => node != except)];
        return others[Random.Next(others.Length)];
    }

    /// <summary>
    /// Waits until gossiping nodes have found each other, or until nodes with skewed clocks have exchanged them. A real
    /// host does not serve earlier either.
    /// </summary>
    public async Task BeginAsync()
    {
        if (Scenario.Gossips)
        {
            await Windows.RunChangeAsync(() => Task.CompletedTask);
            await Windows.WhenClosedAsync();
        }
        else if (Scenario.ClockError > TimeSpan.Zero)
        {
            await Task.WhenAll(_nodes.SelectMany(_ => _nodes, (from, to) => from.Node.PingAsync(to.Member.Name)));
        }

        foreach (SimulatedNode application in Applications) await application.Node.JoinAsync();
        await Bystanders.WriteAllAsync();
    }

    /// <summary>Waits for a random time up to a maximum.</summary>
    public Task PauseAsync(TimeSpan max) => Task.Delay(UpTo(max), _time);

    /// <summary>Advances the time.</summary>
    public Task PassAsync(TimeSpan span) => Task.Delay(span, _time);

    /// <summary>
    /// Returns the process that replaced <paramref name="node"/>, or any running process if there is none.
    /// </summary>
    public SimulatedNode NodeAfter(SimulatedNode node) =>
        Callers.FirstOrDefault(each => each.Member.Name == node.Member.Name) ?? AnyNode();

    public SimulatedNode NodeOf(Member member) => _nodes.Single(node => node.Member == member);

    public void SetLink(SimulatedNode from, SimulatedNode to, InProcessLinkState link, bool isBothWays)
    {
        _network.SetLink(from.Member, to.Member, link);
        _gossip.Set(from.Member, to.Member, link);
        if (isBothWays) SetLink(to, from, link, isBothWays: false);
    }

    public void BreakConnections(SimulatedNode one, SimulatedNode other) =>
        _network.BreakConnections(one.Member, other.Member);

    public void Freeze(SimulatedNode node)
    {
        node.Time.Freeze();
        SetLinks(node, InProcessLinkState.Held);
        HoldLinksOfFrozenProcesses();
    }

    /// <summary>
    /// Returns whether a request has failed at a member that was frozen meanwhile, in a world with starved nodes. The
    /// failover guarantee excepts that, because a starved caller or fallback node waits longer for a frozen owner.
    /// </summary>
    public bool IsLateFailover(CacheException error, TimeSpan startedAt) => Scenario.HasStarvedNodes && Running
        .Where(node => node.Time.IsFrozen || node.ThawedAt > startedAt)
        .Any(node => error.Message.Contains($"({node.Member.Address})", StringComparison.Ordinal));

    public void Thaw(SimulatedNode node)
    {
        SetLinks(node, InProcessLinkState.Up);
        node.Time.Thaw();
        node.ThawedAt = _time.Elapsed;
        HoldLinksOfFrozenProcesses();
    }

    /// <summary>Holds the messages between an application and a node while either of them is frozen.</summary>
    public void HoldLinksOfFrozenProcesses(SimulatedNode? except = null)
    {
        foreach (SimulatedNode application in Applications)
        {
            foreach (SimulatedNode node in _nodes.UnionBy(_stopped, each => each.Member.Name))
            {
                bool isHeld = IsFrozen(application) || IsFrozen(node);
                SetLink(application, node, isHeld ? InProcessLinkState.Held : InProcessLinkState.Up, isBothWays: true);
            }
        }

        bool IsFrozen(SimulatedNode node) => node != except && node.Time.IsFrozen && !node.Process.IsStopped;
    }

    /// <summary>Stops a process immediately.</summary>
    public void Stop(SimulatedNode node)
    {
        node.Process.Stop();
        _network.StopMember(node.Member);
        _stopped.Add(node);
        _time.CreateTimer(_ => node.Time.Freeze(), state: null, StoppedProcessLifetime, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Starts a process that replaces a stopped one.</summary>
    /// <param name="old">The stopped process.</param>
    /// <param name="member">The new member.</param>
    /// <param name="members">The member list or the seeds of the new member.</param>
    public void Replace(SimulatedNode old, Member member, IReadOnlyList<Member> members)
    {
        Events.Add($"{member.Name} starts");
        _nodes[Array.IndexOf(_nodes, old)] = Start(member, members, joins: true);
        HoldLinksOfFrozenProcesses();
    }

    /// <summary>Throws if a node has broken a rule of requests between members.</summary>
    public void CheckRequests()
    {
        foreach (SimulatedNode node in _nodes.Concat(_stopped)) node.Process.Violation.ShouldBeNull(node.Member.Name);
    }

    public void Visit(Action<SimulatedNode> visitor) => Array.ForEach(_nodes, visitor.Invoke);

    public async ValueTask DisposeAsync()
    {
        foreach (SimulatedNode node in Applications.Concat(_nodes).Concat(_stopped))
        {
            node.Time.Thaw();
            await node.Node.DisposeAsync();
        }
    }

    private SimulatedNode Start(
        Member member, IReadOnlyList<Member> members, bool joins = false, ClientNodeOptions? client = null)
    {
        joins |= Scenario.Gossips;
        var time = new NodeTimeProvider(_time, UpTo(2 * Scenario.ClockError) - Scenario.ClockError);
        var timers = new StarvableTimeProvider(time);
        var process = new SimulatedProcess(_network.CreateTransport(member, time))
        {
            Trace = MessageText.IsWanted ? line => Events.Trace($"{member.Name} {line}") : null,
            Protocol = member.ProtocolVersion,
        };
        IMembershipProvider source = Scenario.Gossips && client is null
            ? new GossipMembership(
                new GossipOptions { Self = member, Seeds = [.. members.Select(each => each.Address)] },
                _gossip.From(member, process),
                timers,
                NullLogger.Instance)
            : new MutableMembership(members);
        var options = new PinyonNodeOptions
        {
            Name = member.Name,
            Membership = source,
            Client = client,
            Transport = process,
            MemoryBytes = Scenario.GroupBytes * (Scenario.SecondGroupReplicas is null ? 1 : 2),
            MemoryPlan = Scenario.MemoryPlan,
            TimeProvider = timers,
            LoggerFactory = new NodeLogger(member.Name, process, Events),
            WaitForJoin = joins,
        };
        Scenario.Configure(options);
        foreach (GroupOptions group in options.Groups)
        {
            group.UseHashTags = Scenario.HasPipelines;
            group.Placement = Scenario.HasSingleOwners ? GroupPlacement.SingleOwner : GroupPlacement.Sharded;
        }

        foreach (GroupOptions group in options.Groups.Where(_ => Scenario.CopiesRepeatedReads))
        {
            group.NearCacheMinReadsPerSecond = double.MaxValue;
            group.NearCacheRepeatedReads = true;
        }

        foreach (GroupOptions group in options.Groups.Where(_ => Scenario.HasMixedSettings))
        {
            group.ReplicaCount = Random.Next(3);
            group.EnableNearCache = Random.Next(4) > 0;
        }

        if (Scenario.Origin is { } origin)
        {
            var loader = new SimulatedLoader(member.Name, process, this, origin, _history, time);
            foreach (GroupOptions group in options.Groups) loader.AddTo(group);
        }

        if (Scenario.SecondGroupReplicas is { } replicas)
        {
            options.Groups.Add(new GroupOptions { Name = Bystanders.SecondGroup, ReplicaCount = replicas });
        }

        var node = new PinyonNode(options);
        if (MessageText.IsWanted) MessageText.Mapping = node.LocalGroups.Find(DefaultGroup)!.SlotMapping;
        node.Api.Procedures.Register(SimulatedProcedure.Name, SimulatedProcedure.Run);
        if (Scenario.NextJobDuration is { } nextDuration)
        {
            AccountProcedure.Register(node, new SimulatedWorkers(time, () => nextDuration(this)));
        }

        process.Handler = node.Handler;
        var started = new SimulatedNode(node, time, source, process) { Timers = timers };
        if (client is not null) return started;
        _network.Listen(member, process);
        _gossip.Listen(started);
        if (joins) _ = JoinAsync(started);
        return started;
    }

    /// <summary>Joins like a real host: the node discovers the other members before it requests its slots.</summary>
    private async Task JoinAsync(SimulatedNode node)
    {
        node.IsStarting = true;
        for (TimeSpan waited = default; waited < JoinTimeout && Scenario.Gossips; waited += JoinStep)
        {
            if (node.Source.Current.Members.Length > 1) break;
            await PassAsync(JoinStep);
        }

        await node.Node.JoinAsync();
        node.IsStarting = false;
    }

    private TimeSpan NextMessageDelay()
    {
        bool isFast = Scenario.HasFewSlowMessages && Random.NextDouble() >= SlowMessageShare;
        return UpTo(isFast ? FastMessageDelayShare * MaxNetworkDelay : MaxNetworkDelay);
    }

    private async ValueTask DelayUnlessPingAsync(Member receiver, PeerRequest request)
    {
        bool isPing = request is { Operation: PeerOperation.RenewReadLease, Header.RingChecksum: 0 };
        if (isPing || MaxMessageDelay == MaxNetworkDelay) return;
        await PauseAsync(MaxMessageDelay - MaxNetworkDelay);
    }

    private void SetLinks(SimulatedNode node, InProcessLinkState link)
    {
        foreach (SimulatedNode other in _nodes.Union(_stopped).Where(other => other.Member.Name != node.Member.Name))
        {
            SetLink(node, other, link, isBothWays: true);
        }
    }

    /// <summary>A random time up to a maximum.</summary>
    public TimeSpan UpTo(TimeSpan max) => max * Random.NextDouble();
}
