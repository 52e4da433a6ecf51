using Pinyon.Entries;

namespace Pinyon.Loading;

/// <summary>
/// Tracks a group's loads in progress (flights), at most one per key, so that concurrent callers share one load.
/// </summary>
/// <remarks>
/// Three operations run under the key's lock, and are therefore atomic with respect to each other: rechecking the store
/// and then joining or starting a load; applying a write and detaching the load; and storing a load's result and
/// removing the load.
/// </remarks>
/// <param name="keyLocks">The locks under which the group's keys are written.</param>
internal sealed class FlightTable(KeyLockTable keyLocks)
{
    private readonly Dictionary<CacheKey, Flight>?[] _stripes =
        new Dictionary<CacheKey, Flight>?[KeyLockTable.StripeCount];

    public OrderedLock GetLock(in CacheKey key) => keyLocks.GetLock(key.Hash);

    public Flight? FindLocked(in CacheKey key) => GetStripe(key.Hash).GetValueOrDefault(key);

    /// <summary>Adds a load, which later callers can then join.</summary>
    public void AddLocked(Flight flight) => GetStripe(flight.Key.Hash)[flight.Key] = flight;

    /// <summary>Removes a load, unless a newer load of the same key has replaced it.</summary>
    public void RemoveLocked(Flight flight)
    {
        if (FindLocked(flight.Key) == flight) GetStripe(flight.Key.Hash).Remove(flight.Key);
    }

    /// <summary>Detaches a key's load, so that later callers start a new one and its result is not stored.</summary>
    public void DetachLocked(in KeySpan key)
    {
        if (GetStripe(key.Hash) is not { Count: > 0 } flights) return;
        if (flights.GetAlternateLookup<KeySpan>().Remove(key, out _, out Flight? flight)) flight.IsDetached = true;
    }

    /// <summary>Detaches the loads in progress for the matching keys, so that their results are not stored.</summary>
    /// <param name="predicate">
    /// Selects the keys. It runs under a stripe lock, so it must be fast and must not call into this table.
    /// </param>
    public void DetachWhere(Predicate<CacheKey> predicate)
    {
        for (ulong stripe = 0; stripe < KeyLockTable.StripeCount; stripe++)
        {
            using Lock.Scope scope = keyLocks.GetLock(stripe).Enter();
            foreach (CacheKey key in GetStripe(stripe).Keys.Where(key => predicate(key))) DetachLocked(key);
        }
    }

    private Dictionary<CacheKey, Flight> GetStripe(ulong keyHash) =>
        _stripes[keyHash % KeyLockTable.StripeCount] ??= new(KeySpanComparer.Instance);
}
