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

/// <summary>
/// A cache node that runs in this process as one member of a cluster. The node stores its share of the entries and
/// provides access to the cache groups.
/// </summary>
/// <example>
/// <code>
/// var node = services.GetRequiredService&lt;PinyonNode&gt;();
/// CacheEntry? user = await node.GetGroup("users").GetAsync("user:42");
/// </code>
/// </example>
public sealed class PinyonNode : IObservedNode, IAsyncDisposable
{
    private const int TickWork = 10_000;

    /// <summary>The number of maintenance ticks between two health checks, which amounts to one second.</summary>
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

    /// <summary>Starts a single node that owns all keys and opens no port.</summary>
    /// <remarks>
    /// To start a member of a cluster, use <c>AddPinyon</c> or <c>PinyonHost</c> from the Pinyon.AspNetCore package.
    /// </remarks>
    /// <exception cref="ArgumentException">The options are invalid. The message lists every error.</exception>
    /// <exception cref="InvalidOperationException">
    /// <see cref="PinyonNodeOptions.MemoryBytes"/> exceeds the memory that is available to the process.
    /// </exception>
    /// <example>
    /// <code>
    /// await using var node = new PinyonNode(new PinyonNodeOptions { Name = "node1" });
    /// </code>
    /// </example>
    public PinyonNode(PinyonNodeOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        options = options.Clone();
        List<string> faults = FaultsOf(options);
        if (faults.Count > 0) throw new ArgumentException(string.Join(' ', faults), nameof(options));
        ThrowIfNotAvailable(options.MemoryBytes);

        var logger = new QuietLogger(options.LoggerFactory.CreateLogger<PinyonNode>());
        try
        {
            NodeMeter meter = _parts.Add(new NodeMeter(options.MeterFactory, options.Name, options.TimeProvider));
            _node = new NodeContext(options.TimeProvider, meter, logger)
            {
                Handoff = new Pace(options.MigrationBytesPerSecond, options.TimeProvider),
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
            _takes = new SlotTakes(_views, refill, Absences, _node, options.WaitForJoin);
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

    /// <summary>This node's identity and address, as other members see them.</summary>
    public Member Self => View.Self;

    /// <summary>
    /// The members that own slots, sorted by name and including this node. Suspected members still own their slots and
    /// are listed as alive; use <see cref="IMembership.Current"/> to see their real state.
    /// </summary>
    public ImmutableArray<Member> Members => View.Members;

    /// <summary>
    /// A checksum of this node's slot table. Members with the same checksum agree on the owner of every key.
    /// </summary>
    public ulong Ring => View.Ring;

    /// <summary>
    /// Whether other members have reported a different <see cref="Ring"/> for more than 10 seconds. The member lists
    /// then differ, so reads can be stale and some members can miss writes.
    /// </summary>
    public bool DisagreesOnMembers => _watch.Disagrees;

    /// <summary>A snapshot of this node's statistics on peer traffic, membership and slot migration.</summary>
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

    /// <summary>The publish/subscribe service that broadcasts messages to all members.</summary>
    internal Channels Channels { get; }

    /// <summary>Whether <see cref="LeaveAsync"/> has been called.</summary>
    internal bool IsLeaving => _node.IsLeaving;

    /// <summary>The callback that reads the peer port's statistics, or null while the node has no peer port.</summary>
    internal Func<PortStatistics>? ReadPort { get; set; }

    /// <summary>The membership provider that supplies the member list.</summary>
    internal IMembership Membership => _views.Membership;

    /// <summary>The limits on memory used by messages that are sent to and received from other members.</summary>
    internal MessageBudgets Budgets { get; }

    /// <summary>The handler to which the transport passes requests from other members.</summary>
    internal IPeerHandler Handler { get; }

    /// <summary>Returns the cache group named <paramref name="name"/>.</summary>
    /// <exception cref="ArgumentException">The node has no group with that name.</exception>
    public Group Group(string name) => _groups.TryGetValue(name, out Group? group)
        ? group
        : throw new ArgumentException(
            $"There is no group '{name}'. Available groups: {string.Join(", ", _groups.Keys)}.", nameof(name));

    /// <summary>Returns the member that owns <paramref name="key"/> according to this node's slot table.</summary>
    public Member OwnerOf(CacheKey key) => View.OwnerOf(key.Slot);

    /// <summary>
    /// Pings a member and updates request routing at once: requests return to a member that has recovered, and go to
    /// fallback nodes if the member does not reply within a second. Concurrent calls share one ping.
    /// </summary>
    /// <returns>True if the member replied or is this node; false if the member is unreachable or unknown.</returns>
    public async Task<bool> PingAsync(string member, CancellationToken cancellationToken = default) =>
        View.Find(member) is { } link ? await link.AnswersAsync().WaitAsync(cancellationToken) : member == Self.Name;

    /// <summary>
    /// Starts importing the slots that are assigned to this node. Call this method once other members can reach the
    /// node. The previous owners serve each slot until its entries have been migrated.
    /// </summary>
    /// <returns>
    /// A task that completes when the current owner of every slot is known. An unresponsive member delays the task by
    /// at most 1.5 seconds.
    /// </returns>
    /// <exception cref="NameTakenException">
    /// Another node with this node's name is already running at the address in the member list.
    /// </exception>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        if (Membership is not IJoinedMembership) await ThrowIfNameIsTakenAsync(cancellationToken);
        await _views.CatchUpAsync();
        await _takes.JoinAsync(cancellationToken);
    }

    /// <summary>
    /// Migrates all entries to their next owners, and forwards requests to those owners from then on. Call this method
    /// before disposing the node, while other members can still reach it. The node gets its slots back when it joins
    /// again.
    /// </summary>
    /// <param name="cancellationToken">
    /// Stops waiting for the migration. Entries that have not been migrated are lost when the node stops.
    /// </param>
    public Task LeaveAsync(CancellationToken cancellationToken = default) => _gives.LeaveAsync(cancellationToken);

    /// <summary>Stops the node and frees its memory. Stop all code that uses the node first.</summary>
    public ValueTask DisposeAsync() => _parts.DisposeAsync();

    /// <summary>Returns the local storage and request handling of the group named <paramref name="group"/>.</summary>
    internal GroupOwner OwnerFor(string group) => _owners[group];

    private static List<string> FaultsOf(PinyonNodeOptions options)
    {
        List<string> faults = [.. options.Validate()];
        if (options.Transport is null) faults.Add($"{nameof(options.Transport)} must not be null.");
        return faults;
    }

    // Checks the total budget up front. Each group's store later checks only its own share.
    private static void ThrowIfNotAvailable(long bytes)
    {
        long left = EntryStore.AvailableBytes;
        if (bytes > left)
        {
            throw new MemoryNotAvailableException(
                $"{nameof(PinyonNodeOptions.MemoryBytes)} is {bytes} bytes, but only {left} bytes are available.");
        }
    }

    // A static member list cannot detect a name conflict, so probe this node's own listed address and check that the
    // run ID in the reply belongs to this process.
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
            // An exception that escapes a timer callback would terminate the process. Log only the first failure until
            // a tick succeeds again.
            if (!_isUpkeepFailing) NodeLog.UpkeepFailed(_node.Logger, fault);
            _isUpkeepFailing = true;
        }
    }

    /// <summary>
    /// Owns the node's components and disposes them in reverse order of creation, even if some of them throw.
    /// </summary>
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
            if (faults.Count > 0) throw new AggregateException("Failed to dispose parts of the node.", faults);
        }
    }
}
