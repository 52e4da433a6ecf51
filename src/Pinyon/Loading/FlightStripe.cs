namespace Pinyon.Loading;

/// <summary>
/// One stripe of a <see cref="FlightTable"/>: a lock, and the loads in progress for the keys that hash to it.
/// </summary>
internal sealed class FlightStripe(Lock keyLock)
{
    private readonly Dictionary<CacheKey, Flight> _flights = [];

    public Lock Lock { get; } = keyLock;

    public Flight? FindLocked(in CacheKey key) => _flights.GetValueOrDefault(key);

    /// <summary>Adds a load, which later callers can then join.</summary>
    public void AddLocked(Flight flight) => _flights[flight.Key] = flight;

    /// <summary>
    /// Detaches the key's load in progress, if any, so that later callers start a new load and the old result is not
    /// stored. The caller must hold the stripe's lock.
    /// </summary>
    public void DetachLocked(in CacheKey key)
    {
        if (_flights.Remove(key, out Flight? flight))
        {
            flight.IsDetached = true;
        }
    }

    /// <inheritdoc cref="FlightTable.DetachWhere"/>
    public void DetachLocked(Predicate<CacheKey> predicate)
    {
        foreach ((CacheKey key, Flight flight) in _flights)
        {
            if (predicate(key))
            {
                flight.IsDetached = true;
                _flights.Remove(key);
            }
        }
    }

    /// <summary>
    /// Removes the load <paramref name="flight"/> from the loads in progress, unless a newer load of the same key has
    /// replaced it. The caller must hold <see cref="Lock"/>.
    /// </summary>
    public void RemoveLocked(Flight flight)
    {
        if (_flights.TryGetValue(flight.Key, out Flight? current) && current == flight)
        {
            _flights.Remove(flight.Key);
        }
    }
}
