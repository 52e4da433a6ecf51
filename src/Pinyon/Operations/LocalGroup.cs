using Pinyon.Analysis;
using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Loading;
using Pinyon.Loading.Leases;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Replication;
using Pinyon.Routing;
using Pinyon.Store;
using Pinyon.Transactions.Locking;

namespace Pinyon.Operations;

/// <summary>
/// The part of a group that is stored on this node. Owns the group's store and components, and serves reads and writes
/// for local callers and other members alike.
/// </summary>
/// <remarks>
/// The read methods assume that the caller has already checked that this node serves the key. <see cref="Executor"/>
/// checks ownership itself, because the cluster view can change while a write is waiting.
/// </remarks>
internal sealed class LocalGroup : IFlightObserver, IAsyncDisposable
{
    /// <summary>
    /// The least number of entries that a write sweeps after it has caused an eviction. A sweep then ends before writes
    /// have evicted 1% of the entries.
    /// </summary>
    private const int MinSweptEntriesPerEviction = 128;

    /// <summary>The records of removals (invalidation watermarks) may use 1/64 of the group's memory.</summary>
    private const int WatermarkMemoryDivisor = 64;

    /// <summary>The number of seconds after which an empty database gives up its guaranteed share of memory.</summary>
    private const int MaxEmptySeconds = 10;

    /// <summary>
    /// The upper bound on the time that a caller waits for a load, which keeps the timeout within the range of timers.
    /// </summary>
    private static readonly TimeSpan MaxLoadWait = TimeSpan.FromDays(1);

    private readonly NodeContext _node;
    private readonly ViewPublisher _views;
    private readonly BudgetShare _share;
    private readonly EntryStore _store;
    private readonly InvalidationWatermarks _watermarks;
    private readonly EntryReader _reader;
    private readonly EntryWriter _writer;
    private readonly LargeValueStore _largeValues;
    private readonly InvalidationSweeper _sweeper;
    private readonly WatermarkPruner _pruner;
    private readonly SlotDropper _dropper;
    private readonly ReplicationReceiver _receiver;
    private readonly HotKeyTracker _hotKeys;
    private readonly OversizedSlotDetector _oversizedSlots;
    private readonly MemoryProfiler _memoryProfiler;
    private readonly ReadReporter _readReporter;
    private readonly NearCacheHitReporter? _hitReporter;
    private readonly Lock _tickLock = new();
    private readonly ReadThroughLoader? _readThrough;
    private int _emptySeconds;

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
        UsesHashTags = options.UseHashTags;
        _node = node;
        _views = views;
        Analyzer = new GroupAnalyzer(Name, node.KeyHistory, node.KeyPatterns, node.Clock);
        _share = memory.AddShare(options.CapacityShare, isActive: hasShare);
        long budgetBytes = _share.PlannedBytes;
        bool hasNearCache = options.EnableNearCache && NearCacheCoordinator.IsLargeEnough(budgetBytes, memory);
        double entryFraction = hasNearCache ? 1 - NearCacheCoordinator.CacheFraction : 1;
        long entryBytes = (long)((budgetBytes - GetTableBytes(budgetBytes)) * entryFraction);
        _store = GroupStoreFactory.Create(options, _share, entryFraction, entryBytes, memory.Bytes);
        _watermarks = new InvalidationWatermarks(GetWatermarkBytes(budgetBytes));
        _reader = new EntryReader(_store, _watermarks, node.EntryTime)
        {
            UsesHashTags = UsesHashTags,
            Origin = options.HasLoader ? new OriginHealth(node.Time, options.MaxConcurrentLoads) : null,
        };
        Locks = new LockManager(node.Clock, node.TimeProvider);
        _store.RetainsExpired = (hash, expiredAt) => KeyLocks.IsLiveInTransaction(hash, expiredAt)
            || Locks.Retains(hash, expiredAt);
        _store.EntryDropped = OnEntryDropped;
        _memoryProfiler = new MemoryProfiler(Name, _store, Analyzer, IsServed, node.EntryTime)
        {
            Tasks = node.Tasks,
            Timers = node.TimeProvider,
        };
        _oversizedSlots = new OversizedSlotDetector(options, _store, node);
        _largeValues = new LargeValueStore(
            new LargeValueReader(_reader, node.TimeProvider),
            new LargeValueWriter(_store, node.EntryTime, node.TimeProvider, node.Tasks));
        _sweeper = new InvalidationSweeper(_store, _reader, _watermarks, node.EntryTime) { Analyzer = Analyzer };
        _hotKeys = new HotKeyTracker(_store, options.NearCacheMinReadsPerSecond);
        var writer = new EntryWriter(_store, KeyLocks)
        {
            MaxValueBytes = GroupStoreFactory.GetMaxValueBytes(memory.Bytes),
            MaxCollectionBytes = GroupStoreFactory.GetMaxCollectionBytes(memory.Bytes),
            Analyzer = Analyzer,
            MissingKeys = new MissingKeyStamps(node.MemoryPlan.QueueKeys),
        };
        _writer = writer;
        var times =
            new ExpirationPolicy(options, GroupStoreFactory.GetJitterSeed(views.Current.Self.Name, options.Name));
        Expiration = times;
        Scans = new ScanHandler(new LocalKeyScanner(_store, _reader, writer, node.EntryTime), views, node);
        FlightTable? flights = options.HasLoader ? new FlightTable(KeyLocks.Stripes) : null;
        if (flights is not null)
        {
            var loaded = new LoadResultStore(_reader, writer, times, node.Clock, node.EntryTime)
            {
                IsFallbackFor = slot => views.Current.IsServingAsFallback(slot),
            };
            _readThrough = new ReadThroughLoader(
                options, loaded, flights, _reader.Origin!, this, Counters,
                new LoadFailureLog(Name, node.Logger, node.Time), node.Tasks, node.Time, node.TimeProvider);
        }

