namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Limits the memory that batch requests use in addition to their bodies. A key of a few bytes in a body needs
/// hundreds of bytes while it is parsed, routed and stored.
/// </summary>
/// <param name="maxBytes">The memory for the keys of all batch requests in flight.</param>
/// <param name="time">The clock for the wait timeout.</param>
internal sealed class BatchLimiter(long maxBytes, TimeProvider time)
{
    /// <summary>The maximum number of keys in one request, however much memory is free.</summary>
    public const int MaxKeysLimit = 100_000;

    private const int BytesPerKey = 640;

    private readonly RequestMemoryBudget _budget = new(maxBytes, time);

    /// <summary>The maximum number of keys in one request.</summary>
    public int MaxKeys { get; } = (int)Math.Min(maxBytes / BytesPerKey, MaxKeysLimit);

    /// <summary>Waits until there is memory for a request with up to <paramref name="keys"/> keys.</summary>
    /// <exception cref="BadHttpRequestException">The wait timed out.</exception>
    public async ValueTask<IDisposable> ReserveAsync(int keys, CancellationToken cancellationToken)
    {
        long bytes = (long)Math.Min(keys, MaxKeys) * BytesPerKey;
        return await _budget.ReserveAsync(bytes, RequestBodyReader.WaitTimeout, cancellationToken)
            ?? throw RequestBodyReader.Busy();
    }
}
