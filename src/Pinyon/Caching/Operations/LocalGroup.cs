using Pinyon.Analysis;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Groups;
using Pinyon.Invalidation;
using Pinyon.Loading;
using Pinyon.NearCaching;
using Pinyon.Replication;
using Pinyon.Scans;
using Pinyon.Store;
using Pinyon.Transactions;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>
/// The part of a group that is stored on this node. Creates, connects and disposes the group's store and
/// components. Requests enter at <see cref="Executor"/>.
/// </summary>
internal sealed class LocalGroup : IAsyncDisposable
{
    private readonly NodeContext _node;
    private readonly BudgetShare _share;
    private readonly EntryStore _store;
    private readonly MemoryProfiler _memoryProfiler;

    /// <summary>Creates the empty local store of a group and connects its components.</summary>
    /// <param name="options">The group's options.</param>
    /// <param name="hasShare">False for a database, which gets its guaranteed share at its first write.</param>
    /// <param name="parent">The <see cref="Parent"/>, which must be disposed after this group.</param>
    /// <param name="shared">The memory and tables that all groups share.</param>
    /// <param name="atomic">Creates the group's part of the layer of atomic operations.</param>
    /// <param name="views">The source of the current cluster view.</param>
    /// <param name="node">The node's shared clocks, counters and logger.</param>
    public LocalGroup(
        GroupOptions options,
        bool hasShare,
        LocalGroup? parent,
        GroupResources shared,
        AtomicExecutorFactory atomic,
        ViewPublisher views,
        NodeContext node)
    {
        SharedBudget memory = shared.Memory;
        MemoryPlan plan = shared.MemoryPlan;
        ReplicationContext replication = shared.Replication;
        Name = options.Name;
        Options = options;
        Parent = parent;
        SlotMapping = SlotMapping.Create(options.SlotSource, options.Name);
        _node = node;
        Analyzer = new GroupAnalyzer(options, shared.KeyHistory, shared.KeyPatterns, node.Clock);

        // 1. The store, and access to its entries.
        _share = parent?._share ?? memory.AddShare(options.CapacityShare, isActive: hasShare);
        long budgetBytes = _share.PlannedBytes;
        bool hasNearCache = options.EnableNearCache && NearCacheCoordinator.IsLargeEnough(budgetBytes, memory);
        double entryFraction = hasNearCache ? 1 - NearCacheCoordinator.CacheFraction : 1;
        long entryBytes = (long)((budgetBytes - GroupStoreFactory.GetTableBytes(budgetBytes)) * entryFraction);
        if (parent is not null) entryFraction *= SliceGroup.MemoryWeight;
        _store = GroupStoreFactory.Create(options, _share, entryFraction, entryBytes, memory.Bytes);
        Watermarks = new InvalidationWatermarks(GroupStoreFactory.GetWatermarkBytes(budgetBytes, plan));
        Origin = new OriginHealth(node.Time, options.MaxConcurrentLoads);
        OriginMonitor = new OriginMonitor(Origin, node.Time);
        var reader = new EntryReader(_store, Watermarks, node.EntryTime)
        {
            SlotMapping = SlotMapping,
            Origin = Origin,
            Options = options,
        };
        KeyLocks = reader.KeyLocks;
        var gate = new TransactionLockManager(node.Clock, node.TimeProvider, node.Counters.LockWaits);
        Gate = gate;
        _store.RetainsExpired =
            (hash, expiredAt) => KeyLocks.IsLiveInSection(hash, expiredAt) || gate.Retains(hash, expiredAt);
        OversizedSlots = new OversizedSlotDetector(options, _store, node);
        var largeValues = new LargeValueStore(
            new LargeValueReader(reader, node.TimeProvider),
            new LargeValueWriter(_store, node.EntryTime, node.TimeProvider, node.Tasks));
        var sweeper = new InvalidationSweeper(_store, reader, Watermarks, node.EntryTime) { Analyzer = Analyzer };
        var hotKeys = new HotKeyTracker(_store, options.NearCacheMinReadsPerSecond)
        {
            // An atomic write of a copied key would have to wait for an invalidation. Only L1 caches get copies.
            IsDisabled = SlotMapping.HasOneSlot,
        };
        var writer = new EntryWriter(_store, KeyLocks)
        {
            MaxValueBytes = GroupStoreFactory.GetMaxValueBytes(memory.Bytes),
            MaxCollectionBytes = GroupStoreFactory.GetMaxCollectionBytes(memory.Bytes),
            TryUnpin = largeValues.Reader.UnpinForWrite,
            Removals = reader.Removals,
            Analyzer = Analyzer,
            MissingKeys = new MissingKeyStamps(plan.QueueKeys),
        };
        Events = new EntryEventDispatcher(this, reader, writer, views, node);
        _store.EntryDropped = Events.OnEntryDropped;
        _memoryProfiler = new MemoryProfiler(Name, _store, Analyzer, IsServed, node.EntryTime)
        {
            Tasks = node.Tasks,
            Timers = node.TimeProvider,
        };
        var times =
            new ExpirationPolicy(options, GroupStoreFactory.GetJitterSeed(views.Current.Self.Name, options.Name));
        Expiration = times;
        var keyCounter = new KeyCounter(_store, writer, Watermarks, sweeper, SlotMapping, node.EntryTime);
        Scans = new ScanHandler(new LocalKeyScanner(_store, reader, writer, node.EntryTime), keyCounter, views, node);

        // 2. Loading, near caching and invalidation.
        Flights = options.HasLoader || options.HasLoaderElsewhere ? new FlightTable(KeyLocks) : null;
        LoadResults = new LoadResultStore(reader, writer, times, node.Clock, node.EntryTime);
        if (hasNearCache)
        {
            var tracking = new TrackingTable(shared.TrackingMemory, KeyLocks, () => _store.Statistics.Entries);
            NearCache = new NearCacheCoordinator(Name, _share, hotKeys, tracking, Watermarks, Analyzer, views, node)
            {
                RepeatedReads = new(options, shared.RecentReads, memory, shared.CopiesRepeatedReads),
            };
        }

        LoadLeases = new LoadLeaseTable(reader, options.LoadTimeout, plan.QueueBytes, views, node);
        var pruner = new WatermarkPruner(Watermarks, sweeper, NearCache?.Cache, replication.Outages, views, node);
        SlotDropper = new SlotDropper(Watermarks, views, node);
        Invalidator = new GroupInvalidator(Name, Watermarks, Flights, NearCache, node)
        {
            LoadLeases = LoadLeases,
            KeyLocks = KeyLocks,
            Pruner = pruner,
        };
        FullGroupMonitor = new FullGroupMonitor(Name, _store, node);

        // 3. Replication.
        UnstoredCopies = new UnstoredCopyCounter(options, node);
        var entries = new EntryMutator(reader, largeValues, writer, times, node.Clock, node.EntryTime)
        {
            IsLoadProvisional = key => options.ReplicaCount > 0 && LoadResults.WouldBeProvisional(key),
        };
        var patcher = new ReplicaPatcher(
            Name, entries.Editor, replication.Patches, slot => Replicas!.HasRecipient(slot),
            plan.MaxProcedureResultBytes, node);
        entries.Editor.Observer = patcher;
        entries.Editor.WasPaused = () => views.Current.IsOutdatedByPause();
        var replicated = new ReplicaStore(reader, largeValues.Reader, writer, Watermarks, node.Clock, node.EntryTime)
        {
            Analyzer = Analyzer,
            UnstoredCopies = UnstoredCopies,
            Patcher = patcher,
            IsDraining = slot => views.Current.States.Draining.Contains(slot),
            TryMakeSpace = slot => replication.Displacer.TryMakeSpace(slot, views.Current.States),
        };
        Replicas = new GroupReplicator(options, replicated, views, replication, node, shared.ReplicaTimeout);
        _store.MayGrow = key => !Replicas.HasFullRecipient(key, SlotMapping);
        SlotScanner = new SlotScanner(_store, reader, Replicas.Sender, replication, node);
        ReadReporter = new ReadReporter(_store, reader, Replicas.Sender, views, node);
        NearCacheHitReporter? hitReporter = NearCache is null
            ? null
            : new NearCacheHitReporter(Name, NearCache, reader, new ReadReportPeriod(_store), views, node);
        Receiver = new ReplicationReceiver(
            replicated, Watermarks, Replicas, replication.Outages, replication.Scans, NearCache?.Invalidator, views,
            node);

        // 4. The execution of requests.
        KeyWriter = new KeyWriter(entries, Receiver, Replicas, NearCache?.Invalidator, Flights, hotKeys, views)
        {
            LoadLeases = LoadLeases,
            KeyLocks = KeyLocks,
            Gate = Gate,
        };
        ValueReceiver = new WriteValueReceiver(largeValues.Writer, entries, replicated, KeyWriter, views);
        Executor = new OperationExecutor(this, ValueReceiver, views, node);
        KeyReader = new KeyReader(_store, reader, largeValues.Reader, Gate, Counters, Analyzer);
        if (options.HasLoader) StartLoader();
        AtomicExecutor = atomic.Create(this, entries.Editor, _store, gate);

        // 5. Diagnostics and maintenance.
        Inspector = new GroupInspector(
            this, Counters, _share, _store, reader, hotKeys, _memoryProfiler, shared.KeyHistory, node);
        Maintenance = new GroupMaintenance(this, _share, _store, sweeper, largeValues.Reader, views, node)
        {
            Pruner = pruner,
            HitReporter = hitReporter,
            MemoryPlan = plan,
        };

        bool IsServed(VisitedEntry entry)
        {
            int slot = reader.GetSlot(entry.Key);
            return views.Current.IsServing(slot) && reader.IsVisible(entry, slot, !writer.HasLoadedEntries);
        }
    }

