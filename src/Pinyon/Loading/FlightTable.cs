namespace Pinyon.Loading;

/// <summary>The single-flight table of a group: at most one load in progress per key, with striped locks.</summary>
/// <remarks>
/// Three operations run under a key's stripe lock, and are therefore atomic with respect to each other: rechecking the
/// store and then joining or starting a load; applying a write and detaching the load; and storing a load's result and
/// removing the load.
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
