using System.Diagnostics.CodeAnalysis;
using Pinyon.Store.Entries;
using Pinyon.Store.Expiration;
using Pinyon.Store.Tracking;

namespace Pinyon.Store.Shards;

/// <summary>
/// Implements a shard's operations on large values, which avoid copying a whole value: incremental writes through
/// <see cref="UncommittedEntry"/>, pinning, range reads and patches.
/// </summary>
/// <param name="shardLock">The shard's lock.</param>
/// <param name="readBuffer">The buffer that records reads for the eviction policy.</param>
/// <param name="registry">The shard's entries and the data structures that track them.</param>
/// <param name="writer">Allocates and commits uncommitted entries.</param>
/// <param name="maxValueBytes">The maximum length of a value, in bytes.</param>
internal sealed class LargeValueAccessor(
    OrderedLock shardLock, ReadBuffer readBuffer, EntryRegistry registry, ShardWriter writer, int maxValueBytes)
    : IValueOwner
{
    private readonly WritePreconditionChecker _preconditions = new(registry);

    public bool CanHold(int keyLength, long length)
    {
        using (shardLock.Enter())
        {
            registry.ThrowIfClosed();
            return length <= maxValueBytes && writer.TryRequestPages(keyLength, (int)length);
        }
    }

    public BeginWriteStatus BeginWrite(
        scoped EntryKey key,
        long length,
        long now,
        bool ignoresQuota,
        bool isUnevictableCopy,
        out UncommittedEntry? uncommitted)
    {
        uncommitted = null;
        using (shardLock.Enter())
        {
            registry.ThrowIfClosed();
            bool sparesEntries = ignoresQuota || length > EntryLayout.MaxOrdinaryValueLength;
            if (length > maxValueBytes || !writer.TryRequestPages(key.Bytes.Length, (int)length, sparesEntries))
            {
                registry.Counters.Rejected++;
                return BeginWriteStatus.TooLarge;
            }

            if (isUnevictableCopy) writer.RequestPagesForCopy(key.Bytes.Length + length);
            BeginWriteStatus status = writer.AllocateUncommitted(key, (int)length, now, ignoresQuota, out uint entry);
            if (status is not BeginWriteStatus.Started) return status;
            try
            {
                uncommitted = new UncommittedEntry(this, key, entry, new ValueMemory(registry.Memory, entry));
                return BeginWriteStatus.Started;
            }
            catch
            {
                writer.DiscardUncommitted(entry);
                throw;
            }
        }
    }

    public WriteResult Commit(UncommittedEntry uncommitted, scoped in WriteOptions options, long now)
    {
        EntryKey key = uncommitted.HashedKey;
        using (shardLock.Enter())
        {
            writer.RequestPages(0);
            if (options.IsUnevictableCopy) writer.RequestPagesForCopy(0);

            // 1. Check the write's condition. If it fails, the entry stays uncommitted and the caller still owns it.
            uint existing = registry.Find(key, now);
            uint entry = _preconditions.ExcludeTombstone(existing);
            bool winsTie = _preconditions.IsTie(in options, entry) && IsValueGreater(uncommitted.Entry, entry);
            if (_preconditions.GetRejection(in options, key, existing, winsTie) is { } rejection) return rejection;

            // 2. If the new entry has already expired, discard it and remove the key's current entry.
            long expirationTime = Expiry.Compute(options.ExpiresAt, options.InitialIdleTime, now);
            if (expirationTime <= now)
            {
                uncommitted.Close();
                writer.DiscardUncommitted(uncommitted.Entry);
                return writer.ApplyExpiredWrite(entry, key, in options);
            }

            // 3. Commit the entry, replacing the key's current entry. On success, invalidate the caller's buffers so
            //    that the value can no longer be modified.
            StoreOutcome outcome = writer.Commit(
                uncommitted.Entry, (int)uncommitted.BytesWritten, existing, key, in options, expirationTime, now);
            if (outcome is StoreOutcome.Added or StoreOutcome.Replaced) uncommitted.Close();
            return writer.RecordOutcome(outcome, key, in options);
        }
    }

    public void Discard(uint uncommitted)
    {
        using (shardLock.Enter())
        {
            if (!registry.IsClosed) writer.DiscardUncommitted(uncommitted);
            else registry.Held.RemoveUncommitted(uncommitted);
        }
    }

    /// <summary>
    /// Pins a key's value for zero-copy reading and, if <paramref name="isAccess"/> is true, records a cache hit or
    /// miss. Returns false if the key has no entry. Also returns false, without recording a hit or miss, if the limit
    /// for pinned memory is reached.
    /// </summary>
    public bool TryPin(
        scoped EntryKey key, long now, bool isAccess, bool ignoresQuota, [NotNullWhen(true)] out EntryPin? pin)
    {
        pin = null;
        using (shardLock.Enter())
        {
            uint entry = registry.FindLive(key, now);
            if (entry != 0 && !registry.Held.TryPin(entry, ignoresQuota)) return false;
            try
            {
                if (isAccess) RecordAccessLocked(entry, key.Hash, now);
                if (entry == 0) return false;

                EntryInfo info = registry.Memory.ReadInfo(entry, registry.Memory.ReadShape(entry));
                pin = new EntryPin(this, entry, new ValueMemory(registry.Memory, entry), in info);
                return true;
            }
            catch when (entry != 0)
            {
                registry.Held.Unpin(entry);
                throw;
            }
        }
    }

    /// <inheritdoc cref="EntryStore.TryReadRange"/>
    public bool TryReadRange(scoped EntryKey key, ulong version, long start, scoped Span<byte> target, long now)
    {
        using (shardLock.Enter())
        {
            uint entry = registry.FindLive(key, now);
            if (entry == 0) return false;
            EntryShape shape = registry.Memory.ReadShape(entry);
            if (registry.Memory.Version(entry) != version || shape.ValueLength - target.Length < start) return false;
            return registry.Blocks.Ranges.TryRead(entry, in shape, (int)start, target);
        }
    }

    /// <inheritdoc cref="EntryStore.TryPatch"/>
    public bool TryPatch(
        EntryKey key, PatchRanges ranges, int origin, in WriteOptions options, long now, int addedBytes)
    {
        using (shardLock.Enter())
        {
            uint entry = registry.FindLive(key, now);
            if (entry == 0 || !ConditionEvaluator.IsMet(in options, registry.Memory.Version(entry))) return false;
            EntryShape shape = registry.Memory.ReadShape(entry);
            if ((uint)addedBytes > shape.SpareBytes) return false;
            if (!ranges.AreWithin(shape.ValueLength + addedBytes - origin)) return false;
            if (ranges.EncodedLength + addedBytes > 0 && registry.Held.IsPinned(entry)) return false;
            long expirationTime = Expiry.Compute(options.ExpiresAt, options.InitialIdleTime, now);
            if (expirationTime <= now) return false;

            StoreOutcome? outcome =
                writer.ChangeInPlace(entry, key, ranges, origin, in options, expirationTime, now, addedBytes);
            if (outcome is not StoreOutcome.Replaced) return false;
            writer.RecordOutcome(StoreOutcome.Replaced, key, in options);
            return true;
        }
    }

    /// <inheritdoc cref="EntryStore.GetChecksum"/>
    public ulong? GetChecksum(scoped EntryKey key, ulong version, long now)
    {
        using (shardLock.Enter())
        {
            uint entry = registry.FindLive(key, now);
            if (entry == 0 || registry.Memory.Version(entry) != version) return null;
            return registry.Blocks.Ranges.GetChecksum(entry, registry.Memory.ReadShape(entry));
        }
    }

    /// <inheritdoc cref="EntryStore.GetSpareBytes"/>
    public int GetSpareBytes(scoped EntryKey key, long now)
    {
        using (shardLock.Enter())
        {
            uint entry = registry.FindLive(key, now);
            return entry == 0 || registry.Held.IsPinned(entry) ? 0 : registry.Memory.ReadShape(entry).SpareBytes;
        }
    }

    public void Unpin(uint entry)
    {
        using (shardLock.Enter()) registry.Held.Unpin(entry);
    }

    private void RecordAccessLocked(uint entry, ulong hash, long now)
    {
        bool isFull = entry == 0 ? readBuffer.RecordMiss(hash) : readBuffer.RecordHit(entry, hash);
        if (isFull) readBuffer.DrainCurrentStripe(registry.Policy, registry.HotKeys, registry.Index, now);
        if (entry != 0) registry.RestartTimeToIdle(entry, hash, now);
    }

    private bool IsValueGreater(uint uncommitted, uint entry)
    {
        EntryShape newShape = registry.Memory.ReadShape(uncommitted);
        EntryShape currentShape = registry.Memory.ReadShape(entry);
        var newValue = new PayloadReader(registry.Memory, uncommitted, in newShape);
        var currentValue = new PayloadReader(registry.Memory, entry, in currentShape);
        newValue.Skip(newShape.KeyLength);
        currentValue.Skip(currentShape.KeyLength);
        for (int remaining = Math.Min(newShape.ValueLength, currentShape.ValueLength); remaining > 0;)
        {
            ReadOnlySpan<byte> next = newValue.ReadNext(remaining);
            int order = currentValue.CompareWith(next);
            if (order != 0) return order > 0;
            remaining -= next.Length;
        }

        return newShape.ValueLength > currentShape.ValueLength;
    }
}