    public string Name { get; }

    /// <summary>The group's options. Only <see cref="GroupRegistry"/> changes them.</summary>
    public GroupOptions Options { get; }

    /// <summary>For a <see cref="SliceGroup"/>, the group whose files it stores and whose memory it uses.</summary>
    public LocalGroup? Parent { get; }

    /// <summary>The group's default expiration times.</summary>
    public ExpirationPolicy Expiration { get; }

    public SlotMapping SlotMapping { get; }

    public GroupCounters Counters { get; } = new();

    /// <summary>Counts reads and loads by key pattern, and knows why keys are missing.</summary>
    public GroupAnalyzer Analyzer { get; }

    /// <summary>Executes the requests of local callers and of other members.</summary>
    public OperationExecutor Executor { get; }

    /// <summary>Applies the writes of single keys.</summary>
    public KeyWriter KeyWriter { get; }

    public WriteValueReceiver ValueReceiver { get; }

    /// <summary>The locks that a thread holds while it changes keys.</summary>
    public KeyLockTable KeyLocks { get; }

    /// <inheritdoc cref="IKeyGate"/>
    public IKeyGate Gate { get; }

    /// <inheritdoc cref="IAtomicExecutor"/>
    public IAtomicExecutor Atomic => AtomicExecutor;

    /// <summary>The same object as <see cref="Atomic"/>, for the layers above it.</summary>
    public AtomicExecutor AtomicExecutor { get; }

