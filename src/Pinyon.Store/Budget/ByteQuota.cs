namespace Pinyon.Store.Budget;

/// <summary>
/// A thread-safe byte quota that all shards of a store share for one purpose, such as pinned values. A request may
/// exceed the quota when nothing else is acquired; otherwise a small store could never grant its largest values.
/// </summary>
/// <param name="maxBytes">The maximum number of bytes that concurrent requests may hold in total.</param>
internal sealed class ByteQuota(long maxBytes)
{
    private long _acquiredBytes;

    public bool TryAcquire(long bytes)
    {
        long acquired = Interlocked.Add(ref _acquiredBytes, bytes);
        if (acquired <= maxBytes || acquired == bytes) return true;
        Release(bytes);
        return false;
    }

    public void Release(long bytes) => Interlocked.Add(ref _acquiredBytes, -bytes);
}
