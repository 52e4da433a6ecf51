using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.ReadLeases;
using Pinyon.Store;
using Pinyon.Values;
using Pinyon.Views.Slots;

namespace Pinyon.NearCaching;

/// <summary>The near cache: a size-bounded local cache of hot entries that other members own.</summary>
/// <remarks>A read takes no lock, unless it pins a large value.</remarks>
internal sealed class NearCache : IDisposable
{
    // The near cache has its own EntryStore, which provides memory accounting, eviction and expiration. An entry is
    // valid only while this node holds the read lease under which the entry was granted. Each read checks the lease, so
    // losing a lease invalidates all its entries at once, without a scan.
    //
    // An entry consists of a NearCacheHeader, an EntryPrefix if the store's mark bit is set, and the value.
    //
    // An invalidation can overtake the reply that grants an entry:
    //
    //   lease holder   get k ─────────────────────────── invalidated ──── the reply arrives, with the old value of k
    //   owner               register, read ─ write: invalidate ┘  apply
    //
    // To detect this race, invalidations have sequence numbers, and a get records the latest number when it is sent.
    // The keys are divided by hash into 1,024 stripes, and each stripe records the number of its latest invalidation.
    // If that number is higher than the get's, the key may have been invalidated since, so the reply is not cached.
    // A streamed value is checked in the same way, when its last byte has arrived.

    private const int StripeCount = 1024;

    /// <summary>One entry may use at most 1/16 of the near cache's guaranteed memory.</summary>
    private const int MaxEntrySizeDivisor = 16;

    private readonly IncomingCopyList _incoming = new();
    private readonly EntryStore _store;
    private readonly RemovalFilter _removals;
    // Each stripe is created on first use, so that an unused near cache costs almost no memory.
    private readonly Stripe?[] _stripes = new Stripe?[StripeCount];
    private long _invalidationSequence;
    private long _lastFullInvalidation;
    private long _invalidHits;
    private long _oversizedReads; // The reads that are repeated by TryPin, and so are not counted.
    private long _largeEntriesExpireAt;

    /// <summary>Creates an empty near cache.</summary>
    /// <param name="share">The group's share of the node's memory.</param>
    /// <param name="fraction">The fraction of the share that is guaranteed to the near cache.</param>
    /// <param name="removals">Knows the group's removals by tag or prefix.</param>
    public NearCache(BudgetShare share, double fraction, RemovalFilter removals)
    {
        _removals = removals;
        long bytes = (long)(share.PlannedBytes * fraction);
        MaxEntryBytes = (int)Math.Min(bytes / MaxEntrySizeDivisor, StoreOptions.MaxValueBytesLimit);
        var options = new StoreOptions { BudgetBytes = bytes, MaxValueBytes = MaxEntryBytes };
        _store = new EntryStore(options, share, fraction);
    }

    /// <summary>The size of the largest entry, including its header.</summary>
    public int MaxEntryBytes { get; }

    /// <summary>False if no entry has a value that is too large to be copied for a reader that streams.</summary>
    public bool HasLargeEntries => Volatile.Read(ref _largeEntriesExpireAt) != 0;

    /// <inheritdoc cref="Views.ViewPublisher.OwnerChanges"/>
    public required SlotChangeTable OwnerChanges { private get; init; }

    /// <inheritdoc cref="KeyChangeCounters.Slots"/>
    public required SlotChangeTable SlotInvalidations { private get; init; }

    /// <summary>
    /// The sequence number of the most recent invalidation. A get records this number before it is sent, so that its
    /// reply is not cached if the key is invalidated in the meantime.
    /// </summary>
    public long LastInvalidation => Volatile.Read(ref _invalidationSequence);

    /// <summary>
    /// The near cache's size, hit and eviction statistics. The owner-side counters for grants and invalidations are
    /// left at zero.
    /// </summary>
    public NearCacheStatistics Statistics
    {
        get
        {
            long oversizedReads = Interlocked.Read(ref _oversizedReads);
            StoreStatistics store = _store.Statistics;
            return new NearCacheStatistics
            {
                Entries = store.Entries,
                Bytes = store.Bytes,
                Gets = store.Gets - oversizedReads,
                Hits = store.Hits - oversizedReads - Interlocked.Read(ref _invalidHits),
                Evicted = store.Evicted,
            };
        }
    }

    /// <summary>Returns whether a value without metadata is short enough for this near cache.</summary>
    public bool Fits(long length) => length <= MaxEntryBytes - NearCacheHeader.Length;

    /// <inheritdoc cref="EntryStore.GetHotKeys"/>
    public IReadOnlyList<HotKey> GetHotKeys(int count, long now) => _store.GetHotKeys(count, now);

    /// <inheritdoc cref="EntryStore.SetReadLogging"/>
    public void SetReadLogging(bool isEnabled) => _store.SetReadLogging(isEnabled);

    /// <inheritdoc cref="EntryStore.TakeLoggedReads"/>
    public List<LoggedRead> TakeLoggedReads(long now) => _store.TakeLoggedReads(now);

