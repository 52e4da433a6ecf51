using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Pinyon.Analysis;
using Pinyon.Blocking;
using Pinyon.Budgets;
using Pinyon.Clients;
using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Diagnostics;
using Pinyon.Groups;
using Pinyon.KeyEvents;
using Pinyon.Membership;
using Pinyon.Membership.Gossip;
using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.Operations.Inbound;
using Pinyon.PubSub;
using Pinyon.Replication;
using Pinyon.Reports;
using Pinyon.Requests;
using Pinyon.Routing;
using Pinyon.Store;
using Pinyon.Timing;
using Pinyon.Transactions;
using Pinyon.Transactions.Snapshots;

namespace Pinyon;

/// <summary>
/// A cache node that runs in this process as one member of a cluster, or as its client. The node provides access to the
/// cache groups. A member also stores its share of the entries.
/// </summary>
/// <example>
/// <code>
/// var node = services.GetRequiredService&lt;PinyonNode&gt;();
/// CacheEntry? user = await node.GetGroup("users").GetAsync("user:42");
/// </code>
/// </example>
public sealed class PinyonNode : INodeStatisticsSource, IAsyncDisposable, IDisposable
{
    private const int MaxWorkPerTick = 10_000;

    /// <summary>The number of maintenance ticks between two health checks, which amounts to one second.</summary>
    private const int TicksPerHealthCheck = 10;

    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);

    private readonly NodeComponents _components = new();
    private readonly NodeContext _node;
    private readonly SharedBudget _memory;
    private readonly ViewPublisher _views;
    private readonly ReadLeaseRenewer _renewals;
    private readonly SlotCoordinator _slots;
    private readonly GroupRegistry _localGroups;
    private readonly LeaseWaiterLimiter _leaseWaiters;
    private readonly ScanPassCache _scanPasses = new();
    private readonly FrozenDictionary<string, CacheGroup> _groups;
    private readonly ConditionalWeakTable<LocalGroup, CacheGroup> _undeclaredGroups = new();
    private readonly ConditionalWeakTable<LocalGroup, CacheGroup>.CreateValueCallback _createUndeclaredGroup;
    private readonly NodeHealthLogger _monitor;
    private readonly MembershipMonitor _membershipMonitor;
    private readonly JoinCondition _joinCondition;
    private readonly ReplicaMonitor _replicaMonitor;
    private readonly IMemberProbe? _probe;
    private readonly ClusterConnector? _connector;
    private int _tickCount;
    private volatile bool _isMaintenanceFailing;
    private volatile bool _hasImportedSlots;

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
        using var scope = CallerContext.Leave();
        ArgumentNullException.ThrowIfNull(options);
        options = options.Clone();
        List<string> errors = Validate(options);
        if (errors.Count > 0) throw new ArgumentException(string.Join(' ', errors), nameof(options));
        ThrowIfMemoryNotAvailable(options.MemoryBytes);
        _memory = new SharedBudget(
            options.MemoryBytes,
            LocalGroup.GetTableBytes(options.MemoryBytes),
            [.. options.Groups.Select(group => group.CapacityShare)]);

        bool isClient = options.Client is not null;
        if (isClient) options.Membership = new MutableMembership([Member.ForClient(options.Name)]);

        // Keep the application's clock for expiration only. All components get the node's clock from the options.
        TimeProvider applicationClock = options.TimeProvider;
        options.TimeProvider = ApplicationClock.GetNodeClock(applicationClock);
        var logger = new NonThrowingLogger(options.LoggerFactory.CreateLogger<PinyonNode>());
        var tasks = new BackgroundTasks(logger);
        try
        {
            NodeMeter meter = _components.Add(new NodeMeter(options.MeterFactory, options.Name, options.TimeProvider));
            _node = new NodeContext(options.TimeProvider, meter, logger)
            {
                Tasks = tasks,
                MemoryPlan = options.MemoryPlan,
                KeyHistory = new KeyHistory(options.MemoryBytes),
                KeyPatterns = new ConfiguredPatterns([.. options.KeyPatterns]),
                MigrationRateLimiter = new ByteRateLimiter(options.MigrationBytesPerSecond, options.TimeProvider),
                EntryTime = applicationClock == options.TimeProvider
                    ? null
                    : new MonotonicTime(new ApplicationClock(applicationClock, options.TimeProvider)),
                StartGate = isClient
                    ? new(() => ConnectAsync(options.Start)) { RefusalSummary = "This client reaches no server." }
                    : new(options.Start),
                IsClient = isClient,
                HasLocalCache = options.HasLocalCache,
                DescribeOption = options.DescribeOption,
            };
            UnixClock = new UnixClock(_node.EntryTime!, options.TimeProvider);
            SnapshotProcedures.Register(_node.Procedures, UnixClock);
            AuditClient.Register(_node.Procedures);
            Replication = new ReplicationContext(_node);
            var log = new ClusterEventLogger(_node);
            _views = _components.Add(new ViewPublisher(options, _node, log));
            _membershipMonitor = new MembershipMonitor(_views, options.MinMembers, _node);
            _joinCondition = new(_views, options.MinMembers, options.Transport as ICredentialProbe, _node);
            _renewals = _components.Add(new ReadLeaseRenewer(_views, _node));
            _probe = options.Transport as IMemberProbe;
            Budgets = options.Transport.Budgets;
            RequestMemory = Budgets.Parent ?? new MemoryBudget(options.MemoryPlan.RequestBytes);
            _node.TransactionMemory = new(options.MemoryPlan.TransactionBytes, parent: RequestMemory, share: 1.0 / 32);
            LocalGroup[] declared =
                [.. options.Groups.Select(group => _components.Add(CreateLocalGroup(group, hasShare: true, options)))];
            _localGroups = _components.Add(new GroupRegistry(
                declared,
                group => CreateLocalGroup(group, hasShare: !DatabaseNames.IsNumbered(group.Name), options),
                hasJoined: isClient || !options.WaitForJoin,
                _views,
                _node));
            Databases = new DatabaseTable(options.Groups, _localGroups);
            _node.Groups = _localGroups;
            _memory.RemoveInvalidatedEntries = RemoveInvalidatedEntries;
            _memory.WriteEvicted = SweepAfterEviction;
            _leaseWaiters = new LeaseWaiterLimiter(options.MemoryPlan.LeaseWaiters);
            _groups = declared.ToFrozenDictionary(
                localGroup => localGroup.Name,
                localGroup => CreateCacheGroup(localGroup, options.RequestTimeout),
                StringComparer.Ordinal);
            _createUndeclaredGroup = localGroup => CreateCacheGroup(localGroup, options.RequestTimeout);
            _slots = _components.Add(new SlotCoordinator(
                _views, _localGroups.SlotScanners, _localGroups.InvalidateCopiesAsync, Replication, _node));
            _views.Initialize(_slots, isClient ? new SlotStates(SlotSet.Empty, SlotSet.Empty) : View.States);
            if (!isClient && !options.WaitForJoin) _slots.StartAsFounder();
            _localGroups.SetStoredSlots(View.States.Stored);
            _localGroups.OnReplicaCountsChanged = _slots.OnGroupsChanged;
            _replicaMonitor = new ReplicaMonitor(
                _views,
                _localGroups.SlotScanners.Select(scanner => scanner.Counts),
                pingsReplicas: Membership is not GossipMembership,
                _node);
            Channels = new PubSubService(_views, options.RequestTimeout, _node);
            KeyEvents = new KeyEventHub(Databases.FindNumber, Channels, _views, _node);
            _localGroups.OnCreated = KeyEvents.Add;
            Array.ForEach(declared, KeyEvents.Add);
            Reporter = new MemberReporter(options, _localGroups, _views, _slots, Replication.Outages, _node);
            Reports = new ReportCollector(Reporter, _views, _node);
            Refusals = new RefusalMonitor(_node.Time);
            Confirmer = new ReplicaConfirmer(_localGroups, _views, _slots, _node);
            Handler = new PeerRequestHandler(_localGroups, _views, _slots, Budgets.RepliesSent, _node)
            {
                Channels = Channels,
                KeyEvents = KeyEvents,
                Reporter = Reporter,
                Confirmer = Confirmer,
            };
            if (options.Client is { } client) _node.Connector = _connector = CreateConnector(client);
            foreach (GroupOptions group in isClient ? [] : options.Groups)
            {
                NodeLog.GroupMemory(logger, group.Name, GetLocalGroup(group.Name).Statistics.BudgetBytes);
            }

            _monitor = new NodeHealthLogger(logger, this, options.DescribeOption);
            _components.Add(_node.Meter.CreateInstruments(this));
            _views.Start([_localGroups, log, _slots, KeyEvents, KeyEvents.Notifier, Confirmer]);
            _components.Add(Ticker.Start(options.TimeProvider, TickInterval, Tick));
            _components.Add(tasks);
        }
        catch
        {
            // Dispose the components created so far. None has started any work, so this completes without being
            // awaited.
            tasks.Observe(_components.DisposeAsync().AsTask());
            throw;
        }
    }

    /// <summary>This node's identity and address, as other members see them.</summary>
    public Member Self => View.Self;

    /// <summary>
    /// The members that own slots, sorted by name and including this node. Suspected members still own their slots and
    /// are listed as alive; use <see cref="IMembershipProvider.Current"/> to see their real state.
    /// </summary>
    public ImmutableArray<Member> Members => View.Members;

    /// <summary>
    /// A checksum of this node's slot table. Members with the same checksum agree on the owner of every key.
    /// </summary>
    public ulong RingChecksum => View.RingChecksum;

    /// <summary>
    /// Whether other members have reported a different <see cref="RingChecksum"/> for more than 10 seconds. The member
    /// lists then differ, so reads can be stale and some members can miss writes.
    /// </summary>
    public bool HasRingMismatch => _monitor.HasRingMismatch;

    /// <inheritdoc cref="NodeContext.Procedures"/>
    internal ProcedureTable Procedures => _node.Procedures;

    /// <summary>Converts between the expiration times of this node's entries and Unix times.</summary>
    internal UnixClock UnixClock { get; }

    /// <summary>A snapshot of this node's statistics on peer traffic, membership and slot migration.</summary>
    public NodeStatistics Statistics => new()
    {
        BudgetBytes = _memory.Bytes,
        PeerCalls = _node.Counters.PeerCalls.Value,
        PeerErrors = _node.Counters.PeerErrors.Value,
        PeerRequests = _node.Counters.PeerRequests.Value,
        RingMismatches = _node.Counters.RingMismatches.Value,
        Redirects = _node.Counters.Redirects.Value,
        WritesPastDeadline = _node.Counters.WritesPastDeadline.Value,
        LeasesLost = _views.LeasesLost,
        LeaseWaits = _node.Counters.LeaseWaits.Value,
        ClocksAhead = _node.Clock.TimesAhead,
        LinksOpen = View.CountLinks(LinkState.Open),
        LinksDown = View.CountLinks(LinkState.Down),
        LinksSlow = Reporter.LinkMonitor.SlowLinks.Count,
        LinksUnused = View.CountLinks(LinkState.New),
        MembershipErrors = _node.Counters.MembershipErrors.Value,
        Messages = Budgets.Statistics,
        PeerPort = ReadPeerPortStatistics?.Invoke() ?? default,
        Migration = _slots.Statistics,
        UnderReplicatedSlots = _replicaMonitor.UnderReplicatedSlots,
        Gossip = (Membership as GossipMembership)?.Statistics ?? default,
    };

    /// <inheritdoc/>
    IEnumerable<KeyValuePair<string, GroupStatistics>> INodeStatisticsSource.Groups =>
        _localGroups.All.Select(localGroup => KeyValuePair.Create(localGroup.Name, localGroup.Statistics));

    /// <inheritdoc/>
    IEnumerable<PatternCount> INodeStatisticsSource.PatternCounts =>
        _localGroups.All.SelectMany(localGroup => PatternMetrics.Read(localGroup.Name, localGroup.Analyzer));

    /// <inheritdoc cref="GroupRegistry.Problem"/>
    internal string? GroupProblem => _localGroups.Problem;

    /// <inheritdoc cref="ReplicaMonitor.Problem"/>
    internal string? ReplicaProblem => _replicaMonitor.Problem;

    /// <inheritdoc cref="UnstoredCopyCounter.Problem"/>
    internal string? UnstoredCopyProblem =>
        _localGroups.All.Select(group => group.UnstoredCopies.Problem).OfType<string>().FirstOrDefault();

    /// <inheritdoc cref="FullGroupMonitor.Problem"/>
    internal string? FullGroupProblem =>
        _localGroups.All.Select(group => group.FullGroupMonitor.Problem).OfType<string>().FirstOrDefault();

    /// <summary>One health message for each group whose origin is failing or overloaded.</summary>
    internal IEnumerable<string> OriginProblems =>
        _localGroups.All.Select(group => group.OriginProblem).OfType<string>();

    /// <inheritdoc cref="GroupRegistry.All"/>
    internal IEnumerable<LocalGroup> LocalGroups => _localGroups.All;

    /// <summary>The groups that the database numbers of the Redis protocol stand for.</summary>
    internal DatabaseTable Databases { get; }

    /// <summary>The names of the groups to list for clients: the declared groups, and the databases in use.</summary>
    internal IEnumerable<string> GroupNames =>
        _groups.Keys.Union(DatabaseNames.All.Skip(1).Where(_localGroups.IsKnown), StringComparer.Ordinal);

    internal ClusterView View => _views.Current;

    internal ViewPublisher Views => _views;

    /// <summary>The addresses at which cluster-aware Redis clients reach the members.</summary>
    internal ClientAddressDirectory ClientAddresses => field ??= new(_views, Reports, _node);

    internal ReplicationContext Replication { get; }

    /// <summary>The publish/subscribe service that broadcasts messages to all members.</summary>
    internal PubSubService Channels { get; }

    /// <summary>Reports the changes of keys as keyspace notifications, and to clients that cache values.</summary>
    internal KeyEventHub KeyEvents { get; }

    /// <inheritdoc cref="PinyonNodeOptions.MemoryPlan"/>
    internal MemoryPlan MemoryPlan => _node.MemoryPlan;

    /// <summary>Creates the report that describes this node to operators.</summary>
    internal MemberReporter Reporter { get; }

    /// <summary>Collects the reports of all members.</summary>
    internal ReportCollector Reports { get; }

    /// <summary>Receives the refusals of the front ends' connection limits.</summary>
    internal RefusalMonitor Refusals { get; }

    internal ReplicaConfirmer Confirmer { get; }

    internal BackgroundTasks Tasks => _node.Tasks;

    internal TimeProvider Time => _node.TimeProvider;

    internal SlotSet ServedSlots => View.ServedSlots;

    /// <summary>The maintenance of front ends. It runs ten times a second, and must not block.</summary>
    internal Action? OnTick { get; set; }

    /// <summary>Hands a front end's state to the other members. A graceful leave waits for it.</summary>
    internal Func<CancellationToken, Task>? OnLeaving { get; set; }

    /// <inheritdoc cref="NodeContext.OnHashImported"/>
    internal Action<string, CacheKey>? OnHashImported
    {
        get => _node.OnHashImported;
        set => _node.OnHashImported = value;
    }

    /// <summary>Whether <see cref="LeaveAsync"/> has been called.</summary>
    internal bool IsLeaving => _node.IsLeaving;

    /// <summary>The callback that reads the peer port's statistics, or null while the node has no peer port.</summary>
    internal Func<PeerPortStatistics>? ReadPeerPortStatistics { get; set; }

    /// <summary>The record of contacts with nodes of other clusters, or null while the node has no peer port.</summary>
    internal ForeignNodeLog? ForeignNodes { get; set; }

    /// <summary>
    /// A health message about a foreign node that has recently answered where this node expects a member, or null.
    /// </summary>
    internal string? ForeignNodeProblem => ForeignNodes?.Problem is { } problem
        ? $"{problem} No data is exchanged with it. Check the cluster name and the configured addresses."
        : null;

    /// <inheritdoc cref="MembershipMonitor.Problem"/>
    internal string? MembershipProblem => _membershipMonitor.Problem;

    /// <summary>Why this member cannot join its cluster, or null. A client never waits to join.</summary>
    internal string? JoinObstacle => IsClient ? null : _node.StartGate.Obstacle;

    /// <inheritdoc cref="NodeContext.IsClient"/>
    internal bool IsClient => _node.IsClient;

    /// <inheritdoc cref="IDiscoveryHealth.IsSeparated"/>
    internal bool IsSeparated => Membership is IDiscoveryHealth { IsSeparated: true };

    /// <summary>The membership provider that supplies the member list.</summary>
    internal IMembershipProvider Membership => _views.Membership;

    /// <summary>The limits on memory used by messages that are sent to and received from other members.</summary>
    internal MessageBudgets Budgets { get; }

    /// <inheritdoc cref="NodeContext.TransactionMemory"/>
    internal MemoryBudget TransactionMemory => _node.TransactionMemory;

    /// <inheritdoc cref="MemoryPlan.RequestBytes"/>
    internal MemoryBudget RequestMemory { get; }

    /// <summary>The handler to which the transport passes requests from other members.</summary>
    internal IPeerHandler Handler { get; }

    /// <summary>Returns the cache group named <paramref name="name"/>.</summary>
    /// <remarks>
    /// The Redis databases <c>db1</c> to <c>db15</c> need no declaration if a member has the group <c>default</c>.
    /// </remarks>
    /// <exception cref="ArgumentException">The node has no group with that name.</exception>
    public CacheGroup GetGroup(string name) => OpenGroup(name) ?? throw new ArgumentException(
        $"There is no group '{name}'. Available groups: {string.Join(", ", _groups.Keys)}.", nameof(name));

    /// <summary>Returns the member that owns <paramref name="key"/> according to this node's slot table.</summary>
    /// <remarks>
    /// The owner is the same in all groups without <see cref="GroupOptions.UseHashTags"/>. For a group with hash tags,
    /// use <see cref="CacheGroup.GetOwner"/>.
    /// </remarks>
    public Member GetOwner(CacheKey key) => View.GetAssignedOwner(key.WithHashTags(useHashTags: false).Slot);

    /// <summary>
    /// Pings a member and updates request routing at once: requests return to a member that has recovered, and go to
    /// fallback nodes if the member does not reply within a second. Concurrent calls share one ping.
    /// </summary>
    /// <returns>True if the member replied or is this node; false if the member is unreachable or unknown.</returns>
    public async Task<bool> PingAsync(string member, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        return View.FindLink(member) is { } link
            ? await link.ProbeAsync().WaitAsync(cancellationToken)
            : member == Self.Name;
    }

    /// <summary>
    /// Starts importing the slots that are assigned to this node. Call this method once other members can reach the
    /// node. The previous owners serve each slot until its entries have been migrated.
    /// </summary>
    /// <returns>
    /// A task that completes when the current owner of every slot is known. An unresponsive member delays the task by
    /// a few seconds. The task also completes if the node reaches too few members, or if they refuse its credentials.
    /// The node then joins as soon as it can, and until then fails writes with <see cref="CacheFailure.NotJoined"/>.
    /// </returns>
    /// <exception cref="NameConflictException">
    /// Another node with this node's name is already running at the address in the member list.
    /// </exception>
    /// <exception cref="InvalidOperationException">
    /// A running member has one of this node's groups with a different <see cref="GroupOptions.UseHashTags"/>.
    /// </exception>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        if (_node.StartGate.Obstacle is not null) return;
        if (_connector is not null)
        {
            await _connector.StartAsync(cancellationToken);
            _localGroups.CompleteJoin();
            return;
        }

        if (Membership is not IJoinableMembershipProvider) await ThrowIfNameIsTakenAsync(cancellationToken);
        await _views.RefreshAsync();
        bool mayJoin = _slots.HasStarted || await _joinCondition.CheckAsync(cancellationToken);
        if (mayJoin) await JoinNowAsync(cancellationToken);
        else _node.Tasks.Run(() => JoinLaterAsync(_node.Tasks.Stopping));
    }

    private async Task JoinLaterAsync(CancellationToken cancellationToken)
    {
        await _joinCondition.WaitAsync(cancellationToken);
        if (!IsLeaving) await JoinNowAsync(cancellationToken);
    }

    private async Task JoinNowAsync(CancellationToken cancellationToken)
    {
        await _slots.JoinAsync(cancellationToken);
        _localGroups.CompleteJoin();
        _node.StartGate.Open();
    }

    /// <summary>
    /// Migrates all entries to the members that take over this node's slots, and sends requests to those members from
    /// then on. Call this method before disposing the node, while other members can still reach it. The node gets its
    /// slots back when it joins again.
    /// </summary>
    /// <param name="cancellationToken">
    /// Stops waiting for the migration. Entries that have not been migrated are lost when the node stops.
    /// </param>
    public Task LeaveAsync(CancellationToken cancellationToken = default) =>
        LeaveUntilStalledAsync(Timeout.InfiniteTimeSpan, cancellationToken);

    /// <inheritdoc cref="SlotCoordinator.LeaveAsync"/>
    internal Task LeaveUntilStalledAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var scope = CallerContext.Leave();
        Task migration = _connector?.LeaveAsync() ?? MigrateAsync();
        return OnLeaving is null ? migration : Task.WhenAll(migration, OnLeaving(cancellationToken));

        async Task MigrateAsync()
        {
            await _slots.LeaveAsync(timeout, cancellationToken);
            await _views.Clients.SendTopologyAsync();
        }
    }

    /// <summary>Stops the node and frees its memory. Stop all code that uses the node first.</summary>
    public ValueTask DisposeAsync()
    {
        using var scope = CallerContext.Leave();
        return _components.DisposeAsync();
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose() => BlockingCall.Dispose(this);

    /// <summary>Runs <paramref name="action"/> when this node has joined and imported its slots.</summary>
    internal void WhenReady(Action action)
    {
        _node.Tasks.Observe(RunAsync());

        async Task RunAsync()
        {
            await _node.StartGate.Opened;
            while (!HasImportedInitialSlots()) await Task.Delay(TickInterval, _node.TimeProvider, _node.Tasks.Stopping);
            if (!IsLeaving) action();
        }
    }

    /// <summary>Returns the local storage and request handling of the group named <paramref name="group"/>.</summary>
    internal LocalGroup GetLocalGroup(string group) =>
        _localGroups.Find(group) ?? throw new ArgumentException($"There is no group '{group}'.", nameof(group));

    /// <summary>Returns a declared group or a database, or null. Creates a database that is not in use yet.</summary>
    internal CacheGroup? OpenGroup(string name)
    {
        if (_groups.TryGetValue(name, out CacheGroup? declared)) return declared;
        using var scope = CallerContext.Leave();
        return _localGroups.OpenDatabase(name) is { } database
            ? _undeclaredGroups.GetValue(database, _createUndeclaredGroup)
            : null;
    }

    /// <summary>Returns a declared group or a database that some member uses, or null.</summary>
    internal CacheGroup? FindGroup(string name) =>
        _groups.ContainsKey(name) || _localGroups.IsKnown(name) ? OpenGroup(name) : null;

    /// <summary>Returns a group that only other members or clients declare, or null.</summary>
    internal CacheGroup? OpenUndeclaredGroup(string name) => _localGroups.FindOrCreate(name) is { } group
        ? _undeclaredGroups.GetValue(group, _createUndeclaredGroup)
        : null;

    /// <summary>Returns whether this node's own options name a group.</summary>
    internal bool IsDeclared(string group) => _groups.ContainsKey(group);

    /// <summary>
    /// Returns whether this node has received the slots that were assigned to it when it joined. Once true, the result
    /// stays true during the imports that later membership changes cause.
    /// </summary>
    internal bool HasImportedInitialSlots()
    {
        if (!_hasImportedSlots && !_slots.MayShareSlots() && View.States.Importing.IsEmpty) _hasImportedSlots = true;
        return _hasImportedSlots;
    }

    private static List<string> Validate(PinyonNodeOptions options)
    {
        List<string> errors = [.. options.Validate()];
        if (options.Transport is null) errors.Add($"{nameof(options.Transport)} must not be null.");
        return errors;
    }

    // Throws if the memory budget of all groups together exceeds the available memory.
    private static void ThrowIfMemoryNotAvailable(long bytes)
    {
        long available = EntryStore.AvailableBytes;
        if (bytes > available)
        {
            throw new MemoryNotAvailableException(
                $"{nameof(PinyonNodeOptions.MemoryBytes)} is {bytes} bytes, but only {available} bytes are available.");
        }
    }

    // Throws if another process with this node's name is already running. A static member list cannot detect that, so
    // this method asks the process at this node's listed address for its run ID, and compares it with its own.
    private async Task ThrowIfNameIsTakenAsync(CancellationToken cancellationToken)
    {
        if (_probe is null || View.Links.IsEmpty) return;
        Member? listed = await _probe.ProbeAsync(Self.Address, cancellationToken);
        if (listed?.Name == Self.Name && listed.RunId != _node.RunId) throw new NameConflictException(listed);
    }

    // Runs before each request of a client that is not connected.
    private async Task ConnectAsync(Func<Task>? start)
    {
        await (start?.Invoke() ?? JoinAsync());
        await _connector!.CatchUpAsync();
    }

    private ClusterConnector CreateConnector(ClientOptions options)
    {
        var discovery = new ServerDiscovery(options, _views, _node);
        var connector = new ClusterConnector(discovery, (MutableMembership)Membership, _views, _node);
        connector.Handler = new ClientRequestHandler(connector, _localGroups, Channels, _node)
        {
            Reporter = Reporter,
            Budget = Budgets.RepliesSent,
        };
        return connector;
    }

    private LocalGroup CreateLocalGroup(GroupOptions group, bool hasShare, PinyonNodeOptions options) =>
        new(group, _memory, hasShare, options.ReplicaTimeout, _views, Replication, _node);

    private CacheGroup CreateCacheGroup(LocalGroup localGroup, TimeSpan requestTimeout)
    {
        var router = new RequestRouter(localGroup, Budgets.Reassembly, _views, requestTimeout, _node)
        {
            LeaseWaiters = _leaseWaiters,
        };
        if (localGroup.Options.AuditRatio > 0) router.Audits = new AuditClient(router, _node);

        var scanner = new ClusterScanner(router, _scanPasses, _views);
        return new CacheGroup(
            router,
            new Broadcaster(localGroup, _views, _node),
            new KeyExplainer(router, _views, _node),
            scanner,
            new KeyLister(scanner, _views),
            router.Leases);
    }

    // Sweeps every group, because the invalidated entries of any group count against the node's limit on unevictable
    // entries.
    private bool RemoveInvalidatedEntries()
    {
        bool hasRemoved = false;
        foreach (LocalGroup group in _localGroups.All) hasRemoved |= group.RemoveInvalidatedEntries();
        return hasRemoved;
    }

    private void SweepAfterEviction(long writtenBytes)
    {
        foreach (LocalGroup group in _localGroups.All) group.SweepAfterEviction(writtenBytes);
    }

    private void CheckHealth()
    {
        _localGroups.Maintain();
        NodeStatistics now = Statistics;
        _monitor.Check(now, RingChecksum, View.TakeRingMismatch(), _node.Time.Now);
        _membershipMonitor.Check();
        _replicaMonitor.Check();
        Reporter.ClientLoads.Tick();
        KeyEvents.Notifier.RepeatSetting();
        if (_node.StartGate.IsOpen) HasImportedInitialSlots(); // Records the import even if no probe asks.
        if (_slots.HasStarted && !IsLeaving) _monitor.LogImportProgress(now.Migration.SlotsImporting);
    }

    private void Tick()
    {
        try
        {
            _node.KeyHistory.Tick(_node.EntryTime.Now);
            _slots.Tick();
            _views.Tick();
            _views.Clients.Tick();
            _connector?.Tick();
            _renewals.Tick();
            KeyEvents.Tick();
            foreach (LocalGroup localGroup in _localGroups.All) localGroup.Tick(MaxWorkPerTick);
            _memory.Tick();
            OnTick?.Invoke();
            if (Interlocked.Increment(ref _tickCount) % TicksPerHealthCheck == 0) CheckHealth();
            _isMaintenanceFailing = false;
        }
        catch (Exception exception)
        {
            // Log the exception instead of rethrowing it, because an exception from a timer callback would terminate
            // the process. In a series of failures, log only the first.
            if (!_isMaintenanceFailing) NodeLog.MaintenanceFailed(_node.Logger, exception);
            _isMaintenanceFailing = true;
        }
    }

    /// <summary>
    /// Owns the node's components and disposes them in reverse order of creation, even if some of them throw.
    /// </summary>
    private sealed class NodeComponents : IAsyncDisposable
    {
        private readonly Stack<object> _components = [];
        private readonly TaskCompletionSource _disposed = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private bool _isDisposing;

        public T Add<T>(T component)
            where T : class
        {
            _components.Push(component);
            return component;
        }

        public ValueTask DisposeAsync() =>
            Interlocked.Exchange(ref _isDisposing, true) ? new(_disposed.Task) : DisposeAllAsync();

        private async ValueTask DisposeAllAsync()
        {
            List<Exception> errors = [];
            while (_components.TryPop(out object? component))
            {
                try
                {
                    if (component is IAsyncDisposable asyncDisposable) await asyncDisposable.DisposeAsync();
                    else ((IDisposable)component).Dispose();
                }
                catch (Exception exception)
                {
                    errors.Add(exception);
                }
            }

            _disposed.SetResult();
            if (errors.Count > 0) throw new AggregateException("Failed to dispose parts of the node.", errors);
        }
    }
}
