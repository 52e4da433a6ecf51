using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using Pinyon.Store.Budget;
using Pinyon.Store.Shards;

namespace Pinyon.Store;

/// <summary>
/// A thread-safe map from byte keys to byte values in native memory, with a memory budget, eviction and expiration.
/// </summary>
/// <remarks>
/// The store has no clock. Callers pass <c>now</c>, a non-negative time in milliseconds from a single monotonic clock.
/// Every operation treats an expired entry as absent. Sinks are never called while a lock is held.
/// </remarks>
/// <example>
/// <code>
/// using var store = new EntryStore(new StoreOptions { BudgetBytes = 64 * 1024 * 1024 });
/// long now = Environment.TickCount64;
/// store.Write(new EntryKey("pine"u8), "nut"u8, new WriteOptions(Version: 1, ExpiresAt: now + 60_000), now);
/// </code>
/// </example>
internal sealed class EntryStore : IDisposable
{
    /// <summary>A good number of keys for one call of <see cref="Prefetch"/>.</summary>
    public const int PrefetchCount = 16;

    // The number of times that one write is attempted while invalidated entries are being removed to make space for it.
    private const int MaxWriteAttempts = 64;

    // The number of top bits of a key's hash that select the key's shard. The bits after them select a hash range in
    // that shard's index. A scan can therefore visit the whole store in hash order, and use a hash value as a cursor
    // that stays valid while the indexes grow and shrink.
    private readonly int _shardBits;
    private readonly SharedShardState _shared;
    // Creates the shards of a store in a shared budget on first use. Null for a store with its own budget.
    private readonly Func<Shard[]>? _createPooledShards;
    private readonly BudgetShare? _share;
    private readonly OrderedLock _lifetimeLock = new(LockRank.StoreLifetime);
    private volatile bool _isDisposed;
    private long _missesWhileUnused;
    private long _outOfMemoryWrites;
    private volatile Shard[]? _shards;
    private ShardReader[]? _readers; // Each shard's reader, cached here to save one indirection per read.
    private ScanBuffer? _cachedScanBuffer;
    private int _expirationRound;

    /// <summary>Creates an empty store.</summary>
    /// <param name="options">The store's limits and eviction policy.</param>
    /// <exception cref="ArgumentException">
    /// The options are invalid. The message lists every validation error.
    /// </exception>
    /// <exception cref="MemoryNotAvailableException">
    /// The budget exceeds the memory that is available on the machine or in the process's container.
    /// </exception>
    public EntryStore(StoreOptions options)
        : this(EnsureMemoryAvailable(options), ShardPlanner.GetShardCount(options, Environment.ProcessorCount))
    {
    }

    /// <summary>
    /// Creates an empty store with the given number of shards, without checking the available memory.
    /// </summary>
    /// <param name="options">The store's limits and eviction policy.</param>
    /// <param name="shardCount">The number of shards. Must be a power of two.</param>
    internal EntryStore(StoreOptions options, int shardCount)
    {
        _shardBits = GetShardBits(options, shardCount);
        _shared = new SharedShardState(options);
        Publish(ShardPlanner.CreateShards(options, 1 << _shardBits, _shared));
    }

    /// <summary>
    /// Creates an empty store in a <see cref="SharedBudget"/>. The store takes no memory from the budget until the
    /// first write. A single value can use any memory that other shares do not hold within their guarantees.
    /// </summary>
    /// <param name="options">The store's limits and eviction policy.</param>
    /// <param name="share">The share to which the store's memory is charged.</param>
    /// <param name="fraction">
    /// The store's fraction of the share's guarantee. Fractions that add up to more than 1 are scaled down.
    /// </param>
    /// <exception cref="ArgumentException">The options are invalid.</exception>
    public EntryStore(StoreOptions options, BudgetShare share, double fraction)
    {
        _shardBits = GetShardBits(options, ShardPlanner.GetShardCount(options, Environment.ProcessorCount, share));
        _shared = new SharedShardState(options, share);
        _share = share;
        _createPooledShards = () => ShardPlanner.CreateShards(options, 1 << _shardBits, _shared, share, fraction);
    }

    /// <summary>
    /// The memory that is currently available on the machine or in the process's container, in bytes. A new store's
    /// budget cannot exceed this amount.
    /// </summary>
    public static long AvailableBytes => AvailableMemory.Current.Bytes;