    /// <inheritdoc cref="EntryStore.StartReadLogPeriod"/>
    public void StartReadLogPeriod() => _store.StartReadLogPeriod();

    /// <summary>
    /// Reads an entry from the near cache, provided that it was cached under the owner's current read lease and has not
    /// been invalidated.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="lease">
    /// The read lease from the key's owner, which the caller has verified to be valid at <paramref name="now"/>.
    /// </param>
    /// <param name="now">The current time in monotonic milliseconds, read after the request started.</param>
    /// <param name="entryTime">The same moment on the clock by which entries expire.</param>
    /// <param name="buffer">Receives the entry's bytes.</param>
    /// <param name="entry">Describes the entry, if a valid one was found.</param>
    /// <returns>False if there is no valid entry that fits the buffer.</returns>
    public bool TryRead(
        scoped KeySpan key,
        HeldReadLease lease,
        long now,
        long entryTime,
        ref EntryBuffer buffer,
        out EntryHeader entry)
    {
        entry = default;
        buffer.PrefixOffset = NearCacheHeader.Length;
        if (_store.Read(key.StoreKey, now, ref buffer) is not ReadStatus.Found) return false;

        buffer.Decode(entryTime, out entry);
        if (!buffer.IsTooLarge) return TryUse(key, lease, now, entryTime, buffer, ref entry);

        Interlocked.Increment(ref _oversizedReads);
        return false;
    }

    /// <summary>Works like <see cref="TryRead"/>, but pins a large entry instead of copying its value.</summary>
    /// <returns>
    /// The pin, which the caller must dispose. Null if there is no valid large entry, or if the limit on pinned memory
    /// is reached.
    /// </returns>
    public EntryPin? TryPin(
        scoped KeySpan key,
        HeldReadLease lease,
        long now,
        long entryTime,
        ref EntryBuffer buffer,
        out EntryHeader entry)
    {
        // Pinning takes a lock, which the reads of all other keys must avoid.
        entry = default;
        buffer.PrefixOffset = NearCacheHeader.Length;
        bool isLarge = _store.Peek(key.StoreKey, now, ref buffer) is ReadStatus.Found
            && buffer.Info.Length > PeerResult.MaxInlineValueLength;
        if (!isLarge || !_store.TryPin(key.StoreKey, now, out EntryPin? pin)) return null;

        buffer.CopyFrom(pin);
        buffer.Decode(entryTime, out entry);
        if (TryUse(key, lease, now, entryTime, buffer, ref entry)) return pin;

        pin.Dispose();
        return null;
    }

    /// <summary>
    /// Stores an entry in the near cache, unless it is too large or its key was invalidated after the request was sent.
    /// </summary>
    /// <param name="key">The key of the entry.</param>
    /// <param name="entry">The result that the owner sent.</param>
    /// <param name="header">
    /// The read lease ID, the invalidation number at the time of the request, and the entry's expiration time.
    /// </param>
    /// <param name="expiresAt">The time at which the near-cache entry expires, in monotonic milliseconds.</param>
    /// <param name="now">The current time in monotonic milliseconds.</param>
    /// <returns>
    /// The stream to give to the reader in place of the result's stream, if that exists. A streamed value is stored
    /// only once the reader has read all of it.
    /// </returns>
    public ValueStream? Add(
        scoped EntryKey key, in PeerResult entry, in NearCacheHeader header, long expiresAt, long now)
    {
        var metadata = new EntryPrefix
        {
            Type = entry.Type,
            ETagVersion = entry.ETagVersion,
            ContentType = ContentTypeCodec.Encode(entry.ContentType),
            Tags = entry.Detail is EntryTags tags ? TagList.Encode(tags.Tags) : default,
        };
        Span<byte> prefix = stackalloc byte[NearCacheHeader.Length + (metadata.IsNeeded ? metadata.Length : 0)];
        if (entry.Length > MaxEntryBytes - prefix.Length) return entry.Stream;
        if (entry.Length > PeerResult.MaxInlineValueLength) Atomic.Raise(ref _largeEntriesExpireAt, expiresAt);

        MemoryMarshal.Write(prefix, header);
        if (metadata.IsNeeded) metadata.WriteTo(prefix[NearCacheHeader.Length..]);
        var options = new WriteOptions(entry.Version, entry.Flags, expiresAt) { IsMarked = metadata.IsNeeded };
        if (entry.Stream is { } stream) return StartCopying(key, prefix, stream, options, header.LastInvalidation, now);

        Stripe stripe = GetStripe(key);
        using (stripe.Lock.Enter())
        {
            if (stripe.LastInvalidation <= header.LastInvalidation)
            {
                _store.Write(key, prefix, entry.Value.Span, options, now);
            }
        }

        return null;
    }

    /// <summary>
    /// Removes <paramref name="key"/> from the near cache, and prevents replies to earlier gets from adding it again.
    /// </summary>
    public void Invalidate(scoped EntryKey key, long now)
    {
        Stripe stripe = GetStripe(key);
        using (stripe.Lock.Enter())
        {
            stripe.LastInvalidation = Interlocked.Increment(ref _invalidationSequence);
            _store.Remove(key, default, now);
        }
    }

