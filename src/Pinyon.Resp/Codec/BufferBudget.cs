namespace Pinyon.Resp.Codec;

/// <summary>The memory that all connections share for large commands, unsent replies and queued work.</summary>
/// <remarks>
/// <para>
/// Buffers grow as their bytes arrive, so several half-received commands could use up the budget and wait for each
/// other forever. To prevent that, one buffer at a time may use the <em>spare</em>: an allowance outside the budget
/// that fits the largest command.
/// </para>
/// <para>
/// A reply cannot wait for memory, so replies of moderate size may <em>overdraw</em> the budget, up to twice its size.
/// The server closes clients that do not read before that limit is reached; see <see cref="ExcessBytes"/>.
/// </para>
/// </remarks>
/// <param name="maxBytes">The size of the budget.</param>
/// <param name="spareBytes">The size of the spare.</param>
internal sealed class BufferBudget(long maxBytes, int spareBytes = 0)
{
    private readonly Lock _lock = new();
    private volatile HashSet<Action>? _waiters;
    private long _usedBytes;
    private long _refusals;
    private bool _isSpareTaken;

    public long MaxBytes => maxBytes;

    public int SpareBytes => spareBytes;

    /// <summary>The reserved bytes, without the spare.</summary>
    public long UsedBytes => Volatile.Read(ref _usedBytes);

    /// <summary>The total number of reservations that did not fit.</summary>
    public long Refusals => Volatile.Read(ref _refusals);

    /// <summary>The reserved bytes beyond one and a half times the budget, or a negative number.</summary>
    public long ExcessBytes => UsedBytes - maxBytes - (maxBytes / 2);

    public bool IsOverdrawn => ExcessBytes > 0;

    /// <summary>Reserves memory if it fits the budget.</summary>
    /// <param name="bytes">The memory to reserve.</param>
    /// <param name="replacedBytes">The size of a reservation that the caller is about to release.</param>
    public bool TryReserve(long bytes, long replacedBytes = 0) => TryReserveUpTo(maxBytes + replacedBytes, bytes);

    /// <summary>Reserves memory if it fits twice the budget.</summary>
    public bool TryOverdraw(long bytes) => TryReserveUpTo(2 * maxBytes, bytes);

    /// <summary>Counts memory that is already allocated, even if it exceeds the budget.</summary>
    public void Reserve(long bytes) => Interlocked.Add(ref _usedBytes, bytes);

    public void Release(long bytes)
    {
        Interlocked.Add(ref _usedBytes, -bytes);
        NotifyWaiters();
    }

    public bool TryTakeSpare() => !Interlocked.Exchange(ref _isSpareTaken, true);

    public void ReturnSpare()
    {
        Interlocked.Exchange(ref _isSpareTaken, false);
        NotifyWaiters();
    }

    /// <summary>Calls <paramref name="waiter"/> once, at the next release of memory. It must not block.</summary>
    public void NotifyOnRelease(Action waiter)
    {
        lock (_lock) (_waiters ??= []).Add(waiter);
    }

    private bool TryReserveUpTo(long limit, long bytes)
    {
        long used = UsedBytes;
        while (used + bytes <= limit)
        {
            long seen = Interlocked.CompareExchange(ref _usedBytes, used + bytes, used);
            if (seen == used) return true;
            used = seen;
        }

        Interlocked.Increment(ref _refusals);
        return false;
    }

    private void NotifyWaiters()
    {
        if (_waiters is null) return;
        HashSet<Action>? waiters;
        lock (_lock)
        {
            waiters = _waiters;
            _waiters = null;
        }

        if (waiters is null) return;
        foreach (Action waiter in waiters) waiter();
    }
}
