namespace Pinyon.Loading;

/// <summary>
/// Tracks a group's loads in progress (flights), at most one per key, so that concurrent callers share one load.
/// </summary>
/// <remarks>
/// Keys are divided by hash into stripes, each with its own lock. Three operations run under that lock, and are
/// therefore atomic with respect to each other: rechecking the store and then joining or starting a load; applying a
/// write and detaching the load; and storing a load's result and removing the load.
/// </remarks>
/// <param name="keyLocks">The locks under which the group's keys are written. Their number is a power of two.</param>
internal sealed class FlightTable(IReadOnlyList<Lock> keyLocks)
{
    private readonly FlightStripe[] _stripes = [.. keyLocks.Select(static keyLock => new FlightStripe(keyLock))];

    public FlightStripe this[in CacheKey key] => _stripes[(int)key.Hash & (_stripes.Length - 1)];

    /// <summary>
    /// Detaches all loads in progress after a clear, so that their results are not stored.
    /// </summary>
    public void DetachAll() => DetachWhere(static _ => true);

    /// <summary>Detaches the loads in progress for the matching keys, so that their results are not stored.</summary>
    /// <param name="predicate">
    /// Selects the keys. It runs under a stripe lock, so it must be fast and must not call into this table.
    /// </param>
    public void DetachWhere(Predicate<CacheKey> predicate)
    {
        foreach (FlightStripe stripe in _stripes)
        {
            lock (stripe.Lock) stripe.DetachLocked(predicate);
        }
    }
}