    /// <summary>Invalidates entries in bulk after a clear, or a removal by tag or key prefix.</summary>
    public GroupInvalidator Invalidator { get; }

    /// <summary>
    /// The group's invalidation watermarks: the versions up to which clears and tag removals have invalidated entries.
    /// </summary>
    public InvalidationWatermarks Watermarks { get; }

    /// <summary>
    /// The load leases that this node has granted. A load lease makes one caller in the cluster responsible for
    /// computing a key's missing value.
    /// </summary>
    public LoadLeaseTable LoadLeases { get; }

    /// <summary>The group's near cache and lease-holder tracking, or null if near caching is disabled.</summary>
    public NearCacheCoordinator? NearCache { get; }

    /// <summary>Sends this group's writes to its replicas, including writes that a replica missed.</summary>
    public GroupReplicator Replicas { get; }

    /// <summary>Counts the entries of other members that this node could not store.</summary>
    public UnstoredCopyCounter UnstoredCopies { get; }

    public FullGroupMonitor FullGroupMonitor { get; }

    /// <summary>Sends all of this group's entries in some slots to another member.</summary>
    public SlotScanner SlotScanner { get; }

    /// <summary>Lists and counts the keys that this node owns in the group.</summary>
    public ScanHandler Scans { get; }

    public KeyReader KeyReader { get; }

