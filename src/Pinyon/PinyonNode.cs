using System.Collections.Frozen;
using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Entries;
using Pinyon.Groups;
using Pinyon.Handoff;
using Pinyon.Membership;
using Pinyon.Membership.Gossip;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Budget;
using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon;

/// <summary>One member of a cluster, running in this process.</summary>
public sealed class PinyonNode : IObservedNode, IAsyncDisposable
{
    private const int TickWork = 10_000;

    /// <summary>Ticks from one look for trouble to the next: a second.</summary>
    private const int TicksPerLook = 10;

    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);

    private readonly NodeParts _parts = new();
    private readonly NodeContext _node;
    private readonly ViewPublisher _views;
    private readonly LeaseRenewals _renewals;
    private readonly CurrentMoves _moves = new();
    private readonly SlotTakes _takes;
    private readonly SlotGives _gives;
    private readonly FrozenDictionary<string, GroupOwner> _owners;
    private readonly FrozenDictionary<string, Group> _groups;
    private readonly NodeWatch _watch;
    private readonly IMemberProbe? _probe;
    private int _ticked;
    private volatile bool _isUpkeepFailing;

    /// <summary>Starts a node. Its transport must hand what other members ask to this node.</summary>
    /// <exception cref="ArgumentException">Invalid options; the message says which and why.</exception>
    /// <exception cref="MemoryNotAvailableException">There is not so much memory left.</exception>
    public PinyonNode(PinyonNodeOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        List<string> faults = FaultsOf(options);
        if (faults.Count > 0) throw new ArgumentException(string.Join(' ', faults), nameof(options));
        ThrowIfNotAvailable(options.MemoryBytes);

        var logger = new QuietLogger(options.LoggerFactory.CreateLogger<PinyonNode>());
        try
        {
            NodeMeter meter = _parts.Add(new NodeMeter(options.MeterFactory, options.Name, options.TimeProvider));
            _node = new NodeContext(options.TimeProvider, meter, logger)
            {
                Handoff = new Pace(options.HandoffBytesPerSecond, options.TimeProvider),
            };
            var log = new ClusterLog(_node);
            _views = _parts.Add(new ViewPublisher(options, _node, log));
            _renewals = _parts.Add(new LeaseRenewals(_views, _node));
            _probe = options.Transport as IMemberProbe;
            Budgets = options.Transport.Budgets;
            _owners = options.Groups.ToFrozenDictionary(
                group => group.Name, group => _parts.Add(MakeOwner(group, options)), StringComparer.Ordinal);
            _groups = _owners.Values.ToFrozenDictionary(
                owner => owner.Name, owner => FaceOf(owner, options.RequestTimeout), StringComparer.Ordinal);
            ISlotSource[] sources = [.. _owners.Values.Select(owner => owner.Slots)];
            var refill = new ReplicaRefill(_views, sources, _moves, _node);
            Absences = new Absences(_views, sources, EntryTimes.TombstoneLife, _node);
            _takes = new SlotTakes(_views, refill, Absences, _node, options.WaitsForJoin);
            var given = new GivenSlots(_views);
            _gives = new SlotGives(_views, sources, _moves, refill, Absences, _node)
            {
                Given = given,
                Restarted = new RestartedMembers(_views, sources, given, _node),
                Pace = new BackgroundPace(_node),
            };
            Channels = new Channels(_views, options.RequestTimeout, _node);
            Handler = new PeerService(_owners, _views, _gives, _takes, Budgets.RepliesSent, _node)
            {
                Channels = Channels,
            };
            foreach (GroupOptions group in options.Groups)
            {
                NodeLog.GroupMemory(logger, group.Name, options.MemoryOf(group));
            }

            _watch = new NodeWatch(logger, _node.Counters, this);
            _parts.Add(_node.Meter.Observe(this));
            IViewObserver[] handoff =
                [Absences, _takes, _gives.Pace, _gives, refill, new SpareReplicas(_views, sources, _node)];
            _views.Start([.. _owners.Values.Select(owner => owner.Clears), log, .. handoff]);
            _parts.Add(Ticker.Start(options.TimeProvider, TickInterval, Tick));
        }
        catch
        {
            _ = _parts.DisposeAsync().AsTask();   // nothing is under way yet, so this is over at once
            throw;
        }
    }

    /// <summary>This node, as the others see it.</summary>
    public Member Self => View.Self;

    /// <summary>The members that own slots, this node among them, sorted by name. Suspects own slots like all others,
    /// and are shown as alive; <see cref="IMembership.Current"/> tells them apart.</summary>
    public ImmutableArray<Member> Members => View.Members;

    /// <summary>Fingerprint of the slot table: members that show the same one agree on every key's owner.</summary>
    public ulong Ring => View.Ring;

    /// <summary>
    /// Whether other members have shown another <see cref="Ring"/> for more than 10 s. They have different lists of
    /// members, so reads can be stale and writes can be lost to some of them.
    /// </summary>
    public bool DisagreesOnMembers => _watch.Disagrees;

    /// <summary>What this node did so far towards the others.</summary>
    public NodeStatistics Statistics => new()
    {
        PeerCalls = _node.Counters.PeerCalls.Value,
        PeerErrors = _node.Counters.PeerErrors.Value,
        PeerRequests = _node.Counters.PeerRequests.Value,
        OtherRings = _node.Counters.OtherRings.Value,
        Moved = _node.Counters.Moved.Value,
        Late = _node.Counters.Late.Value,
        LeasesLost = _views.LeasesLost,
        LeaseWaits = _node.Counters.LeaseWaits.Value,
        ClocksAhead = _node.Clock.TimesAhead,
        LinksOpen = View.Count(LinkState.Open),
        LinksDown = View.Count(LinkState.Down),
        LinksUnused = View.Count(LinkState.New),
        MembershipFaults = _node.Counters.MembershipFaults.Value,
        Messages = Budgets.Statistics,
        Port = ReadPort?.Invoke() ?? default,
        Handoff = _gives.Statistics,
        Gossip = (Membership as GossipMembership)?.Statistics ?? default,
    };

    /// <inheritdoc/>
    IEnumerable<KeyValuePair<string, GroupStatistics>> IObservedNode.Groups =>
        _owners.Select(owner => KeyValuePair.Create(owner.Key, owner.Value.Statistics));

    internal ClusterView View => _views.Current;

    internal ViewPublisher Views => _views;

    internal Absences Absences { get; }

    /// <summary>Messages to all members.</summary>
    internal Channels Channels { get; }

    /// <summary>Whether <see cref="LeaveAsync"/> was called.</summary>
    internal bool IsLeaving => _node.IsLeaving;

    /// <summary>Reads the statistics of the port where other members reach it; null before there is one.</summary>
    internal Func<PortStatistics>? ReadPort { get; set; }

    /// <summary>Where the members come from.</summary>
    internal IMembership Membership => _views.Membership;

    /// <summary>The bound on what is in memory of messages, to others and from them.</summary>
    internal MessageBudgets Budgets { get; }

    /// <summary>Where a transport takes the requests of other members.</summary>
    internal IPeerHandler Handler { get; }

    /// <summary>The group of that name.</summary>
    /// <exception cref="ArgumentException">The node was started without such a group.</exception>
    public Group Group(string name) => _groups.TryGetValue(name, out Group? group)
        ? group
        : throw new ArgumentException(
            $"There is no group '{name}'; there is {string.Join(", ", _groups.Keys)}.", nameof(name));

    /// <summary>Who owns a key, by this node's table.</summary>
    public Member OwnerOf(CacheKey key) => View.OwnerOf(key.Slot);

    /// <summary>Asks a member now whether it answers. Requests follow the result at once: they go to a member that is
    /// back, and to the stand-ins of one that is silent for a second. Concurrent calls share a ping.</summary>
    /// <returns>True for this node itself; false for a name that no member has.</returns>
    public async Task<bool> PingAsync(string member, CancellationToken cancellationToken = default) =>
        View.Find(member) is { } link ? await link.AnswersAsync().WaitAsync(cancellationToken) : member == Self.Name;

    /// <summary>
    /// Takes over the keys that this node shall own. Call it when other members can reach the node; until they have
    /// brought everything, they answer in its place.
    /// </summary>
    /// <returns>Completes when it is known who has which keys, which takes 1.5 s at most for a silent member.</returns>
    /// <exception cref="NameTakenException">Another node answers where the list of members has this one.</exception>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        if (Membership is not IJoinedMembership) await ThrowIfNameIsTakenAsync(cancellationToken);
        await _views.CatchUpAsync();
        await _takes.JoinAsync(cancellationToken);
    }

    /// <summary>
    /// Brings all entries to the members that come next, and forwards requests from then on. Call it before the node
    /// ends, while others can still reach it; it gets its keys back when it joins again.
    /// </summary>
    /// <param name="cancellationToken">Ends the wait: what is not there yet is lost with this node.</param>
    public Task LeaveAsync(CancellationToken cancellationToken = default) => _gives.LeaveAsync(cancellationToken);

    /// <summary>Ends the node and returns its memory. Stop everything that still asks it first.</summary>
    public ValueTask DisposeAsync() => _parts.DisposeAsync();

    /// <summary>What this node has and does of a group.</summary>
    internal GroupOwner OwnerFor(string group) => _owners[group];

    // Each group's store asks again for its own share; together they must fit too.
    private static List<string> FaultsOf(PinyonNodeOptions options)
    {
        List<string> faults = [.. options.Validate()];
        if (options.Membership is null) faults.Add($"{nameof(options.Membership)} must not be null.");
        if (options.Transport is null) faults.Add($"{nameof(options.Transport)} must not be null.");
        return faults;
    }

    private static void ThrowIfNotAvailable(long bytes)
    {
        long left = EntryStore.AvailableBytes;
        if (bytes > left)
        {
            throw new MemoryNotAvailableException(
                $"{nameof(PinyonNodeOptions.MemoryBytes)} asks for {bytes} bytes, and only {left} are left.");
        }
    }

    // A list cannot say whether a name is in use, but the member at its address can.
    private async Task ThrowIfNameIsTakenAsync(CancellationToken cancellationToken)
    {
        if (_probe is null || View.Links.IsEmpty) return;
        Member? listed = await _probe.AskAsync(Self.Address, cancellationToken);
        if (listed?.Name == Self.Name && listed.Instance != _node.Instance) throw new NameTakenException(listed);
    }

    private GroupOwner MakeOwner(GroupOptions group, PinyonNodeOptions options) =>
        new(group, options.MemoryOf(group), options.ReplicaTimeout, _views, _moves, _node);

    private Group FaceOf(GroupOwner owner, TimeSpan requestTimeout)
    {
        var caller = new GroupCaller(owner, Budgets.WholeValues, _views, requestTimeout, _node);
        return new Group(
            caller,
            new MemberCalls(owner, _views, _node),
            new KeyExplainer(caller, _views, _node),
            new ScanCalls(caller, _views, _node));
    }

    private void LookForTrouble()
    {
        NodeStatistics now = Statistics;
        _watch.Look(now, Ring, View.TakeOtherRing(), _node.Time.Now);
        if (!IsLeaving) _watch.LogProgress(now.Handoff.SlotsAwaited);
    }

    private void Tick()
    {
        try
        {
            _renewals.Tick();
            foreach (GroupOwner owner in _owners.Values) owner.Tick(TickWork);
            if (Interlocked.Increment(ref _ticked) % TicksPerLook == 0) LookForTrouble();
            _isUpkeepFailing = false;
        }
        catch (Exception fault)
        {
            // In a timer it would end the process. Reported once until a tick succeeds.
            if (!_isUpkeepFailing) NodeLog.UpkeepFailed(_node.Logger, fault);
            _isUpkeepFailing = true;
        }
    }

    /// <summary>What a node has made so far, in its order. All of it is disposed, from the last to the first, whatever
    /// one of them throws.</summary>
    private sealed class NodeParts : IAsyncDisposable
    {
        private readonly Stack<object> _parts = [];
        private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private bool _isEnding;

        public T Add<T>(T part)
            where T : class
        {
            _parts.Push(part);
            return part;
        }

        public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isEnding, true) ? new(_ended.Task) : EndAsync();

        private async ValueTask EndAsync()
        {
            List<Exception> faults = [];
            while (_parts.TryPop(out object? part))
            {
                try
                {
                    if (part is IAsyncDisposable waiting) await waiting.DisposeAsync();
                    else ((IDisposable)part).Dispose();
                }
                catch (Exception fault)
                {
                    faults.Add(fault);
                }
            }

            _ended.SetResult();
            if (faults.Count > 0) throw new AggregateException("Parts of the node did not end well.", faults);
        }
    }
}
