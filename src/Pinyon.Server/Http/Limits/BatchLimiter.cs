namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Limits the memory that batch requests and scans use in addition to their bodies. A key of a few bytes in a body
/// needs hundreds of bytes while it is parsed, routed and stored.
/// </summary>
/// <param name="maxBytes">The memory for the keys and results of all batch requests in flight.</param>
/// <param name="time">The clock for the wait timeout.</param>
/// <param name="parent">The budget of which this memory is a part, or null.</param>
internal sealed class BatchLimiter(long maxBytes, TimeProvider time, MemoryBudget? parent = null)
{
    /// <summary>The maximum number of keys in one request, however much memory is free.</summary>
    public const int MaxKeysLimit = 100_000;

    /// <summary>The maximum total size of the values that one batch get returns, however much memory is free.</summary>
    public const int MaxReadBytes = 16 << 20;

    /// <summary>The estimated memory of one key of a running batch, apart from its value.</summary>
    private const int BytesPerKey = 640;

    /// <summary>The memory that a batch get reserves for each value before the lengths are known.</summary>
    private const int ExpectedValueBytes = 4 << 10;

    /// <summary>The memory for one page of a scan, including the objects of its response.</summary>
    private const int PageBytes = 2 << 20;

    private readonly MemoryBudget _budget = new(maxBytes, time, parent);

    /// <summary>The maximum number of keys in one request.</summary>
    public int MaxKeys { get; } = (int)Math.Min(maxBytes / BytesPerKey, MaxKeysLimit);

    /// <summary>Waits until there is memory for a request with up to <paramref name="keys"/> keys.</summary>
    /// <exception cref="BadHttpRequestException">The wait timed out.</exception>
    public ValueTask<BatchReservation> ReserveAsync(int keys, CancellationToken cancellationToken) =>
        ReserveAsync(keys, extraBytes: 0, cancellationToken);

    /// <summary>Waits until there is memory for the keys of a request, and for its decoded contents.</summary>
    /// <exception cref="BadHttpRequestException">The wait timed out.</exception>
    public async ValueTask<BatchReservation> ReserveAsync(
        int keys, long extraBytes, CancellationToken cancellationToken) =>
        new(_budget, await WaitAsync(keys, extraBytes, cancellationToken));

    /// <summary>Reserves memory for one value without waiting. Returns null if the memory is in use.</summary>
    public BatchReservation? TryReserve(long bytes) =>
        _budget.ReserveNow(bytes) is { } reservation ? new BatchReservation(_budget, reservation) : null;

    /// <summary>Waits until there is memory for one page of a scan.</summary>
    /// <exception cref="BadHttpRequestException">The wait timed out.</exception>
    public ValueTask<BatchReservation> ReservePageAsync(CancellationToken cancellationToken) =>
        ReserveAsync(keys: 0, PageBytes, cancellationToken);

    /// <summary>Waits until there is memory for the typical values and the decoded request of a batch get.</summary>
    /// <exception cref="BadHttpRequestException">The wait timed out.</exception>
    public async ValueTask<BatchReservation> ReserveReadAsync(
        int keys, long extraBytes, CancellationToken cancellationToken)
    {
        // Leave room for the keys, so that a request that is alone can always extend its reservation.
        long valueBytes = Math.Min((long)keys * ExpectedValueBytes, maxBytes / 4);
        return new BatchReservation(_budget, await WaitAsync(keys, valueBytes + extraBytes, cancellationToken))
        {
            ValueBytes = valueBytes,
            MaxExtraBytes = Math.Min(MaxReadBytes - valueBytes, maxBytes / 3),
        };
    }

    private async ValueTask<BudgetReservation> WaitAsync(int keys, long extraBytes, CancellationToken cancellationToken)
    {
        long bytes = ((long)Math.Min(keys, MaxKeys) * BytesPerKey) + extraBytes;
        return await _budget.ReserveAsync(bytes, RequestBodyReader.WaitTimeout, cancellationToken)
            ?? throw RequestBodyReader.Busy();
    }
}