    /// <summary>
    /// The store's current size and cumulative counters. The shards are read one after another, so the result is not an
    /// atomic snapshot.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The store was disposed.</exception>
    public StoreStatistics Statistics
    {
        get
        {
            var total = new ShardCounters { Misses = Interlocked.Read(ref _missesWhileUnused) };
            foreach (Shard shard in ExistingShards) shard.AddCountersTo(ref total);
            return total.ToStatistics() with { OutOfMemoryWrites = OutOfMemoryWrites };
        }
    }

    /// <inheritdoc cref="StoreStatistics.OutOfMemoryWrites"/>
    public long OutOfMemoryWrites => Interlocked.Read(ref _outOfMemoryWrites);

    /// <summary>Called for every entry that expires or is evicted, or null.</summary>
    public EntryDroppedHandler? EntryDropped
    {
        get => _shared.EntryDropped;
        set => _shared.EntryDropped = value;
    }

    /// <inheritdoc cref="SharedShardState.RetainsExpired"/>
    public Func<ulong, long, bool> RetainsExpired
    {
        get => _shared.RetainsExpired;
        set => _shared.RetainsExpired = value;
    }

    /// <inheritdoc cref="SharedShardState.MayGrow"/>
    public Func<ReadOnlySpan<byte>, bool> MayGrow
    {
        get => _shared.MayGrow;
        set => _shared.MayGrow = value;
    }

    /// <summary>The used fraction of the limit on unevictable entries in the store's share of the budget.</summary>
    public double UnevictableUsage => _share?.UnevictableQuota.Usage ?? 0;

    // The shards, which are created now if the store has none yet.
    private Shard[] Shards => _shards ?? CreateShards();

    private Shard[] ExistingShards => IsUnused ? [] : Shards;

    // Whether the store is in a shared budget and has no shards yet, because nothing was ever written to it.
    private bool IsUnused => _shards is null && !_isDisposed;

    /// <summary>
    /// Looks up a key and copies its value into <paramref name="sink"/>, without allocating. The read counts as an
    /// access for eviction and for the time to idle.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="sink">Receives the value. Called only if the entry exists.</param>
    /// <returns>Whether the entry was found.</returns>
    /// <exception cref="ArgumentException">
    /// The sink returned a buffer that is shorter than the value, and <see cref="IEntrySink.AllowsTruncation"/> is
    /// false.
    /// </exception>
    public ReadStatus Read<TSink>(scoped EntryKey key, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        ArgumentOutOfRangeException.ThrowIfNegative(now);
        if (_readers is not { } readers) return CountMissWithoutShards();
        ShardReader reader = readers[GetShardIndex(key.Hash)];
        ReadStatus status = reader.Read(key.Bytes, key.Hash, now, ref sink);
        GC.KeepAlive(reader); // Stop the GC from unmapping the shard's native memory before the read has finished.
        return status;
    }

    /// <summary>
    /// Prefetches the entries of keys that are about to be read or written into the CPU cache, so that their cache
    /// misses overlap instead of occurring one after another. The call takes no lock and does not count as an access.
    /// </summary>
    /// <param name="hashes">The <see cref="EntryKey.Hash"/> of each key.</param>
    public void Prefetch(scoped ReadOnlySpan<ulong> hashes)
    {
        if (_readers is not { } readers) return;
        foreach (ulong hash in hashes) readers[GetShardIndex(hash)].PrefetchBucket(hash);
        foreach (ulong hash in hashes) readers[GetShardIndex(hash)].PrefetchEntry(hash);
        GC.KeepAlive(readers); // Stop the GC from unmapping the shards' native memory before the loops have finished.
    }

    /// <summary>
    /// Looks up a key like <see cref="Read"/>, but does not count as an access, a hit or a miss. Use this method for
    /// reads that no client has asked for.
    /// </summary>
    /// <inheritdoc cref="Read"/>
    public ReadStatus Peek<TSink>(scoped EntryKey key, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        ArgumentOutOfRangeException.ThrowIfNegative(now);
        if (IsUnused) return ReadStatus.NotFound;
        ShardReader reader = GetShard(key).Reader;
        ReadStatus status = reader.Peek(key, now, ref sink);
        GC.KeepAlive(reader); // Stop the GC from unmapping the shard's native memory before the read has finished.
        return status;
    }

    /// <summary>
    /// Returns an entry's access frequency and remaining idle time, or null if the key has no entry. The call does not
    /// count as an access.
    /// </summary>
    public EntryUsage? GetUsage(scoped EntryKey key, long now) => IsUnused ? null : GetShard(key).Usage.Get(key, now);

