namespace Pinyon.Loading;

/// <summary>
/// A load of one key that is in progress and is shared by all callers that request the key (single flight).
/// </summary>
/// <param name="key">The key that is being loaded.</param>
/// <param name="version">
/// The version for the loaded entry. It is issued when the load starts, so every later write has a higher version.
/// </param>
internal sealed class Flight(CacheKey key, ulong version)
{
    // The load's outcome. Its continuations run synchronously on the thread that completes the load, so that replies to
    // other members are sent without a thread switch. Callers on this node may block, so LocalRequestHandler moves them
    // to another thread.
    private readonly TaskCompletionSource<LoadOutcome?> _outcome = new();

    private LoaderInvocation? _call;
    private bool _hasLoan;
    private byte[]? _pooledArray;
    private int _valueUsers = 2; // The load itself, and its first caller.

    public CacheKey Key => key;

    public ulong Version => version;

    /// <summary>The <see cref="LoadResult.Validator"/> of the entry that this load replaces, or null.</summary>
    public string? Validator { get; init; }

    /// <summary>The number of loaders of the group in the chain of reads that has started this load.</summary>
    public ushort Depth { get; init; }

    public bool IsCompleted => _outcome.Task.IsCompleted;

    /// <summary>
    /// The call of the loader that loads this key, possibly together with other keys. It is null for a moment after
    /// this load is created. Whoever sets it must then pass on <see cref="HasLoan"/>.
    /// </summary>
    public LoaderInvocation? Call
    {
        get => Volatile.Read(ref _call);
        set => Interlocked.Exchange(ref _call, value);
    }

    /// <summary>Whether the load has shared a call with another caller's, after which it may be repeated.</summary>
    public bool IsMerged { get; set; }

    /// <summary>Whether <see cref="BorrowPermit"/> has been called.</summary>
    public bool HasLoan => Volatile.Read(ref _hasLoan);

    /// <summary>
    /// The number of callers that are waiting for this load. Guarded by the key's lock in <see cref="FlightTable"/>.
    /// </summary>
    public int WaiterCount { get; set; } = 1;

    /// <summary>
    /// Whether the result of this load must not be stored, because the key was written, its slot moved, or all callers
    /// left before it started. Guarded by the key's lock in <see cref="FlightTable"/>.
    /// </summary>
    public bool IsDetached { get; set; }

    /// <summary>
    /// Whether the load's result replaced or removed the key's previous entry. Set before the flight completes.
    /// </summary>
    public bool IsStored { get; set; }

    /// <summary>Whether a removal by tag or the like covers the result. Set before the flight completes.</summary>
    public bool IsInvalidated { get; set; }

    /// <summary>Whether only the load's first caller may use the result. Set before the flight completes.</summary>
    public bool IsPrivate { get; set; }

    /// <summary>The outcome, or null if the origin has confirmed a cached value that is gone by now.</summary>
    public Task<LoadOutcome?> Completion => _outcome.Task;

    /// <summary>Lets the load start with the permit of a loader that waits for it, now or when it has a call.</summary>
    public void BorrowPermit()
    {
        Interlocked.Exchange(ref _hasLoan, true);
        Call?.BorrowPermit();
    }

    /// <summary>Counts a further caller, who may use the loaded value until <see cref="ReleaseValue"/>.</summary>
    public void AddValueUser() => Interlocked.Increment(ref _valueUsers);

    /// <summary>
    /// Records that one caller does not use the loader's bytes, because it streams the value from the store. After the
    /// last caller, a pooled array is reused. A caller that keeps the bytes leaves it to the garbage collector.
    /// </summary>
    public void ReleaseValue()
    {
        if (Interlocked.Decrement(ref _valueUsers) == 0 && _pooledArray is { } array) ByteArrays.Return(array);
    }

    public void Complete(LoadOutcome? outcome, byte[]? pooledArray = null)
    {
        _pooledArray = pooledArray;
        if (_outcome.TrySetResult(outcome)) ReleaseValue();
    }
}
