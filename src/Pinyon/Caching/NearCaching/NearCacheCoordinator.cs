using System.Runtime.InteropServices;
using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Placement;
using Pinyon.ReadLeases;
using Pinyon.Store;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.NearCaching;

/// <summary>
/// Coordinates near caching for one group. This node has two roles: it caches hot entries that other members own, and
/// it allows other members to cache its own entries and invalidates their copies.
/// </summary>
internal sealed class NearCacheCoordinator : IAsyncDisposable
{
    /// <summary>The fraction of the group's memory that is guaranteed to the near cache.</summary>
    public const double CacheFraction = 1.0 / CacheMemoryDivisor;

    private const int CacheMemoryDivisor = 8;

    private readonly ViewPublisher _views;
    private readonly NodeContext _node;
    private readonly TrackingTable _table;
    private readonly HotKeyTracker _hotKeys;
    private readonly GroupAnalyzer _analyzer;
    private readonly KeyChangeCounters _changeCounters;
    private readonly GroupChanges _changes;
    private readonly StripedCounter _granted = new();

    /// <summary>Creates the group's near cache and invalidator.</summary>
    /// <param name="group">The group's name.</param>
    /// <param name="share">The group's share of the node's memory, which includes the near cache.</param>
    /// <param name="hotKeys">The set of this node's hot keys, which other members may cache.</param>
    /// <param name="table">Tracks the copies of this node's keys. It is disposed with the coordinator.</param>
    /// <param name="watermarks">The group's invalidation watermarks.</param>
    /// <param name="analyzer">Counts the hits in the near cache.</param>
    /// <param name="views">The source of the current cluster view.</param>
    /// <param name="node">The node's shared clocks and counters.</param>
    public NearCacheCoordinator(
        string group,
        BudgetShare share,
        HotKeyTracker hotKeys,
        TrackingTable table,
        InvalidationWatermarks watermarks,
        GroupAnalyzer analyzer,
        ViewPublisher views,
        NodeContext node)
    {
        _views = views;
        _node = node;
        _hotKeys = hotKeys;
        _analyzer = analyzer;
        _changeCounters = new KeyChangeCounters(watermarks);
        _table = table;
        Removals = new RemovalFilter(watermarks, node.Time);
        _changes = new GroupChanges(_changeCounters, Removals, L1Hits, views);
        Cache = new NearCache(share, CacheFraction, Removals)
        {
            OwnerChanges = views.OwnerChanges,
            SlotInvalidations = _changeCounters.Slots,
        };
        Invalidator = new NearCacheInvalidator(group, _table, _changeCounters, views, node);
    }

    /// <summary>The local cache of entries that other members own.</summary>
    public NearCache Cache { get; }

    /// <summary>Decides when this node asks for a copy of a key that is not hot.</summary>
    public required RepeatedReadPolicy RepeatedReads { private get; init; }

    /// <summary>Decides which of this node's cached copies a removal by tag or prefix affects.</summary>
    public RemovalFilter Removals { get; }

    /// <summary>The keys that an L1 cache has served, and that have not been reported to their owners yet.</summary>
    public L1HitQueue L1Hits { get; } = new();

    /// <summary>Invalidates this node's entries in other members' near caches.</summary>
    public NearCacheInvalidator Invalidator { get; }

    public NearCacheStatistics Statistics => Cache.Statistics with
    {
        Granted = _granted.Value,
        Refused = _table.Refusals,
        Invalidations = Invalidator.Invalidations.Value,
    };

    /// <summary>Whether this node asks for copies of the keys that it reads again.</summary>
    public bool CopiesRepeatedReads => RepeatedReads.IsEnabled && _views.LocalState.HasLocalCache;

    /// <summary>
    /// Returns whether a group's memory budget is large enough for a near cache, whose share must be at least the
    /// minimum size of a store in <paramref name="memory"/>.
    /// </summary>
    public static bool IsLargeEnough(long budget, SharedBudget memory) =>
        budget / CacheMemoryDivisor >= memory.MinShareBytes;

