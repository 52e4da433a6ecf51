namespace Pinyon.Store.Budget;

/// <summary>
/// A thread-safe limit on the bytes that all shards of a store may use together for one purpose, such as pinned values.
/// A single request may exceed the limit if no other bytes are in use. Without that exception, a small store could
/// never pin or incrementally write its largest values.
/// </summary>
/// <param name="maxBytes">The maximum number of bytes that concurrent requests may hold in total.</param>
internal sealed class ByteQuota(long maxBytes)
{
    private long _acquiredBytes;

    /// <summary>Returns whether half of the quota would stay free after a request.</summary>
    public bool HasSpare(long bytes) => Volatile.Read(ref _acquiredBytes) + bytes <= maxBytes / 2;

    public bool TryAcquire(long bytes)
    {
        long acquired = Interlocked.Add(ref _acquiredBytes, bytes);
        if (acquired <= maxBytes || acquired == bytes) return true;
        Release(bytes);
        return false;
    }

    /// <summary>Acquires bytes even beyond the limit.</summary>
    public void Acquire(long bytes) => Interlocked.Add(ref _acquiredBytes, bytes);

    public void Release(long bytes)
    {
        long acquired = Interlocked.Add(ref _acquiredBytes, -bytes);
        Invariant.Assert(acquired >= 0, "Only acquired bytes are released.");
    }
}
