using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Entries;
using Pinyon.Entries.Loans;
using Pinyon.Groups.Owned;
using Pinyon.Handoff;
using Pinyon.Loading;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Details;
using Pinyon.Replicas;
using Pinyon.Store;

namespace Pinyon.Groups;

/// <summary>
/// The part of a group that is stored on this node. Owns the group's store and components, and serves reads and writes
/// for local callers and other members alike.
/// </summary>
/// <remarks>
/// The read methods assume that the caller has already checked that this node serves the key. <see cref="Writes"/>
/// checks ownership itself, because the cluster view can change while a write is waiting.
/// </remarks>
internal sealed class GroupOwner : IFlightObserver, IAsyncDisposable
{
    private const int SweepWork = 2_000;

    /// <summary>
    /// The number of entries to sweep per tick while slots contain invalidated entries. It is high because those
    /// entries must be removed before the slots migrate back to this node.
    /// </summary>
    private const int SweepWorkOfSlots = 100_000;

    /// <summary>The divisor of the group's memory that gives the budget for tag watermarks (1/64).</summary>
    private const int FloorPart = 64;

    /// <summary>The memory limit for active load leases, in bytes. It allows about 15,000 leases.</summary>
    private const int MaxRightsBytes = 8 << 20;

    /// <summary>
    /// The upper bound on the time that a caller waits for a load, which keeps the timeout within the range of timers.
    /// </summary>
    private static readonly TimeSpan LongestWait = TimeSpan.FromDays(1);

    private readonly NodeContext _node;
    private readonly ViewPublisher _views;
    private readonly long _memory;
    private readonly EntryStore _store;
    private readonly EntryFloors _floors;
    private readonly EntryReader _reader;
    private readonly LongValues _longValues;
    private readonly EntrySweep _sweep;
    private readonly HotKeys _hot;
    private readonly Lock _ticking = new();
    private readonly ReadThrough? _loads;

    /// <summary>Creates the empty local store of a group and connects its components.</summary>
    /// <param name="options">The group's options.</param>
    /// <param name="memory">The group's total memory budget, in bytes.</param>
    /// <param name="replicaTimeout">The time that a write waits for replicas.</param>
    /// <param name="views">The source of the current cluster view.</param>
    /// <param name="moves">The slot migrations from this node that are in progress.</param>
    /// <param name="node">The node's shared clocks, counters and logger.</param>
    public GroupOwner(
        GroupOptions options,
        long memory,
        TimeSpan replicaTimeout,
        ViewPublisher views,
        CurrentMoves moves,
        NodeContext node)
    {
        Name = options.Name;
        _node = node;
        _views = views;
        _memory = memory;
        bool hasCopies = options.EnableNearCache && GroupCopies.IsLargeEnough(memory);
        long entryBytes = (hasCopies ? GroupCopies.EntryBytes(memory) : memory) - memory / FloorPart;
        _store = GroupStores.Make(options, entryBytes);
        _floors = new EntryFloors(memory / FloorPart);
        _reader = new EntryReader(_store, _floors, node.Time);
        _longValues = new LongValues(
            new LongReads(_reader, node.TimeProvider), new LongWrites(_store, node.Time, node.TimeProvider));
        _sweep = new EntrySweep(_store, _reader, _floors, node.Clock, node.Time);
        _hot = new HotKeys(_store, options.NearCacheMinReadsPerSecond);
        Keys = new KeyScan(_store, _reader, node.Time, isPlain: !options.HasLoader);
        var writer = new EntryWriter(_store, node.Time) { LongestValue = GroupStores.LongestValue(entryBytes) };
        var times = new EntryTimes(options, GroupStores.SeedOf(views.Current.Self.Name, options.Name));
        FlightTable? flights = options.HasLoader ? new FlightTable() : null;
        if (flights is not null)
        {
            var loaded = new LoadedEntries(_reader, writer, times, node.Clock, node.Time)
            {
                StandsIn = slot => views.Current.IsInPlaceOfOwner(slot),
            };
            _loads = new ReadThrough(options, loaded, flights, this, Counters, node.TimeProvider);
        }

        Copies = hasCopies ? new GroupCopies(options.Name, memory, _hot, _floors, views, node) : null;
        Rights = new LoadRights(_reader, options.LoadTimeout, MaxRightsBytes, views, node);
        Clears = new GroupClears(Name, _floors, flights, Copies, options.ReplicaCount, node) { Rights = Rights };
        node.Floors.Add(Clears);
        var replicated = new ReplicaEntries(_reader, _longValues.Reads, writer, _floors, node.Clock, node.Time);
        Replicas = new GroupReplicas(options, replicated, views, moves, node, replicaTimeout);
        Slots = new SlotPass(_store, _floors, Replicas.Calls, node);
        var entries = new GroupEntries(_reader, _longValues, writer, times, node.Clock, node.Time);
        var intake = new ReplicaIntake(replicated, _floors, Replicas, views);
        var keys = new KeyWrites(entries, intake, Clears, flights, _hot, views) { Rights = Rights };
        var received = new ReceivedValues(_longValues.Writes, replicated, views);
        Writes = new GroupWrites(keys, received, Copies, Replicas, views, node);
    }