    // The following methods cache entries that other members own: they read, request, store and invalidate them.

    /// <summary>
    /// Reads a key from the near cache. Succeeds only if the entry is cached and this node holds a valid read lease
    /// from <paramref name="owner"/>.
    /// </summary>
    public bool TryRead(MemberLink owner, scoped KeySpan key, ref EntryBuffer buffer, out EntryHeader entry)
    {
        // Read the time once, and check both the lease and the entry against it. Even if the process is paused after
        // this line, the returned value was valid at this moment, which is within the caller's request.
        long now = _node.Time.Now;
        entry = default;
        bool isFound = owner.HeldReadLeases.GetValidLease(now) is { } lease
            && Cache.TryRead(key, lease, now, _node.GetEntryTime(now), ref buffer, out entry);
        if (isFound) RecordHit(key, entry, now);
        return isFound;
    }

    /// <summary>Reads a key from the near cache, and returns the entry as its owner would.</summary>
    /// <param name="owner">The link to the key's owner.</param>
    /// <param name="key">The key to read.</param>
    /// <param name="options">The bytes to omit, or null.</param>
    /// <param name="streams">Whether a large value is returned as a stream, which the caller must dispose.</param>
    /// <param name="cached">The result, if the key has a valid copy.</param>
    public bool TryRead(
        MemberLink owner, in CacheKey key, PeerReadOptions? options, bool streams, out PeerResult cached)
    {
        int wantedLength = streams ? 0 : options?.MaxLength ?? int.MaxValue;
        var buffer = new EntryBuffer(Math.Max(wantedLength, PeerResult.MaxInlineValueLength));
        if (!TryRead(owner, key, ref buffer, out EntryHeader entry))
        {
            return TryOpen(owner, key, options, streams, out cached);
        }

        PeerResult read = PeerResultMapper.ToResult(entry, buffer.ContentType, buffer.Value);
        cached = (read with { NearCacheMilliseconds = 0 }).Trim(options);
        return true;
    }

    /// <summary>Reads a large string from the near cache without copying it: as a stream, or only its length.</summary>
    /// <inheritdoc cref="TryRead(MemberLink, in CacheKey, PeerReadOptions, bool, out PeerResult)" path="/param"/>
    public bool TryOpen(
        MemberLink owner, in CacheKey key, PeerReadOptions? options, bool streams, out PeerResult cached)
    {
        cached = default;
        if (!Cache.HasLargeEntries) return false;
        long now = _node.Time.Now;
        if (owner.HeldReadLeases.GetValidLease(now) is not { } lease) return false;

        var buffer = new EntryBuffer(maxLength: 0);
        if (Cache.TryPin(key, lease, now, _node.GetEntryTime(now), ref buffer, out EntryHeader entry) is not { } pin)
        {
            return false;
        }

        int omitted = entry.Length > options?.MaxLength
            ? entry.Length
            : ValueStream.GetOffset(options?.Start ?? Index.Start, entry.Length);
        int length = entry.Length - omitted;
        bool isUsable = entry.Type is EntryType.String && (streams || length == 0);
        if (!isUsable || length == 0) pin.Dispose();
        if (!isUsable) return false;

        int offset = (int)pin.Info.Length - length;
        cached = PeerResultMapper.ToResult(entry, buffer.ContentType) with
        {
            Stream = length == 0 ? null : new PinnedValueStream(reader: null, key, pin.Info, offset) { Pin = pin },
            Metadata = omitted == 0 ? null : new PeerEntryMetadata(entry.Length),
            NearCacheMilliseconds = 0,
        };
        RecordHit(key, entry, now);
        return true;
    }