    public EntryEventDispatcher Events { get; }

    public ReplicationReceiver Receiver { get; }

    public ReadReporter ReadReporter { get; }

    public SlotDropper SlotDropper { get; }

    public OversizedSlotDetector OversizedSlots { get; }

    public GroupInspector Inspector { get; }

    public GroupMaintenance Maintenance { get; }

    /// <summary>The failures of this node's loader, and of the loaders that reload this node's entries.</summary>
    public OriginHealth Origin { get; }

    public OriginMonitor OriginMonitor { get; }

    /// <summary>What is wrong with the origin of this node's loader, or null.</summary>
    public OriginState? OriginState => Loader is null ? null : OriginMonitor.GetState(Loader.WasOverloaded);

    public LoadResultStore LoadResults { get; }

    /// <summary>Loads each missing key once, or null if the group has no loader.</summary>
    public ReadThroughLoader? Loader { get; private set; }

    /// <summary>The loads in progress, or null if the group has no loader and cannot get one.</summary>
    public FlightTable? Flights { get; }

    /// <inheritdoc cref="GroupInspector.GetStatistics"/>
    public GroupStatistics Statistics => Inspector.GetStatistics();

    /// <summary>Whether the group has a loader for missing keys.</summary>
    public bool HasLoader => Loader is not null;

    /// <summary>How long a load may take at another member, or zero if no other member has a loader.</summary>
    public TimeSpan OwnersLoadTimeout { get; set; }

    /// <summary>Begins to load missing keys with the loader in <see cref="Options"/>. Requires the flights.</summary>
    public void StartLoader()
    {
        var failures = new LoadFailureLog(Name, _node.Logger, _node.Time);
        var invoker = new LoaderInvoker(Options, _node.RequestLog, failures, _node.Tasks, _node.Time);
        var runner = new LoaderRunner(Options, invoker, _node.Time, _node.TimeProvider);
        Loader = new ReadThroughLoader(
            Options, LoadResults, Flights!, Origin, Events, Counters, runner, failures, _node.Time, _node.TimeProvider);
        KeyReader.Loader = Loader;
    }

    public async ValueTask DisposeAsync()
    {
        // Dispose the components in reverse order of creation. The using declarations dispose each one even if another
        // throws.
        using BudgetShare? share = Parent is null ? _share : null;
        using EntryStore store = _store;
        await using NearCacheCoordinator? nearCache = NearCache;
        using GroupReplicator replicas = Replicas;
        int lost = Invalidator.PendingRemovals.Count;
        if (lost > 0) NodeLog.PendingRemovalsLost(_node.Logger, lost, Name);
        _memoryProfiler.Stop();
        AtomicExecutor.Dispose();
        if (Loader is not null) await Loader.DisposeAsync();
    }
}

/// <summary>The memory, tables and settings that the <see cref="LocalGroup"/>s of a node share.</summary>
/// <param name="Memory">The memory for entries, in which each group has a share until it is disposed.</param>
/// <param name="MemoryPlan">The limits of queues and messages.</param>
/// <param name="Replication">The replication streams.</param>
/// <param name="ReplicaTimeout">The time that a write waits for replicas.</param>
/// <param name="KeyHistory">The recent removals of the keys of all groups.</param>
/// <param name="KeyPatterns">The key patterns that the node's options name.</param>
internal sealed record GroupResources(
    SharedBudget Memory,
    MemoryPlan MemoryPlan,
    ReplicationContext Replication,
    TimeSpan ReplicaTimeout,
    KeyHistory KeyHistory,
    ConfiguredPatterns KeyPatterns)
{
    /// <summary>The memory for tracking the copies of all groups.</summary>
    public required MemoryBudget TrackingMemory { get; init; }

    public required RecentReadTable RecentReads { get; init; }

    /// <summary>The default of <see cref="GroupOptions.NearCacheRepeatedReads"/> in a group with a loader.</summary>
    public required bool CopiesRepeatedReads { get; init; }
}
