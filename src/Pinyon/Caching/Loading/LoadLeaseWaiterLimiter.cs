namespace Pinyon.Loading;

/// <summary>
/// Limits the number of callers on this node that wait for another caller's load lease. Each of them occupies a request
/// on a peer connection, and possibly a client connection, so the limit leaves capacity for other requests.
/// </summary>
/// <param name="maxPermits">The number of callers with short keys that may wait at once.</param>
internal sealed class LoadLeaseWaiterLimiter(int maxPermits)
{
    /// <summary>The number of key bytes for which a caller needs one more permit.</summary>
    private const int KeyBytesPerPermit = 4096;

    private readonly MemoryBudget _permits = new(maxPermits);

    /// <summary>Counts a caller as waiting until <see cref="Release"/> is called.</summary>
    /// <exception cref="CacheException">Too many callers are waiting.</exception>
    public void Acquire(in CacheKey key)
    {
        if (_permits.TryReserve(GetPermits(key))) return;
        throw new CacheException(
            CacheFailure.Busy,
            "Another caller holds the key's lease, and too many callers on this node are already waiting for leases. "
                + "Try again later.");
    }

    public void Release(in CacheKey key) => _permits.Release(GetPermits(key));

    private static int GetPermits(in CacheKey key) => 1 + (key.Bytes.Length / KeyBytesPerPermit);
}