    /// <summary>
    /// Adds the fields to a get's header that ask the owner for permission to cache the results, and for a new read
    /// lease if one is due. Call this method just before sending, because lease and entry lifetimes are measured from
    /// now.
    /// </summary>
    public NearCacheRequest PrepareRequest(ClusterView view, MemberLink owner, ref PeerHeader header)
    {
        if (header.IsRedirected || !_views.LocalState.HasLocalCache) return default;
        long now = _node.Time.Now;
        header = header with
        {
            Sender = _node.IsClient ? "" : view.Self.Name, // The connection identifies a client.
            UsesNearCache = true,
            RequestsLease = owner.HeldReadLeases.ShouldRequestLease(now),
        };
        return new NearCacheRequest(now, _node.GetEntryTime(now), Cache.LastInvalidation)
        {
            LastOwnerChange = _views.OwnerChanges.Sequence,
            LastSlotInvalidation = _changeCounters.Slots.Sequence,
        };
    }

    /// <summary>Returns whether a read of a key would ask for a copy, which a shared frame cannot do.</summary>
    public bool WantsCopy(MemberLink owner, ulong keyHash) =>
        CopiesRepeatedReads && RepeatedReads.GetWantedVersion(owner, keyHash, _node.Time.Now) != 0;

    /// <inheritdoc cref="RepeatedReadPolicy.AddRequests"/>
    public PeerItem[] RequestCopies(MemberLink owner, PeerItem[] items) =>
        CopiesRepeatedReads ? RepeatedReads.AddRequests(owner, items, _node.Time.Now) : items;

    /// <summary>Records that an owner has returned a whole value in a shared frame.</summary>
    public void RecordFramedRead(ulong keyHash, in FrameResult result)
    {
        if (!CopiesRepeatedReads || result.Status is not PeerStatus.Found || !Cache.Fits(result.ValueLength)) return;
        RepeatedReads.RecordRead(keyHash, result.Version, hasAsked: false, _node.Time.Now);
    }

    /// <summary>
    /// Creates the change token for an object in an L1 cache. Call this method before reading the cluster view, so that
    /// the token detects any later change of the key's owner.
    /// </summary>
    public EntryChangeToken CreateChangeToken(in CacheKey key)
    {
        AllocateSlotTables();
        return new EntryChangeToken(key, _changes);
    }

    /// <inheritdoc cref="TrackingTable.IsWriteInProgress"/>
    public bool IsWriteInProgress(in CacheKey key) => _table.IsWriteInProgress(key.Hash);

    /// <summary>
    /// Applies the read lease in an owner's reply, and stores in the near cache the entries that the owner allows this
    /// node to cache. To copy a streamed value, it replaces the reply's stream.
    /// </summary>
    /// <returns>
    /// The read lease if the request came from an in-process object cache (L1), which may then keep the entry itself;
    /// otherwise null.
    /// </returns>
    public HeldReadLease? ProcessReply(in NearCacheRequest sent, MemberLink owner, PeerRequest request, PeerReply reply)
    {
        if (sent.SentAt == 0) return null;

        long now = _node.Time.Now;
        var grant = new ReadLeaseGrant(reply.LeaseId, reply.LeaseMilliseconds);
        HeldReadLease? lease = grant.Number == 0 ? null : owner.HeldReadLeases.ApplyGrant(grant, sent.SentAt, now);
        if (Array.Exists(request.Items, static item => item.IsForL1))
        {
            lease?.MarkUsed(now);
            return lease;
        }

        for (int i = 0; i < reply.Results.Length; i++)
        {
            ref PeerResult result = ref reply.Results[i];
            if (lease is not null && result is { Status: PeerStatus.Found, NearCacheMilliseconds: > 0 })
            {
                ValueStream? stream = AddToCache(request.Items[i].Key, result, sent, lease, now);
                if (stream is not null) result = result with { Stream = stream };
            }
            else if (CopiesRepeatedReads && result.Status is PeerStatus.Found or PeerStatus.NotFound)
            {
                RecordRead(request.Items[i], result, now);
            }
        }

        return null;
    }