        NearCache = hasNearCache
            ? new NearCacheCoordinator(options.Name, _share, _hotKeys, _watermarks, Analyzer, views, node)
            : null;
        LoadLeases = new LoadLeaseTable(_reader, options.LoadTimeout, node.MemoryPlan.QueueBytes, views, node);
        _pruner = new WatermarkPruner(_watermarks, _sweeper, NearCache?.Cache, replication.Outages, views, node);
        _dropper = new SlotDropper(_watermarks, views, node);
        Invalidator = new GroupInvalidator(Name, _watermarks, flights, NearCache, node)
        {
            LoadLeases = LoadLeases,
            Locks = KeyLocks,
            Pruner = _pruner,
        };
        node.Watermarks.Add(Invalidator);
        FullGroupMonitor = new FullGroupMonitor(Name, _store, node);
        UnstoredCopies = new UnstoredCopyCounter(options, node);
        var entries = new EntryMutator(_reader, _largeValues, writer, times, node.Clock, node.EntryTime);
        var patcher = new ReplicaPatcher(
            Name, entries.Editor, replication.Patches, slot => Replicas!.HasRecipient(slot), node);
        entries.Editor.Observer = patcher;
        var replicated = new ReplicaStore(_reader, _largeValues.Reader, writer, _watermarks, node.Clock, node.EntryTime)
        {
            UnstoredCopies = UnstoredCopies,
            Patcher = patcher,
            IsDraining = slot => views.Current.States.Draining.Contains(slot),
        };
        Replicas = new GroupReplicator(options, replicated, views, replication, node, replicaTimeout);
        SlotScanner = new SlotScanner(_store, _reader, Replicas.Sender, replication, node);
        _readReporter = new ReadReporter(_store, _reader, Replicas.Sender, views, node);
        _hitReporter = NearCache is null
            ? null
            : new NearCacheHitReporter(Name, NearCache, _reader, new ReadReportPeriod(_store), views, node);
        _receiver = new ReplicationReceiver(replicated, _watermarks, Replicas, replication.Outages, views, node);
        KeyWriter = new KeyWriter(entries, _receiver, Invalidator, flights, _hotKeys, views)
        {
            LoadLeases = LoadLeases,
            Locks = KeyLocks,
            TransactionLocks = Locks,
        };
        var received = new WriteValueReceiver(_largeValues.Writer, replicated, views);
        Executor = new OperationExecutor(this, received, views, node);
        Transactions = new TransactionRunner(this, entries.Editor, views, node) { Store = _store };
        Participants = new ParticipantTable(this, _store, views, node);
    }

    public string Name { get; }

    /// <summary>
    /// The group's options. They change only in a group that this node does not declare; see
    /// <see cref="ApplyChangedOptions"/>.
    /// </summary>
    public GroupOptions Options { get; }

    /// <summary>The group's default expiration times.</summary>
    public ExpirationPolicy Expiration { get; }

    /// <summary>The reason why callers on this node cannot use the group, or null if they can.</summary>
    public string? DisabledReason { get; private set; }

    /// <inheritdoc cref="GroupOptions.UseHashTags"/>
    public bool UsesHashTags { get; }

    public GroupCounters Counters { get; } = new();

    /// <summary>Counts reads and loads by key pattern, and knows why keys are missing.</summary>
    public GroupAnalyzer Analyzer { get; }

    /// <summary>Executes the requests of local callers and of other members.</summary>
    public OperationExecutor Executor { get; }

    public BatchPrefetcher Prefetcher => new(_store);

    /// <summary>Applies the writes that have passed the first steps of <see cref="Executor"/>.</summary>
    public KeyWriter KeyWriter { get; }

    /// <summary>The locks that a thread holds while it changes keys.</summary>
    public KeyLockTable KeyLocks => _reader.Locks;

    /// <summary>The locks that distributed transactions hold between their calls.</summary>
    public LockManager Locks { get; }

    /// <summary>This node's parts of the distributed transactions on this group's keys.</summary>
    public ParticipantTable Participants { get; }

    /// <summary>Receives the changes of the keys that this node serves, or null if nobody listens.</summary>
    public IKeyObserver? Observer
    {
        get => KeyWriter.Observer;
        set
        {
            KeyWriter.Observer = value;
            Invalidator.Observer = value;
        }
    }

    /// <summary>Runs the transactions on this group's keys.</summary>
    public TransactionRunner Transactions { get; }

    /// <summary>Invalidates entries in bulk after a clear, or a removal by tag or key prefix.</summary>
    public GroupInvalidator Invalidator { get; }

    /// <summary>
    /// The group's invalidation watermarks: the versions up to which clears and tag removals have invalidated entries.
    /// </summary>
    public InvalidationWatermarks Watermarks => _watermarks;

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

    /// <summary>Whether the group has a loader for missing keys.</summary>
    public bool HasLoader => _readThrough is not null;

    /// <summary>The scheduler on which the group's loader runs, or null if the group has no loader.</summary>
    public TaskScheduler? LoaderScheduler => _readThrough?.Scheduler;

    /// <inheritdoc cref="ReadThroughLoader.Problem"/>
    public string? OriginProblem => _readThrough?.Problem;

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
        TagWatermarks = _watermarks.TagCount,
        TagWatermarksMerged = _watermarks.MergedCount,
        PrefixWatermarks = _watermarks.PrefixCount,
        PrefixWatermarksMerged = _watermarks.MergedPrefixCount,
        OversizedSlotEntries = _oversizedSlots.Entries,
        Store = _store.Statistics,
        NearCache = NearCache?.Statistics ?? default,
        Replicas = Replicas.Statistics,
        BudgetBytes = _share.GuaranteedBytes,
        MaxUnevictableBytes = Options.EvictionScope is EvictionScope.All ? 0 : _share.MaxUnevictableBytes,
        UnstoredCopies = UnstoredCopies.Total,
    };

    /// <summary>Sets the observer of <see cref="KeyChange.Created"/>, or turns that report off with null.</summary>
    public void ReportCreationsTo(IKeyObserver? observer) => _writer.Creations =
        observer is null ? null : new CreationDetector(_reader, slot => _views.Current.IsServing(slot), observer);

    /// <summary>Gives every key of the items the slot that it has in this group.</summary>
    public void AssignSlots(PeerItem[] items)
    {
        foreach (ref PeerItem item in items.AsSpan())
        {
            CacheKey key = item.Key.WithHashTags(UsesHashTags);
            if (key.Slot != item.Key.Slot) item = item with { Key = key };
            if (item.Transaction is not { Keys: var keys }) continue;
            for (int i = 0; i < keys.Length; i++) keys[i] = keys[i].WithHashTags(UsesHashTags);
        }
    }

    /// <summary>
    /// Returns the part of a memory budget that is reserved for tag watermarks, the near-cache tracking table and the
    /// analysis. These tables are outside the store, so they neither borrow nor lend memory.
    /// </summary>
    public static long GetTableBytes(long budget) =>
        (budget / WatermarkMemoryDivisor)
        + NearCacheCoordinator.GetTableBudget(budget)
        + (budget / KeyHistory.MemoryDivisor);

    /// <summary>Returns this node's observations of the group's requests and memory.</summary>
    public IEnumerable<GroupSnapshot> Analyze() => Analyzer.GetSnapshots(IsMissing)
        .Append(_memoryProfiler.GetSnapshot())
        .OfType<GroupSnapshot>()
        .Select(snapshot => snapshot with { IsAudited = Options.AuditRatio > 0 });

    /// <summary>
    /// Returns up to <paramref name="count"/> of the most frequently read keys from the store, and as many from the
    /// near cache. A key's owner does not see the reads that the near caches of other members serve.
    /// </summary>
    public IReadOnlyList<HotKey> GetHottestKeys(int count) =>
        [.. _store.GetHotKeys(count, _node.EntryTime.Now), .. NearCache?.Cache.GetHotKeys(count, _node.Time.Now) ?? []];

    // The read path: look the key up. On a miss in a group with a loader, look it up again under the key's lock, then
    // join or start a single-flight load, which stores the result.

    /// <summary>
    /// Looks up a key in the local store without waiting or loading. A hit is counted, and starts a background refresh
    /// if one is due.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="maxBytes">
    /// The maximum number of bytes to copy. A larger entry is reported as <see cref="EntryState.TooLarge"/>.
    /// </param>
    /// <param name="isRepeated">See <see cref="PeerItem.IsRepeated"/>.</param>
    public EntryLookupResult Lookup(in CacheKey key, int maxBytes = int.MaxValue, bool isRepeated = false)
    {
        EntryLookupResult lookup = _reader.Lookup(key, maxBytes, servesStale: true);
        RecordHit(key.StoreKey, lookup, Counters.Hits, isRepeated);
        return lookup;
    }

    /// <inheritdoc cref="EntryStore.Prefetch"/>
    public void Prefetch(ReadOnlySpan<ulong> hashes) => _store.Prefetch(hashes);

    /// <summary>Looks up a key like <see cref="Lookup"/>, but copies the value into a sink.</summary>
    /// <inheritdoc cref="EntryReader.Read{TSink}" path="/param"/>
    public EntryLookupResult Read<TSink>(scoped EntryKey key, int slot, int maxBytes, ref TSink sink)
        where TSink : IValueSink, allows ref struct
    {
        EntryLookupResult lookup = _reader.Read(key, slot, maxBytes, ref sink, servesStale: true);
        RecordHit(key, lookup, Counters.DirectHits, isRepeated: false);
        return lookup;
    }

    /// <summary>
    /// Looks up an item's key like <see cref="Lookup"/>, but omits the value if it is longer than the item's
    /// <see cref="PeerReadOptions.MaxLength"/>.
    /// </summary>
    public EntryLookupResult LookupWithinLimit(in PeerItem item, int maxBytes = int.MaxValue)
    {
        if (item.ReadOptions is not { HasMaxLength: true, MaxLength: int maxLength })
        {
            return Lookup(item.Key, maxBytes, item.IsRepeated);
        }

        EntryLookupResult lookup = Lookup(item.Key, Math.Min(maxBytes, maxLength), item.IsRepeated);
        if (lookup.State is not EntryState.TooLarge) return lookup;

        lookup = _reader.Lookup(item.Key, Math.Min(maxBytes, maxLength), out EntryMetadata metadata);
        bool isOmitted = metadata.Length > maxLength;
        if (!isOmitted && metadata.Length > maxBytes)
        {
            return new EntryLookupResult(EntryState.TooLarge, Version: lookup.Version);
        }

        RecordHit(item.Key.StoreKey, lookup, Counters.Hits, item.IsRepeated);
        return isOmitted ? lookup with { OmittedLength = (int)metadata.Length } : lookup;
    }

    /// <summary>
    /// Returns whether the store has any bytes for <paramref name="key"/>, without copying the value.
    /// </summary>
    public bool Contains(in CacheKey key) => _reader.GetLength(key) > 0;

    /// <summary>
    /// Handles a conditional get: checks whether the requester's cached version of the entry is still current.
    /// </summary>
    /// <returns>An "unchanged" result without the value, or null if the requester needs the value.</returns>
    public PeerResult? CheckUnchanged(in PeerItem item)
    {
        if (item.Detail is not CachedCopy { Version: > 0 } copy) return null;
        EntryLookupResult lookup = _reader.Touch(item.Key, out _);
        if (lookup.VisibleVersion != copy.Version || lookup.Flags != copy.Flags) return null;
        RecordHit(item.Key.StoreKey, lookup, Counters.Hits, item.IsRepeated);
        return PeerResultMapper.ToResult(lookup) with { Status = PeerStatus.Unchanged };
    }

    /// <summary>
    /// Adds an entry's tags to a result that the reader may cache, so that the reader can tell which removals affect
    /// its copy. Forbids caching instead if the entry has changed since it was read.
    /// </summary>
    public PeerResult AddTags(in CacheKey key, in PeerResult result)
    {
        if (result.NearCacheMilliseconds == 0) return result;
        ulong version = _reader.Peek(key, out EntryMetadata metadata).Version;
        if (version != result.Version) return result with { NearCacheMilliseconds = 0 };
        if (metadata.Tags.IsEmpty) return result;
        return result with { Detail = new EntryTags(TagList.Decode(metadata.Tags.Span)) };
    }

    /// <summary>Looks up each key again and loads the missing keys. Requires a group with a loader.</summary>
    /// <param name="items">The keys, passed together so that a batch loader receives them in one call.</param>
    /// <param name="timeout">The maximum time that the caller waits.</param>
    /// <param name="cancellationToken">Cancels the wait. A shared load continues for its other callers.</param>
    /// <returns>One outcome per key. The caller may resume on a loader thread and must not block that thread.</returns>
    public ValueTask<LoadOutcome[]> LoadAsync(
        PeerItem[] items, TimeSpan timeout, CancellationToken cancellationToken) => _readThrough!.LoadAsync(
            Array.ConvertAll(items, static item => item.Key),
            isPrivate: Array.TrueForAll(items, static item => item.ReadOptions is { IsPrivate: true }),
            timeout < MaxLoadWait ? timeout : MaxLoadWait,
            cancellationToken);

    /// <inheritdoc cref="ReadThroughLoader.InvokeAsync"/>
    public Task<LoadResult> InvokeLoaderAsync(CacheKey key, TimeSpan timeout, bool isAudit = false) =>
        _readThrough!.InvokeAsync(key, timeout, isAudit);

    /// <summary>
    /// Looks up a large value and returns it as a stream that reads directly from the store, from the item's
    /// <see cref="PeerReadOptions.Start"/>. The result has no stream if no bytes follow that position.
    /// </summary>
    public async ValueTask<EntryLookupResult> OpenAsync(PeerItem item, CancellationToken cancellationToken)
    {
        Index start = item.ReadOptions?.Start ?? Index.Start;
        EntryLookupResult lookup = await _largeValues.Reader.OpenAsync(item.Key, start, cancellationToken);
        RecordHit(item.Key.StoreKey, lookup, Counters.Hits, item.IsRepeated);
        if (lookup.Stream is not { Length: 0 }) return lookup;

        await lookup.Stream.DisposeAsync();
        return lookup with { Stream = null };
    }

    /// <summary>Resets the idle timer of a key's entry and returns the entry's metadata without the value.</summary>
    public PeerResult Touch(in CacheKey key)
    {
        EntryLookupResult lookup = _reader.Touch(key, out EntryMetadata metadata);
        return lookup.State is EntryState.Found
            ? PeerResultMapper.ToResult(lookup) with
            {
                Metadata = new PeerEntryMetadata(metadata.Length, TimeToIdle: metadata.TimeToIdle),
                NearCacheMilliseconds = 0,
            }
            : new PeerResult(PeerStatus.NotFound);
    }

    /// <summary>
    /// Returns diagnostic data for a key: the entry's metadata, whether the key is hot, and the names of the members
    /// that have it in their near caches.
    /// </summary>
    public PeerResult Explain(in CacheKey key)
    {
        EntryLookupResult lookup = _reader.Peek(key, out EntryMetadata metadata);
        // Update the hot keys here, because the periodic update runs only if the group has a near cache.
        _hotKeys.Tick(_node.EntryTime.Now);
        PeerResult result = lookup.State is EntryState.Found
            ? PeerResultMapper.ToResult(lookup)
            : new PeerResult(PeerStatus.NotFound);
        var usage = new KeyUsage(_hotKeys.Contains(key.Hash), [.. NearCache?.GetHolderNames(key) ?? []]);
        return result with { Detail = Describe(usage, key, lookup, metadata), NearCacheMilliseconds = 0 };
    }

    private KeyUsage Describe(KeyUsage usage, in CacheKey key, in EntryLookupResult lookup, in EntryMetadata metadata)
    {
        Removal removal = Analyzer.FindRemoval(key.Hash);
        KeyHistory history = _node.KeyHistory;
        return lookup switch
        {
            { State: EntryState.Found } => usage with
            {
                Length = (uint)metadata.Length,
                Tags = metadata.Tags.IsEmpty ? default : TagList.Decode(metadata.Tags.Span),
            },
            { State: EntryState.NegativeHit } => usage with { IsNegative = true },
            { State: EntryState.Stale } => usage with
            {
                MissCause = MissCause.Expired,
                MissingSeconds = (uint)((_node.EntryTime.Now - metadata.ExpiresAt) / TimeSpan.MillisecondsPerSecond),
            },

            // The sweep has not reached the entry yet, so the invalidation is recent.
            { KnownMissCause: { } cause } => usage with { MissCause = cause },
            _ => usage with
            {
                MissCause = removal.Cause,
                MissingSeconds = history.GetAge(removal.Time == 0 ? history.AllKeys.CompleteSince : removal.Time),
            },
        };
    }

    /// <inheritdoc cref="ReadReporter.Receive"/>
    public PeerResult[] ReceiveReadReport(PeerRequest request) => _readReporter.Receive(request);

    /// <inheritdoc cref="ReplicationReceiver.DropEntriesAsync" path="/summary"/>
    public ValueTask<PeerResult> DropEntriesAsync(PeerRequest request) =>
        _receiver.DropEntriesAsync(request, SlotScanner);

    /// <summary>Sets the slots whose entries are retained. Calls must not run concurrently.</summary>
    public void SetStoredSlots(ReplicaSlots stored) => _dropper.SetStoredSlots(stored[Options.ReplicaCount]);

    /// <summary>Prepares for a request to this node as a fallback node, which must not find outdated entries.</summary>
    public void PrepareFallback(PeerItem[] items)
    {
        foreach (PeerItem item in items) _dropper.DropLeftovers(item.Key.Slot);
    }

    private long GetWatermarkBytes(long budget) => (budget / WatermarkMemoryDivisor) + _node.MemoryPlan.WatermarkBytes;

    private void RecordHit(scoped EntryKey key, in EntryLookupResult lookup, StripedCounter counter, bool isRepeated)
    {
        if (lookup.State is not (EntryState.Found or EntryState.NegativeHit)) return;
        long number = counter.Increment();
        if (!isRepeated) Analyzer.RecordHit(key, number);
        if (lookup.IsRefreshDue) _readThrough?.Refresh(_reader.CreateKey(key.Bytes));
    }

    /// <summary>Applies a change of the expiration times in <see cref="Options"/>.</summary>
    public void ApplyChangedOptions() => Expiration.SetDefaults(Options);

    /// <summary>
    /// Frees the memory of some unevictable entries that have expired or that a bulk removal has invalidated, without
    /// waiting for the periodic maintenance. Returns whether any entry was removed.
    /// </summary>
    public bool RemoveInvalidatedEntries()
    {
        if (Options.EvictionScope is EvictionScope.All) return false;
        if (_store.RemoveExpired(_node.EntryTime.Now, InvalidationSweeper.EntriesPerStep) > 0) return true;

        // Try twice, because the first step may only complete a sweep that began before the latest invalidation.
        return _sweeper.Step(InvalidationSweeper.EntriesPerStep) || _sweeper.Step(InvalidationSweeper.EntriesPerStep);
    }

    /// <summary>Frees some invalidated entries, after a write of the given size to any group has evicted.</summary>
    public void SweepAfterEviction(long writtenBytes) => _sweeper.StepIfWorthwhile(
        (int)Math.Clamp(writtenBytes, MinSweptEntriesPerEviction, InvalidationSweeper.EntriesPerStep));

    /// <summary>
    /// Gives up the group's guaranteed share of memory if the group has been empty on this node for ten seconds. The
    /// next write takes the share back. Call this method once per second, and not concurrently.
    /// </summary>
    public void ReleaseShareIfEmpty()
    {
        GroupStatistics statistics = Statistics;
        long records = statistics.Entries + statistics.NearCache.Entries + statistics.TagWatermarks;
        bool isEmpty = records == 0 && statistics.Store.HeldBytes == 0;
        _emptySeconds = isEmpty && _share.IsActive ? _emptySeconds + 1 : 0;
        if (!isEmpty) _share.Activate();
        else if (_emptySeconds >= MaxEmptySeconds) _share.Deactivate();
    }

    /// <summary>Discards the group's entries and cached copies on this node, and makes further requests fail.</summary>
    public void Disable(string reason)
    {
        DisabledReason = reason;
        _watermarks.RaiseGroup(_node.Clock.Next());
        NearCache?.Cache.InvalidateAll();
        Observer?.OnInvalidated();
    }

    /// <exception cref="CacheException"><see cref="Disable"/> has been called.</exception>
    public void ThrowIfDisabled()
    {
        if (DisabledReason is { } reason) throw new CacheException(CacheFailure.NoSuchGroup, reason);
    }

    // The following methods handle completed loads and periodic maintenance.

    /// <inheritdoc/>
    void IFlightObserver.OnStored(Flight flight)
    {
        _dropper.OnLoaded(flight.Key.Slot);
        NearCache?.Invalidator.InvalidateAfterLoad(flight.Key);
        Observer?.OnChanged(flight.Key.Bytes.Span, KeyChange.Loaded);
    }

    /// <inheritdoc/>
    void IFlightObserver.OnCompleted(IReadOnlyList<Flight> flights)
    {
        Replicas.ReplicateLoads(flights);
        if (flights[0].Call is not { HasStarted: true } call) return;

        TimeSpan duration = _node.Time.PreciseNow - call.StartedAt;
        for (int i = 0; i < flights.Count; i++) Analyzer.RecordLoad(flights[i].Key.Bytes.Span, duration, flights.Count);
    }

    private void OnEntryDropped(EntryKey key, bool hasExpired, byte marker)
    {
        // A cached "not found" was no value, so neither a longer lifetime nor more memory would have produced one.
        bool wasNegative = (marker & EntryPrefix.NegativeBit) != 0;
        MissCause cause = hasExpired ? MissCause.Expired : MissCause.Evicted;
        Analyzer.RecordRemoval(key.Hash, wasNegative ? MissCause.NoRecord : cause);

        if (Observer is not { } observer || !_views.Current.IsServing(_reader.GetSlot(key.Bytes))) return;
        observer.OnChanged(key.Bytes, hasExpired ? KeyChange.Expired : KeyChange.Evicted);
    }

    private bool IsMissing(ReadOnlySpan<byte> key) => _reader.Peek(_reader.CreateKey(key), out _).IsMissing;

    private bool IsServed(ScannedEntry entry)
    {
        int slot = _reader.GetSlot(entry.Key);
        return _views.Current.IsServing(slot) && _reader.IsVisible(entry, slot, !_writer.HasLoadedEntries);
    }

    /// <summary>
    /// Runs periodic maintenance: frees the memory of expired and invalidated entries, reports reads to other members,
    /// and drops expired leases.
    /// </summary>
    public void Tick(int maxWork)
    {
        if (!_tickLock.TryEnter()) return; // Skip this tick if the previous tick is still running.
        try
        {
            // The group's guarantee changes when the node adds or removes another group.
            _watermarks.SetBudget(GetWatermarkBytes(_share.NominalBytes));
            _store.RemoveExpired(_node.EntryTime.Now, maxWork);
            // A slot cannot migrate back to this node until its invalidated entries are gone.
            _sweeper.Tick(isUrgent: _watermarks.HasSlotWatermarks || _pruner.NeedsSweep);
            _pruner.Tick();
            NearCache?.Tick(_node.Time.Now, maxWork);
            _hitReporter?.Tick(isEnabled: _readReporter.HasReplicas);
            _readReporter.Tick();
            LoadLeases.Tick();
            Participants.Tick();
            _reader.Origin?.Tick();
            _oversizedSlots.Tick(_views.Current);
            FullGroupMonitor.Tick();
            _dropper.Tick();
            Analyzer.Tick();
        }
        finally
        {
            _tickLock.Exit();
        }
    }

    public async ValueTask DisposeAsync()
    {
        // Dispose the components in reverse order of creation. The using declarations dispose each one even if another
        // throws.
        using BudgetShare share = _share;
        using EntryStore store = _store;
        await using NearCacheCoordinator? nearCache = NearCache;
        using GroupReplicator replicas = Replicas;
        _memoryProfiler.Stop();
        Participants.Dispose();
        if (_readThrough is not null) await _readThrough.DisposeAsync();
    }
}
