namespace Pinyon.Resp.Collections;

/// <summary>Counts the heap memory of one open collection against the node's budget for collections.</summary>
/// <remarks>
/// A command finds out how much memory it needs only while it runs, so it cannot reserve this memory in advance.
/// Instead, one worker at a time may use the whole budget, and the others wait when they exceed
/// <see cref="UncountedBytes"/>. A command on a shared thread never waits: it moves to a worker.
/// </remarks>
internal sealed class HeapAccount
{
    /// <summary>The number of open collections whose uncounted memory together is as large as the budget.</summary>
    private const int UncountedDivisor = 64;

    /// <summary>How often a command that waits for the budget checks its deadline.</summary>
    private const int CheckIntervalMilliseconds = 5;

    private long _bytes;

    public MemoryBudget Budget { get; set; } = null!;

    /// <summary>The meter of the command that has opened the collection.</summary>
    public WorkMeter Meter { get; set; } = null!;

    /// <summary>The heap memory that a command may use for one collection without entering the budget.</summary>
    public long UncountedBytes => Budget.MaxBytes / UncountedDivisor;

    /// <summary>Whether the collection has needed so much memory that this thread has entered the budget.</summary>
    public bool HasEntered { get; private set; }

    /// <summary>Counts memory before it is allocated, or releases memory if the number is negative.</summary>
    /// <exception cref="CacheException">The budget is exceeded. The bytes are counted nevertheless.</exception>
    public void Add(long bytes)
    {
        // A reused node releases a buffer that was counted for an earlier command.
        bytes = Math.Max(bytes, -_bytes);
        _bytes += bytes;
        if (HasEntered)
        {
            Count(bytes);
        }
        else if (_bytes > UncountedBytes)
        {
            Enter();
        }
    }

    /// <summary>Releases all counted memory. Call this method on the thread that has added the memory.</summary>
    public void Clear()
    {
        if (HasEntered)
        {
            Budget.Release(_bytes);
            Monitor.Exit(Budget);
        }

        HasEntered = false;
        _bytes = 0;
        Budget = null!;
    }

    private void Enter()
    {
        if (Meter.IsInline) Meter.EndSlice();
        while (!Monitor.TryEnter(Budget, Meter.MayBlock ? CheckIntervalMilliseconds : 0))
        {
            // A command that has already written holds a lock, for which the budget's holder may be waiting.
            if (!Meter.MayBlock)
            {
                ThrowIfAboveBudget(_bytes);
                return;
            }

            Meter.EndSlice();
        }

        HasEntered = true;
        Count(_bytes);
    }

    private void Count(long bytes)
    {
        if (bytes < 0) Budget.Release(-bytes);
        else Budget.Reserve(bytes);
        ThrowIfAboveBudget(Budget.UsedBytes);
    }

    private void ThrowIfAboveBudget(long bytes)
    {
        if (bytes <= Budget.MaxBytes) return;
        throw new CacheException(
            CacheFailure.TooLarge,
            $"A command can use at most {Budget.MaxBytes} bytes of memory for the parts of collections that it works "
                + "on. Use fewer or smaller items in one command.");
    }
}
