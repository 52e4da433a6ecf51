namespace Pinyon.Resp.Keyspaces;

/// <summary>Limits the heap memory with which all commands of a node work on collections.</summary>
/// <remarks>
/// A command finds out how much memory it needs only while it runs with its keys locked, and a command after a write in
/// the same transaction cannot be repeated. Commands therefore do not reserve this memory in advance. Instead, one
/// thread at a time may use the whole budget, and the others block when they exceed <see cref="UncountedBytes"/>. The
/// thread that has the budget awaits nothing and locks no further keys, so the wait always ends.
/// </remarks>
/// <param name="maxBytes">The size of the budget.</param>
internal sealed class CollectionBudget(long maxBytes)
{
    /// <summary>The number of open collections whose uncounted memory together is as large as the budget.</summary>
    private const int UncountedDivisor = 64;

    private readonly Lock _lock = new();
    private long _usedBytes;

    public long MaxBytes => maxBytes;

    /// <summary>The heap memory that a command may use for one collection before it must call Enter.</summary>
    public long UncountedBytes { get; } = maxBytes / UncountedDivisor;

    /// <summary>Blocks until no other thread uses the budget. A thread enters once for each large collection.</summary>
    public void Enter() => _lock.Enter();

    /// <summary>Counts memory, or releases it if the number is negative. Enter the budget first.</summary>
    /// <exception cref="CacheException">The budget is exceeded. The bytes are counted nevertheless.</exception>
    public void Add(long bytes)
    {
        _usedBytes += bytes;
        if (_usedBytes <= maxBytes) return;
        throw new CacheException(
            CacheFailure.TooLarge,
            $"A command can use at most {maxBytes} bytes of memory for the parts of collections that it works on. Use "
                + "fewer or smaller items in one command.");
    }

    /// <summary>Ends one <see cref="Enter"/>, and releases the bytes that were added since.</summary>
    public void Exit(long addedBytes)
    {
        _usedBytes -= addedBytes;
        _lock.Exit();
    }
}