    /// <summary>
    /// Applies the usage of an entry's copy in another store to the local entry, if both have the same version. The
    /// local access frequency and remaining idle time can only increase. The call does not count as a hit, and is not
    /// logged as a read.
    /// </summary>
    /// <returns>False if the key has no entry with a version of at least <paramref name="version"/>.</returns>
    public bool MergeUsage(scoped EntryKey key, ulong version, EntryUsage usage, long now) =>
        !IsUnused && GetShard(key).Usage.Merge(key, version, usage, now);

    /// <summary>
    /// Starts or stops logging which entries are read, for <see cref="TakeLoggedReads"/>. Call periodically, because
    /// the call has no effect on a store that has not created its shards yet.
    /// </summary>
    public void SetReadLogging(bool isEnabled)
    {
        foreach (Shard shard in ExistingShards) shard.Usage.SetLogging(isEnabled);
    }

    /// <summary>
    /// Removes a bounded batch of reads from the log (see <see cref="SetReadLogging"/>), and returns their entries.
    /// </summary>
    /// <remarks>
    /// A frequently read entry is logged once per period (see <see cref="StartReadLogPeriod"/>). An entry with a time
    /// to idle is also logged whenever reads have postponed its expiration by an eighth of that time, or sooner.
    /// </remarks>
    public List<LoggedRead> TakeLoggedReads(long now)
    {
        List<LoggedRead> reads = [];
        foreach (Shard shard in ExistingShards) shard.Usage.TakeLoggedReads(now, reads);
        return reads;
    }

    /// <summary>Starts a new period of the read log, in which the next read of every entry is logged again.</summary>
    public void StartReadLogPeriod()
    {
        foreach (Shard shard in ExistingShards) shard.Usage.StartLogPeriod();
    }

    /// <summary>Stores a value, evicting other entries as needed to make it fit.</summary>
    /// <remarks>
    /// A stored value can be read immediately: no eviction policy evicts the entry that is being written.
    /// </remarks>
    /// <param name="key">The key. Its bytes are copied.</param>
    /// <param name="value">
    /// The value, 0 to <see cref="StoreOptions.MaxValueBytes"/> bytes long. Its bytes are copied.
    /// </param>
    /// <param name="options">The entry's version, flags and expiration, and the condition for the write.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <returns>
    /// <see cref="WriteStatus.Stored"/>, <see cref="WriteStatus.ConditionFailed"/>, <see cref="WriteStatus.TooLarge"/>
    /// or <see cref="WriteStatus.OutOfMemory"/>, with the key's current version.
    /// </returns>
    /// <exception cref="ArgumentOutOfRangeException">
    /// A time is negative, the condition is unknown, or the value is longer than
    /// <see cref="StoreOptions.MaxValueBytesLimit"/>.
    /// </exception>
    public WriteResult Write(
        scoped EntryKey key, scoped ReadOnlySpan<byte> value, scoped in WriteOptions options, long now) =>
        Write(key, prefix: default, value, in options, now);

