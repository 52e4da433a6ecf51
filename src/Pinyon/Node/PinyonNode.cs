using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Pinyon.Analysis;
using Pinyon.ClientNodes;
using Pinyon.Diagnostics;
using Pinyon.Dispatch;
using Pinyon.FrontEnds;
using Pinyon.Groups;
using Pinyon.KeyEvents;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.Placement;
using Pinyon.Procedures;
using Pinyon.PubSub;
using Pinyon.Replication;
using Pinyon.Reports;
using Pinyon.Requests;
using Pinyon.Scans;
using Pinyon.Store;
using Pinyon.Transactions;
using Pinyon.Views;
using Pinyon.Views.Slots;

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
public sealed class PinyonNode : IAsyncDisposable, IDisposable
{
    private const int MaxWorkPerTick = 10_000;

    private const int TicksPerSecond = 10;

    private static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(100);

    private readonly NodeComponents _components = new();
    private readonly SharedBudget _memory;
    private readonly ReadLeaseRenewer _renewals;
    private readonly SlotCoordinator _slots;
    private readonly KeyEventHub _keyEvents;
    private readonly KeyHistory _keyHistory;
    private readonly JoinCondition _joinCondition;
    private readonly ClusterConnector? _connector;
    private long _tickCount;
    private volatile bool _isMaintenanceFailing;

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
        options.ApplyGroupPrefix();
        _memory = new SharedBudget(
            options.MemoryBytes,
            GroupStoreFactory.GetTableBytes(options.MemoryBytes),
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
            // 1. The services that all components share, and the view of the cluster.
            NodeMeter meter = _components.Add(new NodeMeter(options.MeterFactory, options.Name, options.TimeProvider));
            Context = new NodeContext(options.TimeProvider, meter, logger)
            {
                Tasks = tasks,
                EntryTime = applicationClock == options.TimeProvider
                    ? null
                    : new MonotonicTime(new ApplicationClock(applicationClock, options.TimeProvider)),
                IsClient = isClient,
                DescribeOption = options.DescribeOption,
                Application = new(options.ApplicationName, HasGroupPrefix: options.GroupPrefix is not null),
            };
            _components.Add(Context.Workers);
            var localState = new LocalNodeState(Context)
            {
                StartGate = new(isClient ? () => ConnectAsync(options.Start) : options.Start, options.TimeProvider)
                {
                    IsClient = isClient,
                    WaitsForJoin = !isClient && options.WaitForJoin,
                    Application = options.Application,
                    Logger = logger,
                },
                Discovery = IDiscovery.Of(options.Membership),
                HasLocalCache = options.HasLocalCache,
            };
            Replication = new ReplicationContext(options, localState, Context);
            var log = new ClusterEventLogger(localState, Context);
            Views = _components.Add(new ViewPublisher(options, Context, localState, log));
            var membershipMonitor = new MembershipMonitor(Views, options.MinMembers, Context);
            _joinCondition = new(Views, options.MinMembers, options.Transport as IAddressProbe, Context)
            {
                OwnAddress = options is { Membership: not IJoinableMembershipProvider, Transport: IMemberProbe probe }
                    ? new OwnAddressCheck(probe, Views, Context)
                    : null,
            };
            _renewals = _components.Add(new ReadLeaseRenewer(Views, Context));
            Budgets = options.Transport.Budgets;
            MemoryBudget requestMemory = Budgets.Parent ?? new MemoryBudget(options.MemoryPlan.RequestBytes);
            Atomic = new AtomicExecutorFactory(options.MemoryPlan, requestMemory, Views, Context);
            var unixClock = new UnixClock(Context.EntryTime!, options.TimeProvider);
            SnapshotProcedures.Register(Atomic.Procedures, unixClock);
            LoaderAuditor.Register(Atomic.Procedures);

            // 2. The groups: their local parts, and the routers through which callers reach any member.
            _keyHistory = new KeyHistory(options.MemoryBytes);
            var patterns = new ConfiguredPatterns([.. options.KeyPatterns]);
            TrackingMemory = new(options.MemoryPlan.GetTrackingBytes(options.MemoryBytes), parent: requestMemory);
            var shared = new GroupResources(
                _memory, options.MemoryPlan, Replication, options.ReplicaTimeout, _keyHistory, patterns)
            {
                TrackingMemory = TrackingMemory,
                RecentReads = new RecentReadTable(TrackingMemory),
                CopiesRepeatedReads = !isClient && options.RequestTimeout >= RepeatedReadPolicy.MinRequestTimeout,
            };
            LocalGroup[] declared = [.. options.Groups.Select(group =>
                _components.Add(new LocalGroup(group, hasShare: true, parent: null, shared, Atomic, Views, Context)))];
            LocalGroups = _components.Add(new GroupRegistry(
                declared,
                (group, parent) => new(
                    group, hasShare: !DatabaseNames.IsNumbered(group.Name), parent, shared, Atomic, Views, Context),
                hasJoined: isClient || !options.WaitForJoin,
                Views,
                Context)
            {
                ClientGroupDefaults = options.ClientGroupDefaults,
            });
            var databases = new DatabaseTable(options.Groups, LocalGroups);
            _memory.RemoveInvalidatedEntries = LocalGroups.RemoveInvalidatedEntries;
            _memory.WriteEvicted = LocalGroups.SweepAfterEviction;
            CacheGroupTable groups = CreateCacheGroups(declared, options);

            // 3. Slot migration, and the services that span groups.
            _slots = _components.Add(new SlotCoordinator(
                Views, LocalGroups.SlotScanners, LocalGroups.InvalidateCopiesAsync, Replication, options, Context)
            {
                IsFull = () => _memory.IsFull,
                OnOwnCrashReported = _keyHistory.RecordCrash,
            });
            _memory.Filled = () => Context.Tasks.Defer(_slots.AnnounceFullness);
            Views.Initialize(_slots, isClient ? new SlotStates(SlotSet.Empty, SlotSet.Empty) : Views.Current.States);
            if (!isClient && !options.WaitForJoin) _slots.StartAsFounder();
            LocalGroups.SetStoredSlots(Views.Current.States.Stored);
            LocalGroups.OnReplicaCountsChanged = _slots.OnGroupsChanged;
            var replicaMonitor =
                new ReplicaMonitor(Views, LocalGroups.SlotScanners.Select(scanner => scanner.Counts), Context);
            var channels = new PubSubService(Views, options.RequestTimeout, options.MemoryPlan, Context);
            _keyEvents =
                new KeyEventHub(databases.FindNumber, channels, LocalGroups, options.MemoryPlan, Views, Context);
            LocalGroups.OnCreated = _keyEvents.Add;
            Array.ForEach(declared, _keyEvents.Add);
            Reporter =
                new MemberReporter(options, LocalGroups, Views, _slots, Replication.Outages, _keyHistory, Context);
            var reports = new ReportCollector(Reporter, Views, Context);
            var confirmer = new ReplicaConfirmer(LocalGroups, Views, _slots, Context);
            StatisticsSource = new NodeStatisticsSource(_memory, Budgets, LocalGroups, _slots, Views, Context)
            {
                LinkMonitor = Reporter.LinkMonitor,
                ReplicaMonitor = replicaMonitor,
            };

            // 4. The entry points of other nodes and of front ends.
            Handler = new PeerRequestHandler(LocalGroups, Views, _slots, Budgets.RepliesSent, Context)
            {
                Channels = channels,
                KeyEvents = _keyEvents,
                Reporter = Reporter,
                Confirmer = confirmer,
            };
            if (isClient) _connector = CreateConnector(options, channels);
            localState.Attach(LocalGroups, _connector);
            Api = new NodeApi(Reporter, Views, Context)
            {
                Groups = groups,
                Databases = databases,
                Health = new NodeHealth(StatisticsSource, membershipMonitor, LocalGroups, _slots, Views, Context)
                {
                    Resync = new InitialResync(_slots, Replication.Scans, options.MigrationTimeout, Context.Time),
                    IsServer = options.IsServer,
                    UpdateFailoverTimeout = options.UpdateFailoverTimeout,
                    IncompatibleCluster = _joinCondition.Incompatibility,
                },
                Channels = channels,
                KeyEvents = _keyEvents,
                Reports = reports,
                RedisCluster = new RedisClusterDirectory(Views, reports, Context),
                Confirmer = confirmer,
                UnixClock = unixClock,
                RequestMemory = requestMemory,
                MemoryPlan = options.MemoryPlan,
                Procedures = Atomic.Procedures,
            };

            // 5. Start.
            foreach (LocalGroup group in isClient ? [] : declared)
            {
                NodeLog.GroupMemory(logger, group.Name, Quantity.FormatSize(group.Statistics.BudgetBytes));
            }

            _components.Add(meter.CreateInstruments(StatisticsSource));
            var groupObserver = new GroupViewObserver(LocalGroups, tasks);
            Views.Start([groupObserver, log, _slots, _keyEvents, _keyEvents.Notifier, confirmer]);
            StartTicking(options.TimeProvider);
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
    public Member Self => Views.Current.Self;

    /// <summary>
    /// The members that own slots, sorted by name and including this node. Suspected members still own their slots and
    /// are listed as alive; use <see cref="IMembershipProvider.Current"/> to see their real state.
    /// </summary>
    public ImmutableArray<Member> Members => Views.Current.Members;

    /// <summary>
    /// A checksum of this node's slot table. Members with the same checksum agree on the owner of every key.
    /// </summary>
    public ulong RingChecksum => Views.Current.RingChecksum;

    /// <summary>
    /// Whether other members have reported a different <see cref="RingChecksum"/> for more than 10 seconds. The member
    /// lists then differ, so reads can be stale and some members can miss writes.
    /// </summary>
    public bool HasRingMismatch => Api.Health.HasRingMismatch;

    /// <summary>A snapshot of this node's statistics on peer traffic, membership and slot migration.</summary>
    public NodeStatistics Statistics => StatisticsSource.Statistics;

    /// <summary>The further services that front ends may use.</summary>
    internal NodeApi Api { get; }

    // The following components are for the peer transport, the code that constructs a node, and tests.

    internal NodeContext Context { get; }

    internal ViewPublisher Views { get; }

    internal GroupRegistry LocalGroups { get; }

    internal ReplicationContext Replication { get; }

    internal AtomicExecutorFactory Atomic { get; }

    internal NodeStatisticsSource StatisticsSource { get; }

    /// <summary>Creates the report that describes this node to operators.</summary>
    internal MemberReporter Reporter { get; }

    /// <summary>The limits on memory used by messages that are sent to and received from other members.</summary>
    internal MessageBudgets Budgets { get; }

    /// <inheritdoc cref="GroupResources.TrackingMemory"/>
    internal MemoryBudget TrackingMemory { get; }

    /// <summary>The handler to which the transport passes requests from other members.</summary>
    internal IPeerHandler Handler { get; }

    /// <summary>Returns the cache group named <paramref name="name"/>.</summary>
    /// <remarks>
    /// The Redis databases <c>db1</c> to <c>db15</c> need no declaration if a member has the group <c>default</c>.
    /// </remarks>
    /// <exception cref="ArgumentException">The node has no group with that name.</exception>
    public CacheGroup GetGroup(string name) => Api.Groups.Open(name) ?? throw new ArgumentException(
        $"There is no group '{name}'. Available groups: {string.Join(", ", Api.Groups.DeclaredNames)}.", nameof(name));

    /// <summary>Returns the member that owns <paramref name="key"/> according to this node's slot table.</summary>
    /// <remarks>
    /// The owner is the same in all sharded groups without <see cref="GroupOptions.UseHashTags"/>. For any other group,
    /// use <see cref="CacheGroup.GetOwner"/>.
    /// </remarks>
    public Member GetOwner(CacheKey key) => Views.Current.GetAssignedOwner(key.WithSlot(mapping: default).Slot);

    /// <summary>
    /// Pings a member and updates request routing at once: requests return to a member that has recovered, and go to
    /// fallback nodes if the member does not reply within a second. Concurrent calls share one ping.
    /// </summary>
    /// <returns>True if the member replied or is this node; false if the member is unreachable or unknown.</returns>
    public async Task<bool> PingAsync(string member, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        return Views.Current.FindLink(member) is { } link
            ? await link.ProbeAsync().WaitAsync(cancellationToken)
            : member == Self.Name;
    }

    /// <summary>
    /// Starts importing the slots that are assigned to this node. Call this method once other members can reach the
    /// node. The previous owners serve each slot until its entries have been migrated.
    /// </summary>
    /// <returns>
    /// A task that completes when the current owner of every slot is known. An unresponsive member delays the task by
    /// a few seconds. The task also completes if the node reaches too few members, or may not found a cluster yet.
    /// The node then joins as soon as it can, and until then fails writes with <see cref="CacheFailure.NotJoined"/>.
    /// </returns>
    /// <exception cref="NameConflictException">
    /// Another node with this node's name is already running at the address in the member list.
    /// </exception>
    /// <exception cref="InvalidOperationException">
    /// A running member has one of this node's groups with a different <see cref="GroupOptions.UseHashTags"/> or
    /// <see cref="GroupOptions.Placement"/>.
    /// </exception>
    public async Task JoinAsync(CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        if (Views.LocalState.StartGate.Obstacle is not null) return;
        if (_connector is not null)
        {
            await _connector.StartAsync(cancellationToken);
            LocalGroups.CompleteJoin();
            return;
        }

        if (_joinCondition.OwnAddress is { } ownAddress) await ownAddress.ThrowIfNameIsTakenAsync(cancellationToken);
        await Views.RefreshAsync();
        bool mayJoin = _slots.HasStarted || await _joinCondition.CheckAsync(cancellationToken);
        if (mayJoin)
        {
            await JoinNowAsync(cancellationToken);
            return;
        }

        Context.Tasks.Run(() => JoinLaterAsync(Context.Tasks.Stopping));
        if (Api.Health.IsServer) await _joinCondition.WaitBrieflyAsync(cancellationToken);
    }

    private async Task JoinLaterAsync(CancellationToken cancellationToken)
    {
        await _joinCondition.WaitAsync(cancellationToken);
        if (!Views.LocalState.IsLeaving) await JoinNowAsync(cancellationToken);
    }

    private async Task JoinNowAsync(CancellationToken cancellationToken)
    {
        await _slots.JoinAsync(cancellationToken);
        LocalGroups.CompleteJoin();
        Views.LocalState.StartGate.BecomeConnected();
    }

    /// <summary>
    /// Migrates all entries to the members that take over this node's slots, and sends requests to those members from
    /// then on. Then lets the loads that this node has begun as their keys' owner finish, within the request timeout or
    /// at most a minute. Call this method before disposing the node, while other members can still reach it. The node
    /// gets its slots back when it joins again.
    /// </summary>
    /// <param name="cancellationToken">
    /// Stops the wait. Entries that have not been migrated are lost when the node stops.
    /// </param>
    public Task LeaveAsync(CancellationToken cancellationToken = default) =>
        LeaveUntilStalledAsync(Timeout.InfiniteTimeSpan, cancellationToken);

    /// <inheritdoc cref="GracefulLeave.RunAsync"/>
    internal Task LeaveUntilStalledAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var scope = CallerContext.Leave();
        var migration = Task.WhenAll(
            _connector?.LeaveAsync() ?? MigrateAsync(),
            WaitWhileAsync(static group => group.Invalidator.HasUnfinishedRemovals));
        return Api.OnLeaving is null ? migration : Task.WhenAll(migration, Api.OnLeaving(cancellationToken));

        async Task WaitWhileAsync(Func<LocalGroup, bool> isBusy)
        {
            var deadline = Deadline.After(Views.OldViewTimeout, Context.TimeProvider);
            while (LocalGroups.All.Any(isBusy) && deadline.Remaining > TimeSpan.Zero)
            {
                await Task.Delay(TickInterval, Context.TimeProvider, cancellationToken);
            }
        }

        async Task MigrateAsync()
        {
            var leave = new GracefulLeave(_slots, LocalGroups.SlotScanners, Replication, Views, Context);
            await leave.RunAsync(timeout, cancellationToken);
            await Views.Clients.SendTopologyAsync();

            // Disposal aborts loads, whose callers may lack the time for a second load at the new owner. A node that
            // still serves slots does not wait, because new loads would keep starting.
            bool hasHandedOver = Views.Current.States.Served.IsEmpty;
            if (hasHandedOver) await WaitWhileAsync(static group => group.Loader is { HasCallers: true });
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
                $"{nameof(PinyonNodeOptions.MemoryBytes)} is {Quantity.FormatSize(bytes)}, but only "
                + $"{Quantity.FormatSize(available)} are available.");
        }
    }

    // Runs before each request of a client that is not connected.
    private async Task ConnectAsync(Func<Task>? start)
    {
        await (start?.Invoke() ?? JoinAsync());
        await _connector!.CatchUpAsync();
    }

    private ClusterConnector CreateConnector(PinyonNodeOptions options, PubSubService channels)
    {
        var discovery = new ServerDiscovery(options.Client!, options.Transport, Views.LocalState, Context);
        var connector = new ClusterConnector(discovery, (MutableMembership)Views.Membership, Views, Context);
        connector.Handler = new ClientNodeRequestHandler(connector, LocalGroups, channels, Context)
        {
            Reporter = Reporter,
            Views = Views,
            Budget = Budgets.RepliesSent,
        };
        return connector;
    }

    private CacheGroupTable CreateCacheGroups(LocalGroup[] declared, PinyonNodeOptions options)
    {
        var leaseWaiters = new LoadLeaseWaiterLimiter(options.MemoryPlan.LeaseWaiters);
        var scans = new ScanPassCache();
        var readerTurns = new TransactionTurnLimiter(Context.TimeProvider, Context.Tasks);
        return new CacheGroupTable(declared, LocalGroups, group =>
        {
            var router = new RequestRouter(group, Budgets.Reassembly, Views, options.RequestTimeout, Context);
            return new CacheGroup(router, leaseWaiters, scans, readerTurns, Views, Context);
        });
    }

    private void StartTicking(TimeProvider time)
    {
        const string ThreadName = "pinyon maintenance";
        StallWatchdog watchdog = Api.Health.Threads.Watchdog;

        // The next tick is always due soon, so this thread is never idle.
        watchdog.Watch(ThreadName, () => Volatile.Read(ref _tickCount) + 1);
        _components.Add(Ticker.Start(time, ThreadName, TickInterval, Tick));

        // Threads stall in real time, of which another clock says nothing.
        if (time != TimeProvider.System) return;
        _components.Add(Ticker.Start(time, "pinyon watchdog", StallWatchdog.Interval, watchdog.Check));
    }

    private void TickEverySecond()
    {
        Context.RequestLog.Refresh();
        LocalGroups.Maintain();
        Api.Health.Check();
        Reporter.ClientLoads.Tick();
        Reporter.LinkMonitor.Tick();
        _keyEvents.Notifier.RepeatSetting();
    }

    private void Tick()
    {
        long tickCount = Interlocked.Increment(ref _tickCount);
        try
        {
            Views.LocalState.Health.Tick(Views.Current.Slots.IsLargeCluster);
            _keyHistory.Tick(Context.EntryTime.Now);
            _slots.Tick();
            Views.Tick();
            Views.Clients.Tick();
            _connector?.Tick();
            _renewals.Tick();
            _keyEvents.Tick();
            foreach (LocalGroup localGroup in LocalGroups.All) localGroup.Maintenance.Tick(MaxWorkPerTick);
            Replication.Displacer.Tick(LocalGroups.All, Views.Current);
            _memory.Tick();
            Api.OnTick?.Invoke();
            if (tickCount % TicksPerSecond == 0) TickEverySecond();
            Views.LocalState.Health.ExpectTickAfter(TickInterval);
            _isMaintenanceFailing = false;
        }
        catch (Exception exception)
        {
            // Log the exception instead of rethrowing it, because an exception from a timer callback would terminate
            // the process. In a series of failures, log only the first.
            if (!_isMaintenanceFailing) NodeLog.MaintenanceFailed(Context.Logger, exception);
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
