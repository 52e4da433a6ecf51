using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Pinyon.Store.Entries;
using Pinyon.Store.Expiration;
using Pinyon.Store.Index;
using Pinyon.Store.Tracking;

namespace Pinyon.Store.Shards;

/// <summary>Reads entries from a shard optimistically, without taking the shard's lock in the common case.</summary>
/// <param name="shardLock">
/// The shard's lock, which is taken only to update expiration, to drain the read buffer, or after repeated conflicts
/// with writers.
/// </param>
/// <param name="sequence">The sequence lock that detects writes during a read.</param>
/// <param name="readBuffer">The buffer that records reads for the eviction policy.</param>
/// <param name="registry">The shard's entries and the data structures that track them.</param>
internal sealed class ShardReader(
    OrderedLock shardLock, SequenceLock sequence, ReadBuffer readBuffer, EntryRegistry registry)
{
    // The number of lock-free attempts after which a read takes the shard's lock instead. An attempt finds the entry
    // and copies the value, and is repeated if the sequence lock shows that a write happened in the meantime.
    private const int MaxOptimisticAttempts = 8;

    // A read under the lock copies this much of a value if the sink has not asked for more.
    private const int MinLockedCopyLength = 64 << 10;
    private const int SlowPathStateBits =
        EntryLayout.ExtendedSection | EntryLayout.IdleSection | EntryLayout.TombstoneBit;

    private readonly EntryIndex _index = registry.Index;
    private readonly EntryMemory _memory = registry.Memory;

    /// <summary>
    /// Looks up a key and copies its value into <paramref name="sink"/>. No lock is held while the sink runs.
    /// </summary>
    public ReadStatus Read<TSink>(scoped ReadOnlySpan<byte> key, ulong hash, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        // Try the lock-free fast path, which handles almost all reads: an unexpired entry in a single memory block,
        // with no time to idle and no concurrent write. All other cases fall back to ReadSlow.
        uint startSequence = sequence.BeginRead();
        uint entry = _index.Find(key, hash);
        if (entry == 0) return ReadSlow(key, hash, now, ref sink);

        EntryShape shape = _memory.ReadShape(entry);
        if (shape.Has(SlowPathStateBits)) return ReadSlow(key, hash, now, ref sink);
        EntryInfo info = _memory.ReadInfo(entry, shape);
        bool isExpired = info.ExpiresAt != 0 && info.ExpiresAt <= now;
        if (isExpired || !IsReadValid(startSequence)) return ReadSlow(key, hash, now, ref sink);

        Span<byte> target = TrimBuffer<TSink>(sink.Reserve(in info), info.Length);
        _memory.CopyCompactValue(entry, shape, target);
        if (!IsReadValid(startSequence)) return RetryRead(key, hash, now, ref sink, target, info);
        sink.Commit(in info);
        if (readBuffer.RecordHit(entry, hash)) TryDrainReadBuffer(now);
        return ReadStatus.Found;
    }

    /// <summary>Reads like <see cref="Read"/>, but does not count as an access, a hit or a miss.</summary>
    public ReadStatus Peek<TSink>(scoped EntryKey key, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        EntryInfo noInfo = default;
        return ReadSlow(key, now, ref sink, [], in noInfo, hasReserved: false, isAccess: false);
    }

    /// <inheritdoc cref="EntryIndex.PrefetchBucket"/>
    public void PrefetchBucket(ulong hash) => _index.PrefetchBucket(hash);

    /// <inheritdoc cref="EntryIndex.PrefetchEntry"/>
    public void PrefetchEntry(ulong hash) => _index.PrefetchEntry(hash);

    private bool IsReadValid(uint startSequence) => (startSequence & 1) == 0 && sequence.IsUnchanged(startSequence);

    // Trims the buffer that the sink supplied to the length of the value. Throws if the buffer is too short, unless it
    // is empty (which skips the copy) or the sink accepts a truncated value.
    private static Span<byte> TrimBuffer<TSink>(Span<byte> buffer, long length)
        where TSink : IEntrySink, allows ref struct =>
        buffer.IsEmpty || (TSink.AllowsTruncation && buffer.Length < length) ? buffer : buffer[..(int)length];

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadStatus ReadSlow<TSink>(
        scoped ReadOnlySpan<byte> key, ulong hash, long now, ref TSink sink)
        where TSink : IEntrySink, allows ref struct
    {
        EntryInfo noInfo = default;
        return ReadSlow(new(key, hash), now, ref sink, [], in noInfo, hasReserved: false, isAccess: true);
    }

    // Retries a read whose fast path conflicted with a write. The EntryInfo is passed by value, because taking its
    // address would force the fast path to keep it in memory instead of in registers.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadStatus RetryRead<TSink>(
        scoped ReadOnlySpan<byte> key,
        ulong hash,
        long now,
        ref TSink sink,
        scoped Span<byte> target,
        EntryInfo previousInfo)
        where TSink : IEntrySink, allows ref struct =>
        ReadSlow(new(key, hash), now, ref sink, target, in previousInfo, hasReserved: true, isAccess: true);

    /// <summary>
    /// Reads any kind of entry, retrying after conflicts with writers, and finally falls back to reading under the
    /// shard's lock.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="now">The current time on the caller's clock, in milliseconds.</param>
    /// <param name="sink">Receives the value.</param>
    /// <param name="target">The buffer that the sink returned in an earlier attempt, if any.</param>
    /// <param name="previousInfo">
    /// The metadata that was passed to the sink when it returned <paramref name="target"/>.
    /// </param>
    /// <param name="hasReserved">
    /// Whether an earlier attempt has called <see cref="IEntrySink.Reserve"/>, so that <paramref name="target"/> and
    /// <paramref name="previousInfo"/> are valid.
    /// </param>
    /// <param name="isAccess">Whether the read counts for eviction, for the time to idle and in the statistics.</param>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ReadStatus ReadSlow<TSink>(
        scoped EntryKey key,
        long now,
        ref TSink sink,
        scoped Span<byte> target,
        in EntryInfo previousInfo,
        bool hasReserved,
        bool isAccess)
        where TSink : IEntrySink, allows ref struct
    {
        EntryInfo reservedInfo = previousInfo;
        for (int i = 0; i < MaxOptimisticAttempts; i++)
        {
            // 1. Find the entry and read its metadata. Retry if a write happened in the meantime.
            uint startSequence = sequence.BeginRead();
            uint entry = _index.Find(key.Bytes, key.Hash);
            if (entry == 0 || _memory.IsTombstone(entry))
            {
                if (!IsReadValid(startSequence)) continue;
                if (isAccess && readBuffer.RecordMiss(key.Hash)) TryDrainReadBuffer(now);
                return ReadStatus.NotFound;
            }

            EntryShape shape = _memory.ReadShape(entry);
            EntryInfo info = _memory.ReadInfo(entry, shape);
            long expirationTime = shape.Has(EntryLayout.TimerSection) ? _memory.ExpirationTime(entry) : Expiry.Never;
            if (!IsReadValid(startSequence)) continue;

            // 2. If the entry has expired or its time to idle must restart, take the lock to remove or update the
            //    entry, and then retry.
            bool restartsIdle = isAccess && info.TimeToIdle != 0;
            if (expirationTime <= now
                || (restartsIdle && Expiry.Compute(info.ExpiresAt, info.TimeToIdle, now) > expirationTime))
            {
                RefreshOrExpire(key, now);
                continue;
            }

            // 3. Ask the sink for a buffer to copy the value into. Reuse the buffer of an earlier attempt if the
            //    entry's metadata has not changed since.
            if (!hasReserved || info != reservedInfo)
            {
                target = TrimBuffer<TSink>(sink.Reserve(in info), info.Length);
                reservedInfo = info;
                hasReserved = true;
            }

            // 4. Copy the value. Retry if a write has happened since this attempt began, because the copy may be
            //    corrupt.
            if (!_memory.TryCopyValue(entry, in shape, target) || !IsReadValid(startSequence)) continue;
            sink.Commit(in info);
            if (isAccess && readBuffer.RecordHit(entry, key.Hash)) TryDrainReadBuffer(now);
            return ReadStatus.Found;
        }

        return ReadLocked(key, now, ref sink, isAccess, Math.Max(target.Length, MinLockedCopyLength));
    }

    /// <summary>
    /// Applies the current thread's buffered reads to the eviction policy. Does nothing if another thread holds the
    /// shard's lock.
    /// </summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private void TryDrainReadBuffer(long now)
    {
        if (!shardLock.TryEnter()) return;
        try
        {
            if (!registry.IsClosed) readBuffer.DrainCurrentStripe(registry.Policy, registry.HotKeys, _index, now);
        }
        finally
        {
            shardLock.Exit();
        }
    }

    private void RefreshOrExpire(scoped EntryKey key, long now)
    {
        using (shardLock.Enter())
        {
            uint entry = registry.FindLive(key, now);
            if (entry != 0) registry.RestartTimeToIdle(entry, key.Hash, now);
        }
    }

    /// <summary>
    /// Reads an entry under the shard's lock, after lock-free attempts have repeatedly conflicted with writers. The
    /// value is copied to a temporary buffer, so that the sink runs after the lock is released. The read is repeated if
    /// the sink then asks for more than <paramref name="maxLength"/> bytes.
    /// </summary>
    [SuppressMessage("Reliability", "CA2000", Justification = "The array is returned to the pool below.")]
    private ReadStatus ReadLocked<TSink>(scoped EntryKey key, long now, ref TSink sink, bool isAccess, int maxLength)
        where TSink : IEntrySink, allows ref struct
    {
        byte[] copy;
        EntryInfo info;
        using (shardLock.Enter())
        {
            uint entry = registry.FindLive(key, now);
            if (entry == 0)
            {
                if (isAccess) readBuffer.RecordMiss(key.Hash);
                return ReadStatus.NotFound;
            }

            if (isAccess)
            {
                registry.RestartTimeToIdle(entry, key.Hash, now);
                readBuffer.RecordHit(entry, key.Hash);
            }

            EntryShape shape = _memory.ReadShape(entry);
            info = _memory.ReadInfo(entry, shape);
            maxLength = Math.Min(maxLength, shape.ValueLength);
            copy = BytePool.Shared.Rent(maxLength);
            _memory.TryCopyValue(entry, in shape, copy.AsSpan(0, maxLength));
        }

        Span<byte> target = TrimBuffer<TSink>(sink.Reserve(in info), info.Length);
        bool hasCopiedEnough = target.Length <= maxLength;
        if (hasCopiedEnough) copy.AsSpan(0, target.Length).CopyTo(target);
        BytePool.Shared.Return(copy);
        if (!hasCopiedEnough) return ReadLocked(key, now, ref sink, isAccess: false, int.MaxValue);

        sink.Commit(in info);
        return ReadStatus.Found;
    }
}