    /// <summary>
    /// Invalidates all near-cache entries in constant time. Their memory is reclaimed later by eviction or expiration.
    /// </summary>
    public void InvalidateAll() => InvalidateUpTo(Interlocked.Increment(ref _invalidationSequence));

    /// <summary>
    /// Invalidates all entries that were requested before the invalidation with the number
    /// <paramref name="sequenceNumber"/>.
    /// </summary>
    /// <remarks>The stored number is only ever raised, because two concurrent calls can arrive out of order.</remarks>
    public void InvalidateUpTo(long sequenceNumber) => Atomic.Raise(ref _lastFullInvalidation, sequenceNumber);

    /// <summary>Frees the memory of expired entries, and of the incomplete copies of slow readers.</summary>
    public void Tick(long now, int maxWork)
    {
        _store.RemoveExpired(now, maxWork);
        _incoming.StopSlowCopies(now);
        long expireAt = Volatile.Read(ref _largeEntriesExpireAt);
        if (expireAt <= now) Interlocked.CompareExchange(ref _largeEntriesExpireAt, 0, expireAt);
    }

    public void Dispose()
    {
        _incoming.StopSlowCopies(now: long.MaxValue);
        _store.Dispose();
    }

    // Returns whether a decoded entry is valid, and if so records its use.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryUse(
        scoped in KeySpan key,
        HeldReadLease lease,
        long now,
        long entryTime,
        scoped in EntryBuffer buffer,
        ref EntryHeader entry)
    {
        NearCacheHeader header = MemoryMarshal.Read<NearCacheHeader>(buffer.Stored);
        if (_removals.Affects(entry.Version, key.Bytes, buffer.Prefix.Tags)
            || HasSlotChanged(key.Slot, header)
            || !IsValid(header, lease, entryTime))
        {
            Interlocked.Increment(ref _invalidHits);
            return false;
        }

        lease.MarkUsed(now);
        entry.ExpiresAt = header.ExpiresAt;
        return true;
    }

    private ValueStream StartCopying(
        scoped EntryKey key,
        scoped ReadOnlySpan<byte> prefix,
        ValueStream value,
        WriteOptions options,
        long lastInvalidation,
        long now)
    {
        if (_incoming.Contains(key.Hash)) return value;
        _store.BeginWrite(key, prefix.Length + value.Length, now, out UncommittedEntry? uncommitted);
        if (uncommitted is null) return value;

        uncommitted.Append(prefix);
        Stripe stripe = GetStripe(key);
        var copying = new CopyingValueStream(value, uncommitted, Commit) { KeyHash = key.Hash, StartedAt = now };
        _incoming.Add(copying);
        return copying;

        void Commit(UncommittedEntry complete)
        {
            using (stripe.Lock.Enter())
            {
                if (stripe.LastInvalidation <= lastInvalidation) _store.Write(complete, options, now);
            }
        }
    }

    private bool IsValid(in NearCacheHeader header, HeldReadLease lease, long entryTime) =>
        header.LastInvalidation >= Volatile.Read(ref _lastFullInvalidation)
        && header.LeaseId == lease.Id
        && entryTime < header.ValidUntil;

    private bool HasSlotChanged(int slot, in NearCacheHeader header)
    {
        long ownerChange = header.LastOwnerChange;
        long slotInvalidation = header.LastSlotInvalidation;
        return OwnerChanges.HasChanged(slot, ref ownerChange)
            || SlotInvalidations.HasChanged(slot, ref slotInvalidation);
    }

    private Stripe GetStripe(scoped EntryKey key) =>
        LazyInitializer.EnsureInitialized(ref _stripes[(int)key.Hash & (StripeCount - 1)], static () => new Stripe());

    private sealed class Stripe
    {
        public OrderedLock Lock { get; } = new(LockRank.NearCache);

        public long LastInvalidation { get; set; }
    }
}

/// <summary>
/// The header that is stored in front of each near-cache value, and is used to check that the entry is still valid.
/// </summary>
/// <param name="LeaseId">The ID of the read lease under which the entry was granted.</param>
/// <param name="LastInvalidation">The latest invalidation number at the time when the entry was requested.</param>
/// <param name="ExpiresAt">
/// The expiration time of the owner's entry, or 0 if it does not expire. The near-cache entry can expire earlier.
/// </param>
/// <param name="ValidUntil">
/// The end of the near-cache entry's life. Like <paramref name="ExpiresAt"/>, it is a time on the clock by which
/// entries expire.
/// </param>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct NearCacheHeader(long LeaseId, long LastInvalidation, long ExpiresAt, long ValidUntil)
{
    public const int Length = 6 * sizeof(long);

    /// <summary>The sequence number of <see cref="NearCache.OwnerChanges"/> when the entry was requested.</summary>
    public long LastOwnerChange { get; init; }

    /// <summary>The sequence number of <see cref="NearCache.SlotInvalidations"/> at the same time.</summary>
    public long LastSlotInvalidation { get; init; }
}