    /// <summary>
    /// Handles an invalidation from an owner: invalidates the listed keys or slots in the near cache and in L1,
    /// including replies that are still in flight.
    /// </summary>
    public void Invalidate(PeerItem[] items)
    {
        if (items is [{ Detail: SlotInvalidation invalidation }])
        {
            _changeCounters.Slots.Record(invalidation.Slots);
            return;
        }

        _changeCounters.Increment(items);
        long now = _node.Time.Now;
        for (int i = 0; i < items.Length; i++)
        {
            Cache.Invalidate(items[i].Key.StoreKey, now);
            if (CopiesRepeatedReads) RepeatedReads.RecordInvalidation(items[i].Key.Hash, now);
        }
    }

    /// <summary>
    /// Prepares for a clear, or a removal by tag or prefix: invalidates all cached copies of the members to which the
    /// operation was not announced. Apply the operation before disposing the returned scope.
    /// </summary>
    public ValueTask<NearCacheWriteScope> BeginBroadcastWriteAsync(PeerItem[] items)
    {
        if (items is [{ Detail: InvalidationRound { Announcement: { } announcement } }]
            && _node.Clock.Now <= announcement.ValidUntil
            && announcement.Includes(StableHash.OfName(_views.Current.Self.Name)))
        {
            return Invalidator.BeginRemovalAsync(_views.ReadLeases.GetUninformedHolders(announcement));
        }

        // Also invalidate this node's copies of other members' entries, because an owner that is down cannot.
        _changeCounters.Slots.Record(SlotSet.All);
        return Invalidator.BeginSlotWriteAsync(SlotSet.All);
    }

    // The following methods concern this node's own keys: they allow other members to cache them, and list those
    // members.

    /// <summary>
    /// Decides whether the member that holds <paramref name="lease"/> may cache <paramref name="key"/> and, if so,
    /// records that the member must be notified of writes. Call this method before reading the value from the store.
    /// </summary>
    /// <remarks>
    /// A key may be cached only while its reads outweigh the cost of its writes (see <see cref="TrackingTable"/>). A
    /// read that asks for a copy (<paramref name="reason"/>) counts twice, so that after a write each member can cache
    /// the entry again with its first request.
    /// </remarks>
    public bool TryGrant(GrantedReadLease lease, in CacheKey key, GrantReason reason)
    {
        long now = _node.Time.Now;
        int readWeight = reason is GrantReason.None ? 1 : 2;
        if (_hotKeys.Contains(key.Hash)) reason = GrantReason.HotKey;
        if (lease.GetGrantableNumber(now) == 0) return false;

        bool isGranted = _table.TryGrant(key.Hash, key.Slot, lease.HolderBit, reason, now, readWeight);
        if (isGranted) _granted.Add(1);
        else if (reason is GrantReason.L1 && _table.GetRecord(key.Hash) == default) RecordUntracked(key);
        return isGranted;
    }

    /// <summary>Lets the bytes of a large value make its key hot, if this near cache could store it.</summary>
    public void RecordLargeRead(ulong keyHash, long length)
    {
        if (Cache.Fits(length)) _hotKeys.RecordLargeRead(keyHash, length);
    }

    /// <summary>Returns false if <see cref="TryGrant"/> would refuse an unasked copy. Records nothing.</summary>
    public bool MayGrant(GrantedReadLease lease, ulong keyHash) => _hotKeys.Contains(keyHash)
        || (_table.Count > 0 && _table.GetRecord(keyHash).IsRenewedFor(lease.HolderBit, _node.Time.Now));

    /// <summary>Returns whether a write of one of this node's keys would have to invalidate a copy.</summary>
    public bool IsCopied(ulong keyHash) => _table.Count > 0 && _table.GetHolders(keyHash, _node.Time.Now) != 0;

    /// <inheritdoc cref="TrackingTable.ExtendGrant"/>
    public long ExtendGrant(GrantedReadLease lease, in CacheKey key, long lifetime)
    {
        long granted = _table.ExtendGrant(key.Hash, lease.HolderBit, lifetime, _node.Time.Now);
        if (granted < lifetime) RecordUntracked(key);
        return granted;
    }

