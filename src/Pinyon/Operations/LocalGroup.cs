using Pinyon.Analysis;
using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.FrontEnds;
using Pinyon.Invalidation;
using Pinyon.Loading;
using Pinyon.NearCaching;
using Pinyon.Placement;
using Pinyon.Procedures;
using Pinyon.Replication;
using Pinyon.Scans;
using Pinyon.Store;
using Pinyon.Transactions;

namespace Pinyon.Operations;

/// <summary>
/// The part of a group that is stored on this node. Creates, connects and disposes the group's store and
/// components. Requests enter at <see cref="Executor"/>.
/// </summary>
internal sealed class LocalGroup : IAsyncDisposable
{
    /// <summary>The records of removals (invalidation watermarks) may use 1/64 of the group's memory.</summary>
    private const int WatermarkMemoryDivisor = 64;

    private readonly NodeContext _node;
    private readonly BudgetShare _share;
    private readonly EntryStore _store;
    private readonly MemoryProfiler _memoryProfiler;

    /// <summary>Creates the empty local store of a group and connects its components.</summary>
    /// <param name="options">The group's options.</param>
    /// <param name="memory">The node's memory budget, in which the group has a share until it is disposed.</param>
    /// <param name="hasShare">False for a database, which gets its guaranteed share at its first write.</param>
    /// <param name="replicaTimeout">The time that a write waits for replicas.</param>
    /// <param name="views">The source of the current cluster view.</param>
    /// <param name="replication">The replication streams, which all groups share.</param>
    /// <param name="node">The node's shared clocks, counters and logger.</param>
    public LocalGroup(
        GroupOptions options,
        SharedBudget memory,
        bool hasShare,
        TimeSpan replicaTimeout,
        ViewPublisher views,
        ReplicationContext replication,
        NodeContext node)
    {
        Name = options.Name;
        Options = options;
        SlotMapping = SlotMapping.Create(options.SlotSource, options.Name);
        _node = node;
        Analyzer = new GroupAnalyzer(Name, node.KeyHistory, node.KeyPatterns, node.Clock);

        // 1. The store, and access to its entries.
        _share = memory.AddShare(options.CapacityShare, isActive: hasShare);
        long budgetBytes = _share.PlannedBytes;
        bool hasNearCache = options.EnableNearCache && NearCacheCoordinator.IsLargeEnough(budgetBytes, memory);
        double entryFraction = hasNearCache ? 1 - NearCacheCoordinator.CacheFraction : 1;
        long entryBytes = (long)((budgetBytes - GetTableBytes(budgetBytes)) * entryFraction);
        _store = GroupStoreFactory.Create(options, _share, entryFraction, entryBytes, memory.Bytes);
        Watermarks = new InvalidationWatermarks(GetWatermarkBytes(budgetBytes));
        Origin = new OriginHealth(node.Time, options.MaxConcurrentLoads);
        var reader = new EntryReader(_store, Watermarks, node.EntryTime)
        {
            SlotMapping = SlotMapping,
            Origin = Origin,
        };
        KeyLocks = reader.KeyLocks;
        TransactionLocks = new TransactionLockManager(node.Clock, node.TimeProvider, node.Counters.LockWaits);
        _store.RetainsExpired = (hash, expiredAt) => KeyLocks.IsLiveInProcedure(hash, expiredAt)
            || TransactionLocks.Retains(hash, expiredAt);
        OversizedSlots = new OversizedSlotDetector(options, _store, node);
        var largeValues = new LargeValueStore(
            new LargeValueReader(reader, node.TimeProvider),
            new LargeValueWriter(_store, node.EntryTime, node.TimeProvider, node.Tasks));
        var sweeper = new InvalidationSweeper(_store, reader, Watermarks, node.EntryTime) { Analyzer = Analyzer };
        var hotKeys = new HotKeyTracker(_store, options.NearCacheMinReadsPerSecond)
        {
            // A script that writes a copied key would have to wait for an invalidation. Only L1 caches get copies.
            IsDisabled = SlotMapping.HasOneSlot,
        };
        var writer = new EntryWriter(_store, KeyLocks)
        {
            MaxValueBytes = GroupStoreFactory.GetMaxValueBytes(memory.Bytes),
            MaxCollectionBytes = GroupStoreFactory.GetMaxCollectionBytes(memory.Bytes),
            Analyzer = Analyzer,
            MissingKeys = new MissingKeyStamps(node.MemoryPlan.QueueKeys),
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
        Scans = new ScanHandler(new LocalKeyScanner(_store, reader, writer, node.EntryTime), views, node);

        // 2. Loading, near caching and invalidation.
        FlightTable? flights = options.HasLoader ? new FlightTable(KeyLocks) : null;
        LoadResults = new LoadResultStore(reader, writer, times, node.Clock, node.EntryTime)
        {
            MayMissWrites = slot => options.ReplicaCount > 0 || views.Current.IsServingAsFallback(slot),
        };
        if (flights is not null)
        {
            Loader = new ReadThroughLoader(
                options, LoadResults, flights, Origin, Events, Counters, node.RequestLog,
                new LoadFailureLog(Name, node.Logger, node.Time), node.Tasks, node.Time, node.TimeProvider);
        }

        NearCache = hasNearCache
            ? new NearCacheCoordinator(options.Name, _share, hotKeys, KeyLocks, Watermarks, Analyzer, views, node)
            : null;
        LoadLeases = new LoadLeaseTable(reader, options.LoadTimeout, node.MemoryPlan.QueueBytes, views, node);
        var pruner = new WatermarkPruner(Watermarks, sweeper, NearCache?.Cache, replication.Outages, views, node);
        SlotDropper = new SlotDropper(Watermarks, views, node);
        Invalidator = new GroupInvalidator(Name, Watermarks, flights, NearCache, node)
        {
            LoadLeases = LoadLeases,
            KeyLocks = KeyLocks,
            Pruner = pruner,
        };
        node.Watermarks.Add(Invalidator);
        FullGroupMonitor = new FullGroupMonitor(Name, _store, node);

        // 3. Replication.
        UnstoredCopies = new UnstoredCopyCounter(options, node);
        var entries = new EntryMutator(reader, largeValues, writer, times, node.Clock, node.EntryTime)
        {
            IsLoadProvisional = key => options.ReplicaCount > 0 && LoadResults.WouldBeProvisional(key),
        };
        var patcher = new ReplicaPatcher(
            Name, entries.Editor, replication.Patches, slot => Replicas!.HasRecipient(slot), node);
        entries.Editor.Observer = patcher;
        entries.Editor.WasPaused = () => views.Current.IsOutdatedByPause();
        var replicated = new ReplicaStore(reader, largeValues.Reader, writer, Watermarks, node.Clock, node.EntryTime)
        {
            UnstoredCopies = UnstoredCopies,
            Patcher = patcher,
            IsDraining = slot => views.Current.States.Draining.Contains(slot),
        };
        Replicas = new GroupReplicator(options, replicated, views, replication, node, replicaTimeout);
        SlotScanner = new SlotScanner(_store, reader, Replicas.Sender, replication, node);
        ReadReporter = new ReadReporter(_store, reader, Replicas.Sender, views, node);
        NearCacheHitReporter? hitReporter = NearCache is null
            ? null
            : new NearCacheHitReporter(Name, NearCache, reader, new ReadReportPeriod(_store), views, node);
        Receiver = new ReplicationReceiver(
            replicated, Watermarks, Replicas, replication.Outages, NearCache?.Invalidator, views, node);

        // 4. The execution of requests.
        KeyWriter = new KeyWriter(entries, Receiver, Replicas, NearCache?.Invalidator, flights, hotKeys, views)
        {
            LoadLeases = LoadLeases,
            KeyLocks = KeyLocks,
            TransactionLocks = TransactionLocks,
        };
        var received = new WriteValueReceiver(largeValues.Writer, entries, replicated, views);
        Executor = new OperationExecutor(this, received, views, node);
        KeyReader = new KeyReader(_store, reader, largeValues.Reader, Loader, Counters, Analyzer);
        Procedures = new ProcedureRunner(entries.Editor, KeyWriter, NearCache, Replicas, views, node)
        {
            GroupName = Name,
            Store = _store,
            Counters = Counters,
            Analyzer = Analyzer,
            TransactionLocks = TransactionLocks,
            IsGroupDisabled = () => DisabledReason is not null,
        };
        Participants = new ParticipantTable(Procedures, views, node);

        // 5. Diagnostics and maintenance.
        Inspector = new GroupInspector(this, _store, reader, hotKeys, _memoryProfiler, node);
        Maintenance = new GroupMaintenance(this, _share, _store, sweeper, views, node)
        {
            Pruner = pruner,
            HitReporter = hitReporter,
        };

        bool IsServed(VisitedEntry entry)
        {
            int slot = reader.GetSlot(entry.Key);
            return views.Current.IsServing(slot) && reader.IsVisible(entry, slot, !writer.HasLoadedEntries);
        }
    }

    public string Name { get; }

    /// <summary>The group's options. They change only in a group that this node does not declare.</summary>
    public GroupOptions Options { get; }

    /// <summary>The group's default expiration times.</summary>
    public ExpirationPolicy Expiration { get; }

    /// <summary>The reason why callers on this node cannot use the group, or null if they can.</summary>
    public string? DisabledReason { get; private set; }

    public SlotMapping SlotMapping { get; }

    public GroupCounters Counters { get; } = new();

    /// <summary>Counts reads and loads by key pattern, and knows why keys are missing.</summary>
    public GroupAnalyzer Analyzer { get; }

    /// <summary>Executes the requests of local callers and of other members.</summary>
    public OperationExecutor Executor { get; }

    /// <summary>Applies the writes of single keys.</summary>
    public KeyWriter KeyWriter { get; }

    /// <summary>The locks that a thread holds while it changes keys.</summary>
    public KeyLockTable KeyLocks { get; }

    /// <summary>The locks that distributed transactions hold between their calls.</summary>
    public TransactionLockManager TransactionLocks { get; }

    /// <summary>This node's parts of the distributed transactions on this group's keys.</summary>
    public ParticipantTable Participants { get; }

    /// <summary>Runs the procedures on this group's keys.</summary>
    public ProcedureRunner Procedures { get; }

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

    public LoadResultStore LoadResults { get; }

    /// <summary>Loads each missing key once, or null if the group has no loader.</summary>
    public ReadThroughLoader? Loader { get; }

    /// <summary>Whether the group has a loader for missing keys.</summary>
    public bool HasLoader => Loader is not null;

    public GroupStatistics Statistics => new()
    {
        Gets = Counters.Gets.Value + Counters.DirectHits.Value + Counters.L1Hits.Value,
        Hits = Counters.Hits.Value + Counters.DirectHits.Value + Counters.L1Hits.Value,
        Loads = Counters.Loads.Value + Counters.FactoryCalls.Value,
        LoadsDeduplicated = Counters.LoadsDeduplicated.Value + Counters.FactoryCalls.Value,
        LocalLoads = Counters.LocalLoads.Value,
        LocalLoadErrors = Counters.LocalLoadErrors.Value,
        PeerLoads = Counters.PeerLoads.Value,
        PeerErrors = Counters.PeerErrors.Value,
        ServerRequests = Counters.ServerRequests.Value,
        TagWatermarks = Watermarks.TagCount,
        TagWatermarksMerged = Watermarks.MergedCount,
        PrefixWatermarks = Watermarks.PrefixCount,
        PrefixWatermarksMerged = Watermarks.MergedPrefixCount,
        OversizedSlotEntries = OversizedSlots.Entries,
        Store = _store.Statistics,
        NearCache = NearCache?.Statistics ?? default,
        Replicas = Replicas.Statistics,
        BudgetBytes = _share.GuaranteedBytes,
        MaxUnevictableBytes = Options.EvictionScope is EvictionScope.All ? 0 : _share.MaxUnevictableBytes,
        UnstoredCopies = UnstoredCopies.Total,
    };

    /// <summary>
    /// Returns the part of a memory budget that is reserved for tag watermarks, the near-cache tracking table and the
    /// analysis. These tables are outside the store, so they neither borrow nor lend memory.
    /// </summary>
    public static long GetTableBytes(long budget) =>
        (budget / WatermarkMemoryDivisor)
        + NearCacheCoordinator.GetTableBudget(budget)
        + (budget / KeyHistory.MemoryDivisor);

    /// <summary>Returns the memory for the watermarks of a group with the given budget.</summary>
    public long GetWatermarkBytes(long budget) => (budget / WatermarkMemoryDivisor) + _node.MemoryPlan.WatermarkBytes;

    /// <summary>Discards the group's entries and cached copies on this node, and makes further requests fail.</summary>
    public void Disable(string reason)
    {
        DisabledReason = reason;
        Watermarks.RaiseGroup(_node.Clock.Next());
        NearCache?.Cache.InvalidateAll();
        Events.Observer?.OnInvalidated();
    }

    /// <exception cref="CacheException"><see cref="Disable"/> has been called.</exception>
    public void ThrowIfDisabled()
    {
        if (DisabledReason is { } reason) throw new CacheException(CacheFailure.NoSuchGroup, reason);
    }

    public async ValueTask DisposeAsync()
    {
        // Dispose the components in reverse order of creation. The using declarations dispose each one even if another
        // throws.
        using BudgetShare share = _share;
        using EntryStore store = _store;
        await using NearCacheCoordinator? nearCache = NearCache;
        using GroupReplicator replicas = Replicas;
        int lost = Invalidator.PendingRemovals.Count;
        if (lost > 0) NodeLog.PendingRemovalsLost(_node.Logger, lost, Name);
        _memoryProfiler.Stop();
        Participants.Dispose();
        if (Loader is not null) await Loader.DisposeAsync();
    }
}