    public string Name { get; }

    public GroupCounters Counters { get; } = new();

    /// <summary>The pipeline through which every write to this group passes.</summary>
    public GroupWrites Writes { get; }

    /// <summary>Invalidates entries in bulk after a clear, a tag removal or a change of slot ownership.</summary>
    public GroupClears Clears { get; }

    /// <summary>The group's invalidation watermarks, which record clears and tag removals.</summary>
    public EntryFloors Floors => _floors;

    /// <summary>The load leases that this node has granted to callers that run their own factories.</summary>
    public LoadRights Rights { get; }

    /// <summary>The group's near cache and lease-holder tracking, or null if near caching is disabled.</summary>
    public GroupCopies? Copies { get; }

    /// <summary>Sends this group's writes to its replicas, including writes that a replica missed.</summary>
    public GroupReplicas Replicas { get; }

    /// <summary>Streams this group's entries to another member during a slot migration.</summary>
    public SlotPass Slots { get; }

    /// <summary>Lists and counts the keys that this node owns in the group.</summary>
    public KeyScan Keys { get; }

    /// <summary>Whether the group has a loader for missing keys.</summary>
    public bool HasLoader => _loads is not null;

    /// <summary>The scheduler on which the group's loader runs, or null if the group has no loader.</summary>
    public TaskScheduler? LoadThreads => _loads?.Threads;

    public GroupStatistics Statistics => new()
    {
        Gets = Counters.Gets.Value + Counters.FirstLevelHits.Value,
        Hits = Counters.Hits.Value + Counters.FirstLevelHits.Value,
        Loads = Counters.Loads.Value + Counters.FactoryCalls.Value,
        LoadsDeduplicated = Counters.LoadsDeduplicated.Value + Counters.FactoryCalls.Value,
        LocalLoads = Counters.LocalLoads.Value,
        LocalLoadErrors = Counters.LocalLoadErrors.Value,
        PeerLoads = Counters.PeerLoads.Value,
        PeerErrors = Counters.PeerErrors.Value,
        ServerRequests = Counters.ServerRequests.Value,
        TagFloors = _floors.Tags,
        TagFloorsMerged = _floors.Merged,
        Store = _store.Statistics,
        Copies = Copies?.Statistics ?? default,
        Replicas = Replicas.Statistics,
        BudgetBytes = _memory,
    };

    /// <inheritdoc cref="EntryStore.Hottest"/>
    public IReadOnlyList<HotKey> Hottest(int count) => _store.Hottest(count, _node.Time.Now);

    // The read path: look the key up. On a miss in a group with a loader, look it up again under the key's lock, then
    // join or start a single-flight load, which stores the result.

    /// <summary>
    /// Looks up a key in the local store without waiting or loading. A hit is counted, and starts a background refresh
    /// if one is due.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="longest">
    /// The maximum number of bytes to copy. A larger entry is reported as <see cref="EntryState.TooLong"/>.
    /// </param>
    public EntryLook Look(in CacheKey key, int longest = int.MaxValue)
    {
        EntryLook look = _reader.Look(key, longest);
        Count(key, look);
        return look;
    }

    /// <summary>
    /// Returns whether the store has any bytes for <paramref name="key"/>, without copying the value.
    /// </summary>
    public bool Has(in CacheKey key) => _reader.LengthOf(key) > 0;