    /// <summary>
    /// Returns the sorted names of the members that have <paramref name="key"/> in their near caches.
    /// </summary>
    public IEnumerable<string> GetHolderNames(in CacheKey key)
    {
        long now = _node.Time.Now;
        return _views.ReadLeases.GetLeases(_table.GetHolders(key.Hash, now))
            .Where(lease => lease.IsActive(now))
            .Select(lease => lease.HolderName)
            .Distinct(StringComparer.Ordinal)
            .Order(StringComparer.Ordinal);
    }

    public void Tick(long now, int maxWork)
    {
        Cache.Tick(now, maxWork);
        Removals.Tick();
        _table.Sweep(now);
        _hotKeys.Tick(_node.GetEntryTime(now));
    }

    public async ValueTask DisposeAsync()
    {
        using NearCache cache = Cache; // Dispose the near cache last, even if disposing the invalidator throws.
        using TrackingTable table = _table;
        await Invalidator.DisposeAsync();
    }

    private void RecordHit(scoped in KeySpan key, in EntryHeader entry, long now)
    {
        _analyzer.RecordCopyHit(key.Bytes);
        if (CopiesRepeatedReads) RepeatedReads.RecordHit(key.Hash, entry.RemoveAt, now);
    }

    private void RecordUntracked(in CacheKey key) => _analyzer.RecordShortage(key.Bytes.Span, Tally.UntrackedL1Reads);

    private void RecordRead(in PeerItem item, in PeerResult result, long now)
    {
        bool canCopy = result is { Status: PeerStatus.Found, Metadata: null } && Cache.Fits(result.Length);
        bool hasAsked = item.ReadOptions is { WantedVersion: not 0 };
        RepeatedReads.RecordRead(item.Key.Hash, canCopy ? result.Version : 0, hasAsked, now);
    }

    private void AllocateSlotTables()
    {
        _views.OwnerChanges.EnsureAllocated();
        _changeCounters.Slots.EnsureAllocated();
    }

    private ValueStream? AddToCache(
        in CacheKey key, in PeerResult result, in NearCacheRequest sent, HeldReadLease lease, long now)
    {
        long lifetime = Math.Min(result.NearCacheMilliseconds, ExpirationPolicy.MaxNearCacheLifetime);
        if (result.TimeToLive != 0) lifetime = Math.Min(lifetime, result.TimeToLive);
        long cacheUntil = sent.SentAt + lifetime;
        if (cacheUntil <= now) return result.Stream;

        long expiresAt = TimeMath.ToAbsolute(result.TimeToLive, sent.EntryTime);
        var header = new NearCacheHeader(lease.Id, sent.LastInvalidation, expiresAt, sent.EntryTime + lifetime)
        {
            LastOwnerChange = sent.LastOwnerChange,
            LastSlotInvalidation = sent.LastSlotInvalidation,
        };
        if (CopiesRepeatedReads) RepeatedReads.RecordCopy(key.Hash, result.Version, cacheUntil, now);
        AllocateSlotTables();
        return Cache.Add(key.StoreKey, result, header, cacheUntil, now);
    }
}

/// <summary>
/// The state captured before a get is sent, which decides whether and for how long the reply may be put in the near
/// cache.
/// </summary>
/// <param name="SentAt">
/// The time just before the request was sent, in monotonic milliseconds, or 0 if the reply must not be cached.
/// </param>
/// <param name="EntryTime">The same moment on the clock by which entries expire.</param>
/// <param name="LastInvalidation">
/// The latest invalidation number at that time. A later invalidation of a key prevents caching its result.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct NearCacheRequest(long SentAt, long EntryTime, long LastInvalidation)
{
    /// <inheritdoc cref="NearCacheHeader.LastOwnerChange"/>
    public long LastOwnerChange { get; init; }

    /// <inheritdoc cref="NearCacheHeader.LastSlotInvalidation"/>
    public long LastSlotInvalidation { get; init; }
}