    /// <summary>
    /// Stores the concatenation of <paramref name="prefix"/> and <paramref name="value"/> as one value, so that the
    /// caller need not copy the two into one buffer. Otherwise behaves like the overload without a prefix.
    /// </summary>
    public WriteResult Write(
        scoped EntryKey key,
        scoped ReadOnlySpan<byte> prefix,
        scoped ReadOnlySpan<byte> value,
        scoped in WriteOptions options,
        long now)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            value.Length, StoreOptions.MaxValueBytesLimit - prefix.Length, nameof(value));
        ThrowIfInvalid(now, options.ExpiresAt, options.TimeToIdle, options.When);
        _share?.Activate();
        for (int attempt = 1; ; attempt++)
        {
            Shard shard = GetShard(key);
            long evictedBefore = shard.EvictedCount;
            WriteResult result = shard.Write(key, prefix, value, in options, now);
            if (shard.EvictedCount != evictedBefore) _share?.OnWriteEvicted(value.Length);
            if (result.Status is not WriteStatus.OutOfMemory || !TryFreeMemory(attempt)) return result;
        }
    }

    /// <summary>Returns whether a value of the given length fits in the store if other entries are evicted.</summary>
    public bool CanHold(scoped EntryKey key, long length)
    {
        _share?.Activate();
        return GetShard(key).LargeValues.CanHold(key.Bytes.Length, length);
    }

    /// <summary>Returns whether an entry with the given expiration is within the store's eviction scope.</summary>
    public bool IsEvictable(long expiresAt, long timeToIdle) => _shared.EvictionScope.Includes(expiresAt, timeToIdle);

    /// <summary>Reserves memory for a key's unevictable entry, until <see cref="ReleaseUnevictable"/>.</summary>
    public bool TryReserveUnevictable(scoped EntryKey key, long bytes)
    {
        for (int attempt = 1; ; attempt++)
        {
            UnevictableQuota? quota = _share?.UnevictableQuota;
            if (MayGrow(key.Bytes) && quota?.TryAcquire(bytes, mayOverdraw: false) is not false) return true;
            if (!TryFreeMemory(attempt)) return false;
        }
    }

    public void ReleaseUnevictable(long bytes) => _share?.UnevictableQuota.Release(bytes);

    /// <summary>
    /// Returns whether an uncommitted entry would leave plenty of memory to the writes that cannot do without one, and
    /// to the entries that may not be evicted.
    /// </summary>
    public bool HasSpareMemoryFor(scoped EntryKey key, long length) =>
        _shared.UncommittedQuota.HasSpare(length) && UnevictableUsage <= 0.5 && CanHold(key, length);

    /// <summary>
    /// Reserves store memory for a value that the caller will write incrementally, so that committing the value needs
    /// no further copy.
    /// </summary>
    /// <remarks>
    /// Entries are evicted now to free the space. All uncommitted entries together may use one eighth of the budget. An
    /// uncommitted entry may exceed that limit if it is the only one.
    /// </remarks>
    /// <param name="key">The key. Its bytes are copied.</param>
    /// <param name="length">The length of the value in bytes, which may be oversized.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="uncommitted">On success, the uncommitted entry, which the caller must commit or dispose.</param>
    /// <param name="ignoresQuota">Whether to exceed that limit. The caller must bound such writes itself.</param>
    /// <param name="isUnevictableCopy">See <see cref="WriteOptions.IsUnevictableCopy"/>.</param>
    /// <returns>
    /// <see cref="BeginWriteStatus.Started"/>, <see cref="BeginWriteStatus.TooLarge"/>,
    /// <see cref="BeginWriteStatus.Busy"/> or <see cref="BeginWriteStatus.OutOfMemory"/>.
    /// </returns>
    public BeginWriteStatus BeginWrite(
        scoped EntryKey key,
        long length,
        long now,
        out UncommittedEntry? uncommitted,
        bool ignoresQuota = false,
        bool isUnevictableCopy = false)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(now);
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(length, StoreOptions.MaxOversizedValueBytesLimit);
        _share?.Activate();
        for (int attempt = 1; ; attempt++)
        {
            Shard shard = GetShard(key);
            long evictedBefore = shard.EvictedCount;
            BeginWriteStatus status =
                shard.LargeValues.BeginWrite(key, length, now, ignoresQuota, isUnevictableCopy, out uncommitted);
            if (shard.EvictedCount != evictedBefore) _share?.OnWriteEvicted(length);
            if (status is not BeginWriteStatus.OutOfMemory || !TryFreeMemory(attempt)) return status;
        }
    }

    /// <summary>
    /// Commits an entry that was started with <see cref="BeginWrite"/>, which makes its value visible to readers.
    /// </summary>
    /// <param name="uncommitted">
    /// A completely filled entry from this store. If the result is <see cref="WriteStatus.Stored"/>, the store takes
    /// over the entry. Otherwise the caller still owns it.
    /// </param>
    /// <param name="options">The entry's version, flags and expiration, and the condition for the write.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <returns>
    /// <see cref="WriteStatus.Stored"/>, <see cref="WriteStatus.ConditionFailed"/>,
    /// <see cref="WriteStatus.OutOfMemory"/>, or <see cref="WriteStatus.TooLarge"/> if pinned and uncommitted entries
    /// leave no space for the index to grow.
    /// </returns>
    /// <exception cref="ArgumentException">The value is incomplete, or the entry belongs to another store.</exception>
    /// <exception cref="ObjectDisposedException">The entry was already committed or disposed.</exception>
    public WriteResult Write(UncommittedEntry uncommitted, scoped in WriteOptions options, long now)
    {
        ThrowIfInvalid(now, options.ExpiresAt, options.TimeToIdle, options.When);
        LargeValueAccessor owner = GetShard(uncommitted.HashedKey).LargeValues;
        if (uncommitted.Owner != owner)
        {
            throw new ArgumentException("The uncommitted entry belongs to another store.", nameof(uncommitted));
        }

        long missing = uncommitted.Length - uncommitted.SpareBytes - uncommitted.BytesWritten;
        if (missing != 0)
        {
            throw new ArgumentException($"The value is incomplete: {missing} bytes are missing.", nameof(uncommitted));
        }

        for (int attempt = 1; ; attempt++)
        {
            WriteResult result = owner.Commit(uncommitted, in options, now);
            if (result.Status is not WriteStatus.OutOfMemory || !TryFreeMemory(attempt)) return result;
        }
    }

    /// <summary>
    /// Pins a key's value so that the caller can read it directly from store memory, without a copy.
    /// </summary>
    /// <remarks>
    /// All pinned values together may use one eighth of the budget. A pinned value may exceed that limit if it is the
    /// only one.
    /// </remarks>
    /// <param name="key">The key to look up.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="pin">On success, the pinned value, which the caller must dispose.</param>
    /// <param name="isAccess">Whether the call counts as an access for eviction and for the time to idle.</param>
    /// <param name="ignoresQuota">Whether to exceed the limit. The caller must bound such pins itself.</param>
    /// <returns>
    /// False if the key has no entry or the limit for pinned memory is reached. Call <see cref="Read"/> to distinguish
    /// the two cases.
    /// </returns>
    public bool TryPin(
        scoped EntryKey key,
        long now,
        [NotNullWhen(true)] out EntryPin? pin,
        bool isAccess = true,
        bool ignoresQuota = false)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(now);
        if (!IsUnused) return GetShard(key).LargeValues.TryPin(key, now, isAccess, ignoresQuota, out pin);
        if (isAccess) _ = CountMissWithoutShards();
        pin = null;
        return false;
    }

    /// <summary>
    /// Copies a byte range of a value without pinning it, provided that the entry still has the given version. The call
    /// does not count as an access.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="version">The version that the entry must have.</param>
    /// <param name="start">The offset in the value of the first byte to copy.</param>
    /// <param name="target">The buffer to fill completely.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <returns>
    /// False if the key has no entry with that version, or the range extends past the end of the value.
    /// </returns>
    public bool TryReadRange(scoped EntryKey key, ulong version, long start, scoped Span<byte> target, long now)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(now);
        ArgumentOutOfRangeException.ThrowIfNegative(start);
        return GetShard(key).LargeValues.TryReadRange(key, version, start, target, now);
    }

    /// <summary>Overwrites ranges of a value in place, and sets the entry's version, flags and expiration.</summary>
    /// <param name="key">The key of the entry to change.</param>
    /// <param name="ranges">The ranges to write.</param>
    /// <param name="origin">The position in the value from which the offsets of the ranges count.</param>
    /// <param name="options">The entry's new metadata, and the condition for the change.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="addedBytes">The number of the entry's spare bytes to append to the value first, as zeros.</param>
    /// <returns>
    /// False if nothing has changed: the key has no entry that meets the condition, or the change requires writing a
    /// new entry. It does if the value is pinned or too short, or if the new metadata does not fit in the entry.
    /// </returns>
    public bool TryPatch(
        EntryKey key, PatchRanges ranges, int origin, in WriteOptions options, long now, int addedBytes = 0)
    {
        ThrowIfInvalid(now, options.ExpiresAt, options.TimeToIdle, options.When);
        ArgumentOutOfRangeException.ThrowIfNegative(origin);
        return GetShard(key).LargeValues.TryPatch(key, ranges, origin, in options, now, addedBytes);
    }

    /// <summary>Returns the number of bytes by which <see cref="TryPatch"/> can extend a value at the moment.</summary>
    public int GetSpareBytes(scoped EntryKey key, long now) => GetShard(key).LargeValues.GetSpareBytes(key, now);

    /// <summary>
    /// Returns a checksum of a value that is the same in every store, or null if the key has no entry with the given
    /// version. For a value above 64 KB, the store remembers the checksum, and <see cref="TryPatch"/> updates it.
    /// </summary>
    public ulong? GetChecksum(scoped EntryKey key, ulong version, long now) =>
        GetShard(key).LargeValues.GetChecksum(key, version, now);

    /// <summary>
    /// Removes a key's entry. If <paramref name="options"/> has a version and an expiration time, the removal leaves a
    /// tombstone.
    /// </summary>
    /// <remarks>
    /// Only operations under <see cref="Condition.IfNewer"/> see a tombstone, and they need a higher version to
    /// succeed. This prevents a member that missed the removal from resurrecting the value. A tombstone is also left
    /// for a key that had no entry, unless the condition requires an entry. Tombstones use at most 1/64 of the budget.
    /// Beyond that limit, the oldest tombstones are dropped, and each raises its key's tombstone watermark to its
    /// version (see <see cref="GetWatermark"/>).
    /// </remarks>
    /// <param name="key">The key to remove.</param>
    /// <param name="options">
    /// The condition for the removal. If the version is above 0 and the expiration time is after
    /// <paramref name="now"/>, a tombstone is stored until that time.
    /// </param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <returns>
    /// <see cref="WriteStatus.Removed"/>; <see cref="WriteStatus.NotFound"/> if the key has no entry, regardless of the
    /// condition; or <see cref="WriteStatus.ConditionFailed"/>, which a tombstone with a higher version can also cause.
    /// </returns>
    /// <exception cref="ArgumentOutOfRangeException">A time is negative, or the condition is unknown.</exception>
    public WriteResult Remove(scoped EntryKey key, scoped in WriteOptions options, long now)
    {
        ThrowIfInvalid(now, options.ExpiresAt, options.TimeToIdle, options.When);
        return GetShard(key).Remove(key, in options, now);
    }

    /// <summary>
    /// Sets an existing entry's version, time to live and time to idle. The time to idle starts now. The flags and
    /// <see cref="EntryInfo.IsMarked"/> are unchanged. A value above 64 KB is never copied.
    /// </summary>
    /// <param name="key">The key of the entry to change.</param>
    /// <param name="options">The new version and expiration, and the condition for the change.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="prefix">
    /// Bytes that overwrite the start of the value, even if the value is pinned. The value's length is unchanged.
    /// </param>
    /// <returns>
    /// <see cref="WriteStatus.Stored"/>, <see cref="WriteStatus.ConditionFailed"/>, or
    /// <see cref="WriteStatus.NotFound"/> if the key has no entry, regardless of the condition. The result is also
    /// <see cref="WriteStatus.NotFound"/> if the entry was evicted because there was no memory for its new expiration
    /// fields. A store with unevictable entries returns <see cref="WriteStatus.OutOfMemory"/> instead.
    /// </returns>
    /// <exception cref="ArgumentOutOfRangeException">
    /// A time is negative, the condition is unknown, or <paramref name="prefix"/> is longer than the value.
    /// </exception>
    public WriteResult SetExpiration(
        scoped EntryKey key, scoped in WriteOptions options, long now, scoped ReadOnlySpan<byte> prefix = default)
    {
        ThrowIfInvalid(now, options.ExpiresAt, options.TimeToIdle, options.When);
        for (int attempt = 1; ; attempt++)
        {
            WriteResult result = GetShard(key).SetExpiration(key, prefix, in options, now);
            if (result.Status is not WriteStatus.OutOfMemory || !TryFreeMemory(attempt)) return result;
        }
    }

    /// <summary>
    /// Passes the next batch of entries to <paramref name="sink"/>. Call repeatedly with the returned cursor to
    /// enumerate the whole store. Other threads may write during the scan.
    /// </summary>
    /// <remarks>
    /// An entry that exists from the first call to the last is visited at least once. An entry that is added or removed
    /// during the scan may or may not be visited. A visit does not count as an access.
    /// </remarks>
    /// <param name="cursor">0 to start a scan; otherwise the cursor that the previous call returned.</param>
    /// <param name="count">
    /// The approximate number of entries to examine in this call, at least 1. A few more may be visited.
    /// </param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="sink">Receives the entries.</param>
    /// <param name="includeTombstones">
    /// Whether to visit tombstones too, which have <see cref="EntryInfo.IsTombstone"/> set.
    /// </param>
    /// <returns>The cursor for the next call, or 0 if the scan is complete.</returns>
    public ulong Scan<TSink>(ulong cursor, int count, long now, ref TSink sink, bool includeTombstones = false)
        where TSink : IScanSink, allows ref struct
    {
        var allEntries = new AllEntriesFilter(includeTombstones);
        return Scan(cursor, count, now, ref allEntries, ref sink);
    }

    /// <summary>
    /// Passes the next batch of entries and tombstones that match <paramref name="filter"/> to <paramref name="sink"/>.
    /// Entries that do not match are not copied.
    /// </summary>
    /// <remarks>
    /// The guarantees are the same as for an unfiltered scan. One scan can serve several consumers, because the filter
    /// returns the set of consumers that want each entry. Entries are visited in hash order. To process the most
    /// frequently read keys first, start with <see cref="GetHotKeys"/>. An expired tombstone is not visited, but the
    /// tombstone watermark covers it after the scan.
    /// </remarks>
    /// <param name="cursor">0 to start a scan; otherwise the cursor that the previous call returned.</param>
    /// <param name="count">
    /// The approximate number of entries to examine in this call, whether or not they match, at least 1. A few more may
    /// be visited.
    /// </param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="filter">Selects the entries to visit. Called while a shard's lock is held.</param>
    /// <param name="sink">Receives the matching entries.</param>
    /// <param name="needsTombstones">False if the scan may skip tombstones without calling the filter.</param>
    /// <returns>The cursor for the next call, or 0 if the scan is complete.</returns>
    public ulong Scan<TFilter, TSink>(
        ulong cursor, int count, long now, ref TFilter filter, ref TSink sink, bool needsTombstones = true)
        where TFilter : IEntryFilter, allows ref struct
        where TSink : IScanSink, allows ref struct
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        ArgumentOutOfRangeException.ThrowIfNegative(now);
        if (IsUnused) return 0;
        ScanBuffer buffer = Interlocked.Exchange(ref _cachedScanBuffer, null) ?? new ScanBuffer();
        do
        {
            count -= GetShardAt(cursor).Scan(ref cursor, now, ref filter, buffer, needsTombstones);
            buffer.Visit(now, ref sink);
        }
        while (cursor != 0 && count > 0);

        buffer.End();
        _cachedScanBuffer = buffer;
        return cursor;
    }

    /// <summary>
    /// Returns the most frequently read keys, in descending order of read rate. The rates are estimated from a sample
    /// of the reads.
    /// </summary>
    /// <param name="count">The maximum number of keys to return. Each shard can report about 30 keys.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    public IReadOnlyList<HotKey> GetHotKeys(int count, long now)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        ArgumentOutOfRangeException.ThrowIfNegative(now);
        List<HotKey> hottest = [];
        foreach (Shard shard in ExistingShards) shard.CollectHotKeys(count, now, hottest);
        return [.. hottest.OrderByDescending(key => key.ReadsPerSecond).Take(count)];
    }

    /// <summary>
    /// Removes expired entries and frees their memory, doing a bounded amount of work. Call periodically, so that
    /// expired entries are freed even if they are never read.
    /// </summary>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="maxWork">
    /// The maximum number of timer wheel steps. Removing one entry takes between one and a few steps.
    /// </param>
    /// <returns>
    /// The number of steps taken. A result below <paramref name="maxWork"/> means that no expired entries remain,
    /// unless <see cref="RetainsExpired"/> has retained one.
    /// </returns>
    public int RemoveExpired(long now, int maxWork)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(now);
        ArgumentOutOfRangeException.ThrowIfNegative(maxWork);
        Shard[] shards = ExistingShards;
        // Start at a different shard on each call, so that no shard is starved. Every shard learns the time.
        int first = Interlocked.Increment(ref _expirationRound);
        int work = 0;
        for (int i = 0; i < shards.Length; i++)
        {
            work += shards[(first + i) & (shards.Length - 1)].RemoveExpired(now, maxWork - work);
        }

        return work;
    }

    /// <summary>
    /// Returns whether a key's shard evicts, and has lost an entry with at least the given version through eviction or
    /// expiration.
    /// </summary>
    public bool MayHaveEvicted(scoped EntryKey key, ulong version) =>
        !IsUnused && GetShard(key).MayHaveEvicted(version);

    /// <summary>Returns the number of entries that have not expired, or null if only a scan can tell.</summary>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="maxWork">The limit for the call of <see cref="RemoveExpired"/> that precedes the count.</param>
    public long? TryCountUnexpired(long now, int maxWork)
    {
        RemoveExpired(now, maxWork);
        long? count = 0;
        foreach (Shard shard in ExistingShards) count += shard.TryCountUnexpired(now);
        return count;
    }

    /// <summary>
    /// Raises a tombstone watermark, so that writes under <see cref="Condition.IfNewer"/> with a version at or below
    /// <paramref name="version"/> are rejected.
    /// </summary>
    /// <remarks>Existing entries are not affected, regardless of their version. A watermark never decreases.</remarks>
    /// <param name="index">The index of the watermark, from 0 to <see cref="StoreOptions.WatermarkCount"/> − 1.</param>
    /// <param name="version">The new watermark. A version below the current watermark has no effect.</param>
    public void RaiseWatermark(int index, ulong version)
    {
        ThrowIfInvalidWatermarkIndex(index);
        _shared.Watermarks.Raise(index, version);
    }

    /// <summary>
    /// Returns a tombstone watermark: the version at or below which writes under <see cref="Condition.IfNewer"/> are
    /// rejected. Returns 0 if the watermark was never raised.
    /// </summary>
    /// <remarks>
    /// When the store drops a tombstone (the record of a removal) for lack of space, it raises the key's watermark to
    /// the tombstone's version. A delayed older write then still cannot restore the removed key.
    /// </remarks>
    /// <param name="index">The index of the watermark, from 0 to <see cref="StoreOptions.WatermarkCount"/> − 1.</param>
    public ulong GetWatermark(int index)
    {
        ThrowIfInvalidWatermarkIndex(index);
        return _shared.Watermarks.Get(index);
    }

    /// <inheritdoc cref="StoreOptions.WatermarkCount"/>
    public int WatermarkCount => _shared.Watermarks.Count;

    /// <summary>
    /// Removes all entries and releases the store's memory. Later calls throw <see cref="ObjectDisposedException"/>.
    /// </summary>
    public void Dispose()
    {
        Shard[] shards;
        using (_lifetimeLock.Enter())
        {
            shards = _shards ?? [];
            _isDisposed = true;
            _shards = null;
            _readers = null;
        }

        // Close every shard before freeing any memory. Shards share memory regions, so freeing one shard's region would
        // also free the entries of shards that are still open.
        Array.ForEach(shards, shard => shard.Close());
        if (_createPooledShards is not null)
        {
            Array.ForEach(shards, shard => shard.LeavePool());
            return;
        }

        // Do not free the native memory while a caller still holds a pinned value or an uncommitted entry in it. A
        // finalizer frees the memory after those objects have been garbage collected.
        if (Array.Exists(shards, shard => shard.HasHeldEntries)) return;
        Array.ForEach(shards, shard => shard.Dispose());
    }

    /// <summary>Passes the data structures of each shard to a test, while that shard is locked.</summary>
    internal void InspectShards(Action<EntryRegistry> inspect)
    {
        foreach (Shard shard in ExistingShards) shard.Inspect(inspect);
    }

    private static StoreOptions EnsureMemoryAvailable(StoreOptions options)
    {
        AvailableMemory.Current.ThrowIfLessThan(options.BudgetBytes);
        return options;
    }

    // Validates the options, and returns the base-2 logarithm of the number of shards. Uses fewer shards than requested
    // if necessary, so that every shard can hold at least one entry.
    private static int GetShardBits(StoreOptions options, int shardCount)
    {
        IReadOnlyList<string> errors = options.Validate();
        if (errors.Count > 0) throw new ArgumentException(string.Join(' ', errors), nameof(options));
        while (options.MaxEntries > 0 && shardCount > options.MaxEntries) shardCount /= 2;
        return BitOperations.Log2((uint)shardCount);
    }

    private Shard[] CreateShards()
    {
        using (_lifetimeLock.Enter())
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return _shards ?? Publish(_createPooledShards!());
        }
    }

    // Publishes the readers before the shards, so that a read finds every completed write.
    private Shard[] Publish(Shard[] shards)
    {
        Volatile.Write(ref _readers, Array.ConvertAll(shards, shard => shard.Reader));
        _shards = shards;
        return shards;
    }

    // Tries to make space for a write that was rejected as out of memory. Counts the rejection if it is final.
    private bool TryFreeMemory(int attempt)
    {
        if (_share is not null && attempt < MaxWriteAttempts)
        {
            // The share may have been deactivated just after the write found it active.
            bool wasActive = _share.IsActive;
            _share.Activate();
            if (!wasActive || _share.RemoveInvalidatedEntries()) return true;
        }

        Interlocked.Increment(ref _outOfMemoryWrites);
        return false;
    }

    private ReadStatus CountMissWithoutShards()
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        Interlocked.Increment(ref _missesWhileUnused);
        return ReadStatus.NotFound;
    }

    private static void ThrowIfInvalid(long now, long expiresAt, long timeToIdle, Condition when)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(now);
        ArgumentOutOfRangeException.ThrowIfNegative(expiresAt);
        ArgumentOutOfRangeException.ThrowIfNegative(timeToIdle);
        ArgumentOutOfRangeException.ThrowIfGreaterThan((byte)when, (byte)Condition.IfNewer, nameof(when));
    }

    private void ThrowIfInvalidWatermarkIndex(int index)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(index, _shared.Watermarks.Count);
    }

    private Shard GetShard(scoped EntryKey key) => GetShardAt(key.Hash);

    private Shard GetShardAt(ulong position) => Shards[GetShardIndex(position)];

    // Returns the index of the shard for a hash: its top _shardBits bits. The shift is done in two steps because C#
    // treats a shift by 64 as a shift by 0.
    private int GetShardIndex(ulong position) => (int)(position >> 1 >> (63 - _shardBits));
}
