namespace Pinyon.Store.Budget;

/// <summary>A thread-safe limit on the memory of entries that may not be evicted: three quarters of a budget.</summary>
/// <remarks>
/// The remaining quarter covers the near cache, tombstones, partly filled pages, and the second copy of a value that is
/// being replaced. It also leaves pages for shares that are added when the quota is already used up.
/// </remarks>
/// <param name="parent">The quota of the whole shared budget, which is charged too, or null.</param>
internal sealed class UnevictableQuota(UnevictableQuota? parent = null)
{
    // Adding an expiration makes an entry 16 bytes larger. It must still be possible in a full store, because it is how
    // clients free memory, so such a change may exceed the limit by 1/16.
    private const int OverdraftDivisor = 16;

    private long _acquiredBytes;

    /// <summary>The budget from which the limit is derived, in bytes. Lowering it releases nothing.</summary>
    public long BudgetBytes
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    public long MaxBytes => BudgetBytes / 4 * 3;

    /// <summary>The fraction of <see cref="MaxBytes"/> that is in use.</summary>
    public double Usage => (double)Volatile.Read(ref _acquiredBytes) / Math.Max(MaxBytes, 1);

    /// <summary>Charges <paramref name="bytes"/> to the quota, unless that would exceed the limit.</summary>
    /// <param name="bytes">The number of bytes, above 0.</param>
    /// <param name="mayOverdraw">Whether the bytes were reserved, or only add an expiration to an entry.</param>
    public bool TryAcquire(long bytes, bool mayOverdraw)
    {
        long limit = mayOverdraw ? MaxBytes + MaxBytes / OverdraftDivisor : MaxBytes;
        long acquired;
        do
        {
            acquired = Volatile.Read(ref _acquiredBytes);
            if (acquired + bytes > limit) return false;
        }
        while (Interlocked.CompareExchange(ref _acquiredBytes, acquired + bytes, acquired) != acquired);

        if (parent is null || parent.TryAcquire(bytes, mayOverdraw)) return true;
        Interlocked.Add(ref _acquiredBytes, -bytes);
        return false;
    }

    /// <summary>Charges a copy of another store's entry, to which only the parent's limit applies.</summary>
    public bool TryAcquireForCopy(long bytes)
    {
        if (parent is null) return TryAcquire(bytes, mayOverdraw: false);
        if (!parent.TryAcquireForCopy(bytes)) return false;
        Interlocked.Add(ref _acquiredBytes, bytes);
        return true;
    }

    public void Release(long bytes)
    {
        Interlocked.Add(ref _acquiredBytes, -bytes);
        parent?.Release(bytes);
    }
}
