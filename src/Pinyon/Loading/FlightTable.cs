namespace Pinyon.Loading;

/// <summary>
/// Tracks a group's loads in progress (flights), at most one per key, so that concurrent callers share one load.
/// </summary>
/// <remarks>
/// Keys are divided by hash into stripes, each with its own lock. Three operations run under that lock, and are
/// therefore atomic with respect to each other: rechecking the store and then joining or starting a load; applying a
/// write and detaching the load; and storing a load's result and removing the load.
/// </remarks>
internal sealed class FlightTable
{
    private const int StripeCount = 64;

    private readonly FlightStripe[] _stripes = [.. Enumerable.Range(0, StripeCount).Select(_ => new FlightStripe())];

    public FlightStripe this[in CacheKey key] => _stripes[(int)key.Hash & (StripeCount - 1)];

    /// <summary>
    /// Detaches all loads in progress after a clear or a tag removal, so that their results are not stored.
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
