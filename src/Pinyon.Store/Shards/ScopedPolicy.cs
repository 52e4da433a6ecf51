using Pinyon.Store.Budget;
using Pinyon.Store.Entries;
using Pinyon.Store.Eviction;

namespace Pinyon.Store.Shards;

/// <summary>
/// Hides the entries outside the store's <see cref="EvictionScope"/> from a shard's eviction policy, and charges them
/// to the store's <see cref="UnevictableQuota"/>. A store that may evict all entries does not use this class.
/// </summary>
/// <param name="inner">The policy that selects victims among the evictable entries.</param>
/// <param name="shared">Provides the store's eviction scope and quota.</param>
/// <param name="memory">The accessor for the shard's entries.</param>
/// <param name="charge">Computes the size of an entry.</param>
/// <param name="countsEntries">Whether the capacity is a number of entries instead of bytes.</param>
internal sealed unsafe class ScopedPolicy(
    IEvictionPolicy inner, SharedShardState shared, EntryMemory memory, ChargeCalculator charge, bool countsEntries)
    : IEvictionPolicy
{
    // An unevictable entry is in no queue, so its policy fields are free for other data:
    //
    //     previous link   UnevictableMark, which is not a valid reference
    //     next link       the bytes that the entry is charged
    //     policy bits     the number of hits, which migration passes on as the entry's access frequency
    //
    // A write acquires its growth from the quota before it changes anything (TryBeginWrite), and returns what it did
    // not need afterwards (EndWrite). Concurrent writes to other shards therefore cannot exceed the quota together.
    private const uint UnevictableMark = uint.MaxValue;

    // The inner policy plans for at least 1/16 of the capacity, so that its queues keep useful sizes.
    private const int MinInnerCapacityDivisor = 16;

    private readonly PolicyEntryAccessor _entries = new(memory.Origin, charge);
    private readonly EvictionScope _scope = shared.EvictionScope;
    private readonly UnevictableQuota _quota = shared.UnevictableQuota;
    private long _capacity = inner.Capacity;
    private long _unevictableCount;
    private long _acquiredBytes;
    private bool _isWriting;

    public IEvictionPolicy Inner => inner;

    /// <summary>The total size of the shard's unevictable entries, in bytes.</summary>
    public long UnevictableBytes { get; private set; }

    public long Capacity
    {
        get => _capacity;
        set
        {
            _capacity = value;
            UpdateInnerCapacity();
        }
    }

    public long TotalCharge => inner.TotalCharge + UnevictableCharge;

    public long OverheadBytes => inner.OverheadBytes;

    private long UnevictableCharge => countsEntries ? _unevictableCount : UnevictableBytes;

    /// <summary>Returns whether an entry in the index is unevictable. Returns false for a tombstone.</summary>
    public bool IsUnevictable(uint entry) => _entries.Previous(entry) == UnevictableMark;

    /// <summary>Returns whether an entry's current expiration puts it outside the eviction scope.</summary>
    public bool IsOutsideScope(uint entry)
    {
        EntryInfo info = memory.ReadInfo(entry, memory.ReadShape(entry));
        return !_scope.Includes(info.ExpiresAt, info.TimeToIdle);
    }

    /// <summary>Acquires the quota that a write needs. If it succeeds, call <see cref="EndWrite"/> later.</summary>
    /// <param name="key">The key that is written.</param>
    /// <param name="existing">The key's current entry or tombstone, or 0 if it has neither.</param>
    /// <param name="bytes">The size of the entry after the write.</param>
    /// <param name="options">The expiration of the entry after the write.</param>
    /// <param name="changesOnlyExpiration">Whether the write keeps the existing entry's value.</param>
    public bool TryBeginWrite(
        scoped EntryKey key, uint existing, long bytes, scoped in WriteOptions options, bool changesOnlyExpiration)
    {
        long oldBytes = existing != 0 && IsUnevictable(existing) ? _entries.Next(existing) : 0;
        long newBytes = _scope.Includes(options.ExpiresAt, options.TimeToIdle) ? 0 : bytes;
        long growth = Math.Max(newBytes - oldBytes, 0);
        bool mayOverdraw = options.IsReserved || (changesOnlyExpiration && oldBytes > 0);
        if (growth > 0)
        {
            bool fits = options.IsUnevictableCopy
                ? _quota.TryAcquireForCopy(growth)
                : (mayOverdraw || shared.MayGrow(key.Bytes)) && _quota.TryAcquire(growth, mayOverdraw);
            if (!fits) return false;
        }

        _acquiredBytes += growth;
        _isWriting = true;
        return true;
    }

    public void EndWrite()
    {
        _isWriting = false;
        ReleaseQuotaAbove(UnevictableBytes);
    }

    /// <summary>Returns all of the shard's quota, because the shard is being closed.</summary>
    public void Close() => ReleaseQuotaAbove(0);

    /// <summary>
    /// Updates the charge of an entry whose value or expiration was changed, and moves the entry into or out of the
    /// inner policy if necessary. Call it after <see cref="RecordHit"/> or <see cref="Resize"/>.
    /// </summary>
    public void Reclassify(uint entry, ulong hash, long now)
    {
        bool wasUnevictable = IsUnevictable(entry);
        if (wasUnevictable != IsOutsideScope(entry))
        {
            Remove(entry, hash);
            _entries.SetBits(entry, 0);
            Add(entry, hash, now);
        }
        else if (wasUnevictable && _entries.Next(entry) != charge.GetBytes(entry))
        {
            RemoveUnevictable(entry);
            AddUnevictable(entry);
        }
    }

    public void Add(uint entry, ulong hash, long now)
    {
        if (!TryAddUnevictable(entry)) inner.Add(entry, hash, now);
    }

    public void AddCopy(uint entry, ulong hash)
    {
        if (!TryAddUnevictable(entry)) inner.AddCopy(entry, hash);
    }

    public void RecordHit(uint entry, ulong hash, long now)
    {
        if (!IsUnevictable(entry)) inner.RecordHit(entry, hash, now);
        else if (_entries.GetBits(entry) < HitCounts.Max) _entries.SetBits(entry, _entries.GetBits(entry) + 1);
    }

    public void RecordMiss(ulong hash) => inner.RecordMiss(hash);

    public AccessFrequency GetAccessFrequency(uint entry) =>
        IsUnevictable(entry) ? HitCounts.ToFrequency(_entries.GetBits(entry)) : inner.GetAccessFrequency(entry);

    public void Promote(uint entry, AccessFrequency frequency)
    {
        if (!IsUnevictable(entry)) inner.Promote(entry, frequency);
        else _entries.SetBits(entry, Math.Max(_entries.GetBits(entry), HitCounts.FromFrequency(frequency)));
    }

    public void Remove(uint entry, ulong hash)
    {
        if (IsUnevictable(entry)) RemoveUnevictable(entry);
        else inner.Remove(entry, hash);
    }

    public void Resize(uint entry, int oldCharge, ulong hash, long now)
    {
        if (IsUnevictable(entry)) RecordHit(entry, hash, now);
        else inner.Resize(entry, oldCharge, hash, now);
    }

    public void Move(uint from, uint to)
    {
        if (!IsUnevictable(to)) inner.Move(from, to);
    }

    public uint Evict(long now) => inner.Evict(now);

    public void TrimExcess() => inner.TrimExcess();

    public int CopyEntries(Span<uint> target) => inner.CopyEntries(target);

    /// <summary>Verifies the inner policy, and returns the evictable entries.</summary>
    public IReadOnlyCollection<uint> CheckConsistency(ICollection<string> errors)
    {
        if (_acquiredBytes != UnevictableBytes)
        {
            errors.Add($"unevictable entries use {UnevictableBytes} bytes, but {_acquiredBytes} are acquired");
        }

        return inner.CheckConsistency(errors);
    }

    private bool TryAddUnevictable(uint entry)
    {
        // Clear a mark that an earlier entry left in the block, because a policy need not link a new entry at once.
        _entries.Previous(entry) = 0;
        if (!IsOutsideScope(entry)) return false;
        AddUnevictable(entry);
        return true;
    }

    private void AddUnevictable(uint entry)
    {
        int bytes = charge.GetBytes(entry);
        _entries.Previous(entry) = UnevictableMark;
        _entries.Next(entry) = (uint)bytes;
        UnevictableBytes += bytes;
        _unevictableCount++;
        UpdateInnerCapacity();
    }

    private void RemoveUnevictable(uint entry)
    {
        UnevictableBytes -= _entries.Next(entry);
        _unevictableCount--;
        UpdateInnerCapacity();
        if (!_isWriting) ReleaseQuotaAbove(UnevictableBytes);
    }

    private void ReleaseQuotaAbove(long bytes)
    {
        if (_acquiredBytes <= bytes) return;
        _quota.Release(_acquiredBytes - bytes);
        _acquiredBytes = bytes;
    }

    private void UpdateInnerCapacity() =>
        inner.Capacity = Math.Max(_capacity - UnevictableCharge, Math.Max(_capacity / MinInnerCapacityDivisor, 1));
}