    /// <summary>
    /// Handles a conditional get: checks whether the requester's cached version of the entry is still current.
    /// </summary>
    /// <returns>An "unchanged" result without the value, or null if the requester needs the value.</returns>
    public PeerResult? Confirm(in PeerItem item)
    {
        if (item.Expected == 0) return null;
        EntryLook look = _reader.Peek(item.Key, out _);
        if (look.VisibleVersion != item.Expected || look.Flags != item.Flags) return null;
        Count(item.Key, look);
        return PeerResults.Of(look) with { Status = PeerStatus.Unchanged };
    }

    /// <summary>Looks up each key again and loads the missing keys. Requires a group with a loader.</summary>
    /// <param name="keys">The keys, passed together so that a batch loader receives them in one call.</param>
    /// <param name="patience">The maximum time that the caller waits.</param>
    /// <param name="cancellationToken">Cancels the wait. A shared load continues for its other callers.</param>
    /// <returns>One outcome per key. The caller may resume on a loader thread and must not block that thread.</returns>
    public ValueTask<LoadOutcome[]> LoadAsync(
        IReadOnlyList<CacheKey> keys, TimeSpan patience, CancellationToken cancellationToken) =>
        _loads!.LoadAsync(keys, patience < LongestWait ? patience : LongestWait, cancellationToken);

    /// <summary>Looks up a large value and returns it as a stream that reads directly from the store.</summary>
    public EntryLook Open(in CacheKey key)
    {
        EntryLook look = _longValues.Reads.Open(key);
        Count(key, look);
        return look;
    }

    /// <summary>Resets the idle timer of a key's entry and returns the entry's metadata without the value.</summary>
    public PeerResult Touch(in CacheKey key)
    {
        EntryLook look = _reader.Peek(key, out KeptEntry kept);
        return look.State is EntryState.Found
            ? PeerResults.Of(look) with { Facts = new PeerFacts(kept.Length, TimeToIdle: kept.Idle), CopyFor = 0 }
            : new PeerResult(PeerStatus.NotFound);
    }

    /// <summary>
    /// Returns diagnostic data for a key: the entry's metadata, whether the key is hot, and the names of the members
    /// that have it in their near caches.
    /// </summary>
    public PeerResult Explain(in CacheKey key)
    {
        EntryLook look = _reader.Peek(key, out _);
        _hot.Tick(_node.Time.Now); // Without a near cache, nothing else updates the set of hot keys.
        PeerResult result = look.State is EntryState.Found ? PeerResults.Of(look) : new PeerResult(PeerStatus.NotFound);
        return result with
        {
            Value = Copies is null ? default : HolderNames.ToBytes(Copies.HoldersOf(key)),
            IsHot = _hot.Contains(key.Hash),
            CopyFor = 0,
        };
    }

    private void Count(in CacheKey key, in EntryLook look)
    {
        if (look.State is not (EntryState.Found or EntryState.KnownAbsent)) return;
        Counters.Hits.Add(1);
        if (look.IsRefreshDue) _loads?.Refresh(key);
    }

    // Load notifications and periodic maintenance.

    /// <inheritdoc/>
    void IFlightObserver.Landed(Flight flight) => Copies?.Revoker.EndOvertaken(flight.Key);

    /// <inheritdoc/>
    void IFlightObserver.Ended(IReadOnlyList<Flight> flights) => Replicas.Begin(flights);

    /// <summary>
    /// Runs periodic maintenance: frees the memory of expired and invalidated entries, and drops expired leases.
    /// </summary>
    public void Tick(int maxWork)
    {
        if (!_ticking.TryEnter()) return; // Skip this tick if the previous tick is still running.
        try
        {
            _store.Tick(_node.Time.Now, maxWork);
            _sweep.KeepsFloors = _views.Current.Count(LinkState.Down) > 0;
            _sweep.Step(_floors.HasSlots ? SweepWorkOfSlots : SweepWork);
            Copies?.Tick(_node.Time.Now, maxWork);
            Rights.Tick();
            Clears.Tick(_views);
        }
        finally
        {
            _ticking.Exit();
        }
    }

    public async ValueTask DisposeAsync()
    {
        // Dispose the components in reverse order of creation. The using declarations dispose each one even if another
        // throws.
        using EntryStore store = _store;
        await using GroupCopies? copies = Copies;
        using GroupReplicas replicas = Replicas;
        if (_loads is not null) await _loads.DisposeAsync();
    }
}
