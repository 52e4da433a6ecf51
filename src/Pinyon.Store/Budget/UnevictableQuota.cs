namespace Pinyon.Store.Budget;

/// <summary>A thread-safe limit on the memory of entries that may not be evicted.</summary>
/// <remarks>
/// The rest of the budget covers the near cache, tombstones, partly filled pages, and the second copy of a value that
/// is being replaced. It also leaves pages for shares that are added when the quota is already used up.
/// </remarks>
/// <param name="parent">The quota of the whole shared budget, which is charged too, or null.</param>
internal sealed class UnevictableQuota(UnevictableQuota? parent = null)
{
    // Adding an expiration makes an entry 16 bytes larger. It must still be possible in a full store, because it is how
    // clients free memory, so such changes have an overdraft of 1/12, however far copies have exceeded the limit.
    private const int OverdraftDivisor = 12;

    // Refusing a copy of another store's entry can lose an acknowledged write. Copies keep arriving until their owners
    // have learned that this store is full, so they may exceed the limit by 1/6, up to seven eighths of the budget.
    private const int CopyOverdraftDivisor = 6;

    private long _acquiredBytes;

    /// <summary>The used part of the overdraft, which released bytes pay back first.</summary>
    private long _overdrawnBytes;

    /// <summary>The budget from which the limit is derived, in bytes. Lowering it releases nothing.</summary>
    public long BudgetBytes
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>The limit for clients' writes: three quarters of the budget.</summary>
    public long MaxBytes => BudgetBytes / 4 * 3;

    /// <summary>Whether copies or overdrafts have exceeded <see cref="MaxBytes"/>.</summary>
    public bool IsFull => Volatile.Read(ref _acquiredBytes) > MaxBytes;

    /// <summary>Called when <see cref="IsFull"/> becomes true. The caller may hold a shard's lock.</summary>
    public Action? Filled { get; set; }

    /// <summary>The fraction of <see cref="MaxBytes"/> that is in use.</summary>
    public double Usage => (double)Volatile.Read(ref _acquiredBytes) / Math.Max(MaxBytes, 1);

    /// <summary>Charges <paramref name="bytes"/> to the quota, unless that would exceed the limit.</summary>
    /// <param name="bytes">The number of bytes, above 0.</param>
    /// <param name="mayOverdraw">Whether the bytes were reserved, or only add an expiration to an entry.</param>
    public bool TryAcquire(long bytes, bool mayOverdraw)
    {
        if (!TryAdd(bytes, MaxBytes) && !(mayOverdraw && TryOverdraw(bytes))) return false;
        if (parent is null || parent.TryAcquire(bytes, mayOverdraw)) return true;
        Subtract(bytes);
        return false;
    }

    /// <summary>Charges a copy of another store's entry, to which only the parent's limit applies.</summary>
    public bool TryAcquireForCopy(long bytes)
    {
        if (parent is null) return TryAdd(bytes, MaxBytes + MaxBytes / CopyOverdraftDivisor);
        if (!parent.TryAcquireForCopy(bytes)) return false;
        Interlocked.Add(ref _acquiredBytes, bytes);
        return true;
    }

    public void Release(long bytes)
    {
        Subtract(bytes);
        parent?.Release(bytes);
    }

    private bool TryOverdraw(long bytes)
    {
        if (Interlocked.Add(ref _overdrawnBytes, bytes) <= MaxBytes / OverdraftDivisor)
        {
            return TryAdd(bytes, long.MaxValue);
        }

        PayBack(bytes);
        return false;
    }

    private void Subtract(long bytes)
    {
        Interlocked.Add(ref _acquiredBytes, -bytes);
        PayBack(bytes);
    }

    private void PayBack(long bytes)
    {
        long owed;
        do
        {
            owed = Volatile.Read(ref _overdrawnBytes);
        }
        while (owed > 0 && Interlocked.CompareExchange(ref _overdrawnBytes, Math.Max(owed - bytes, 0), owed) != owed);
    }

    private bool TryAdd(long bytes, long limit)
    {
        long acquired;
        do
        {
            acquired = Volatile.Read(ref _acquiredBytes);
            if (acquired + bytes > limit) return false;
        }
        while (Interlocked.CompareExchange(ref _acquiredBytes, acquired + bytes, acquired) != acquired);

        if (acquired <= MaxBytes && acquired + bytes > MaxBytes) Filled?.Invoke();
        return true;
    }
}
