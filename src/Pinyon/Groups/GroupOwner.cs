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

/// <summary>One group at this node: one read and one write, for callers of this node and for other members.</summary>
/// <remarks>
/// A read's caller has decided by its view that this node is the one to answer; a write is decided in
/// <see cref="Writes"/>, because the view may change while it waits.
/// </remarks>
internal sealed class GroupOwner : IFlightObserver, IAsyncDisposable
{
    private const int SweepWork = 2_000;

    /// <summary>While slots have leftovers: they have to be gone before the slots return.</summary>
    private const int SweepWorkOfSlots = 100_000;

    /// <summary>Of the group's memory, what the floors of its removed tags may take.</summary>
    private const int FloorPart = 64;

    /// <summary>Bytes of the rights to load that are granted at a time: about 15,000 of them.</summary>
    private const int MaxRightsBytes = 8 << 20;

    /// <summary>Timers wait no longer, nor does a caller.</summary>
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

    /// <summary>Makes the group, without entries.</summary>
    /// <param name="options">What it is.</param>
    /// <param name="memory">Its bytes, for everything.</param>
    /// <param name="replicaTimeout">How long a write waits for replicas.</param>
    /// <param name="views">The cluster.</param>
    /// <param name="moves">Slots on their way to other members.</param>
    /// <param name="node">This node.</param>
    public GroupOwner(
        GroupOptions options,
        long memory,
        TimeSpan replicaTimeout,
        ViewPublisher views,
        CurrentMoves moves,
        NodeContext node)
    {
        Name = options.Name;
        (_node, _views) = (node, views);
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

    /// <summary>The one way of every write.</summary>
    public GroupWrites Writes { get; }

    /// <summary>Hides what is cleared, and what changes of the cluster take.</summary>
    public GroupClears Clears { get; }

    /// <summary>What was cleared.</summary>
    public EntryFloors Floors => _floors;

    /// <summary>The loads that callers run themselves.</summary>
    public LoadRights Rights { get; }

    /// <summary>Its hot copies; null if it has none.</summary>
    public GroupCopies? Copies { get; }

    /// <summary>What other members keep of it, or have missed.</summary>
    public GroupReplicas Replicas { get; }

    /// <summary>Its part in giving slots away.</summary>
    public SlotPass Slots { get; }

    /// <summary>The keys that it has here.</summary>
    public KeyScan Keys { get; }

    /// <summary>Whether what is missing is loaded.</summary>
    public bool HasLoader => _loads is not null;

    /// <summary>Where its loader runs; null if it has none.</summary>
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

    // ── The read: look; if it is missing and the group has a loader, join or start the flight, look again, load, keep.

    /// <summary>Looks a key up; never waits.</summary>
    /// <param name="key">The key.</param>
    /// <param name="longest">An entry that has more bytes is not read.</param>
    public EntryLook Look(in CacheKey key, int longest = int.MaxValue)
    {
        EntryLook look = _reader.Look(key, longest);
        Count(key, look);
        return look;
    }

    /// <summary>Whether anything is stored for a key. Copies nothing.</summary>
    public bool Has(in CacheKey key) => _reader.LengthOf(key) > 0;

    /// <summary>Answers a get without the value, if its sender has that already.</summary>
    /// <returns>Null: it has not.</returns>
    public PeerResult? Confirm(in PeerItem item)
    {
        if (item.Expected == 0) return null;
        EntryLook look = _reader.Peek(item.Key, out _);
        if (look.VisibleVersion != item.Expected || look.Flags != item.Flags) return null;
        Count(item.Key, look);
        return PeerResults.Of(look) with { Status = PeerStatus.Unchanged };
    }

    /// <summary>Looks again, and loads what is not there. Only in a group with a loader.</summary>
    /// <param name="keys">The keys, together so that a batch loader gets them in one call.</param>
    /// <param name="patience">How long the caller can wait.</param>
    /// <param name="cancellationToken">Cancels the wait; a shared load keeps running for other callers.</param>
    /// <returns>An outcome for each key. The caller may continue on the thread of a load, and must not block it.
    /// </returns>
    public ValueTask<LoadOutcome[]> LoadAsync(
        IReadOnlyList<CacheKey> keys, TimeSpan patience, CancellationToken cancellationToken) =>
        _loads!.LoadAsync(keys, patience < LongestWait ? patience : LongestWait, cancellationToken);

    /// <summary>Looks a key up whose value is long: it is read where it lies, in pieces.</summary>
    public EntryLook Open(in CacheKey key)
    {
        EntryLook look = _longValues.Reads.Open(key);
        Count(key, look);
        return look;
    }

    /// <summary>Touches a key's entry, which renews its time to idle, and tells all but the value.</summary>
    public PeerResult Touch(in CacheKey key)
    {
        EntryLook look = _reader.Peek(key, out KeptEntry kept);
        return look.State is EntryState.Found
            ? PeerResults.Of(look) with { Facts = new PeerFacts(kept.Length, TimeToIdle: kept.Idle), CopyFor = 0 }
            : new PeerResult(PeerStatus.NotFound);
    }

    /// <summary>Tells of a key's entry all but the value: whether it is hot, and the holders of its copies.</summary>
    public PeerResult Explain(in CacheKey key)
    {
        EntryLook look = _reader.Peek(key, out _);
        _hot.Tick(_node.Time.Now);   // a group without copies measures only here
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

    // ── What loads bring, and upkeep.

    /// <inheritdoc/>
    void IFlightObserver.Landed(Flight flight) => Copies?.Revoker.EndOvertaken(flight.Key);

    /// <inheritdoc/>
    void IFlightObserver.Ended(IReadOnlyList<Flight> flights) => Replicas.Begin(flights);

    /// <summary>Returns the memory of what has expired or was cleared.</summary>
    public void Tick(int maxWork)
    {
        if (!_ticking.TryEnter()) return;   // the last one takes longer than the time between two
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
        // From the last to the first, each whatever becomes of the others.
        using EntryStore store = _store;
        await using GroupCopies? copies = Copies;
        using GroupReplicas replicas = Replicas;
        if (_loads is not null) await _loads.DisposeAsync();
    }
}
