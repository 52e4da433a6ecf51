namespace Pinyon.Store.Budget;

/// <summary>
/// A thread-safe byte quota that all shards of a store share for one purpose, such as pinned values. A request may
/// exceed the quota when nothing else is acquired; otherwise a small store could never grant its largest values.
/// </summary>
/// <param name="limit">The maximum number of bytes that concurrent requests may hold in total.</param>
internal sealed class Allowance(long limit)
{
    private long _taken;

    public bool TryTake(long bytes)
    {
        long taken = Interlocked.Add(ref _taken, bytes);
        if (taken <= limit || taken == bytes) return true;
        GiveBack(bytes);
        return false;
    }

    public void GiveBack(long bytes) => Interlocked.Add(ref _taken, -bytes);
}
