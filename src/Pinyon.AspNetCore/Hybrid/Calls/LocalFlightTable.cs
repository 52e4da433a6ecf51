using Pinyon.AspNetCore.Hybrid.Tiers;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Tracks the in-progress loads of this application instance by key, so that concurrent callers share one load (single
/// flight).
/// </summary>
internal sealed class LocalFlightTable
{
    // A caller can join a load whose result is already stale because another instance has removed the key:
    //
    //   load       gets lease ── reads the origin ─────────────────────── stores: rejected
    //   elsewhere                      changes the origin, removes the key
    //   caller                                                     joins   must not get this value
    //
    // To detect this, each caller takes a sequence number when it arrives. Before each request to the key's owner, the
    // load records the latest sequence number. If the owner confirms that the load is still valid, the result is up to
    // date for all callers up to that number. A caller with a higher number looks up the key again. Any new load starts
    // after that caller arrived, so a caller waits for at most two loads.

    private const int MaxForegroundKeys = 10_000;

    private readonly HashSet<string> _foregroundKeys = new(StringComparer.Ordinal);
    private readonly Dictionary<string, List<LocalFlight>> _flights = new(StringComparer.Ordinal);
    private readonly OrderedLock _lock = new(LockRank.Service);
    private long _lastSequence;

    /// <summary>
    /// The sequence number of the most recent caller. Cache reads that miss the L1 cache are numbered in order of
    /// arrival.
    /// </summary>
    public long LastSequence => Volatile.Read(ref _lastSequence);

    public long NextSequence() => Interlocked.Increment(ref _lastSequence);

    /// <summary>
    /// Adds the caller as a waiter to a compatible in-progress load of the key. If there is none, creates a load and
    /// sets <paramref name="isNew"/>; the caller must then start that load.
    /// </summary>
    public LocalFlight Join(HybridCall call, Type type, long now, out bool isNew)
    {
        using (_lock.Enter())
        {
            if (!_flights.TryGetValue(call.KeyText, out List<LocalFlight>? keyFlights))
            {
                _flights[call.KeyText] = keyFlights = [];
            }

            LocalFlight? flight =
                call.StartsOwnLoad ? null : keyFlights.Find(each => each.IsCompatibleWith(call, type));
            isNew = flight is null;
            if (flight is null)
            {
                keyFlights.Add(
                    flight = new LocalFlight(call, type) { ValidThroughSequence = LastSequence, StartTime = now });
            }

            flight.WaiterCount++;
            return flight;
        }
    }

    /// <summary>
    /// Removes one waiter from a load. When the last waiter leaves, cancels the factory, unless a waiter has asked for
    /// the load to continue in the background.
    /// </summary>
    public void Leave(LocalFlight? flight, bool isInitiator, bool continueInBackground)
    {
        if (flight is null or { State: LocalFlightState.Completed }) return;
        using (_lock.Enter())
        {
            flight.HasInitiatorLeft |= isInitiator;
            flight.ContinuesInBackground |= continueInBackground;
            if (--flight.WaiterCount > 0 || flight.ContinuesInBackground) return;
            RemoveLocked(flight);
        }

        flight.Cancel();
    }

    /// <summary>
    /// Returns whether the key's latest load was revoked because it needed its initiator in the background. The next
    /// initiator must then wait for its load, or the entry might never be renewed.
    /// </summary>
    public bool NeedsForegroundLoad(string key)
    {
        using (_lock.Enter()) return _foregroundKeys.Contains(key);
    }

    /// <summary>Removes a finished load from the table, and wakes its waiters with the result.</summary>
    /// <param name="flight">The load.</param>
    /// <param name="result">The result.</param>
    /// <param name="needsForegroundLoad">The key's new result of <see cref="NeedsForegroundLoad"/>.</param>
    public void Complete(LocalFlight flight, object result, bool needsForegroundLoad)
    {
        using (_lock.Enter())
        {
            RemoveLocked(flight);
            if (_foregroundKeys.Count >= MaxForegroundKeys) _foregroundKeys.Clear();
            if (needsForegroundLoad) _foregroundKeys.Add(flight.Call.KeyText);
            else _foregroundKeys.Remove(flight.Call.KeyText);
        }

        flight.Complete(result);
    }

    /// <summary>
    /// Removes a load from the table so that no more callers can join it, and wakes the callers that have joined so
    /// that they look up the key again.
    /// </summary>
    public void Detach(LocalFlight flight)
    {
        using (_lock.Enter()) RemoveLocked(flight);
        flight.Advance(LocalFlightState.Detached);
    }

    /// <summary>
    /// Runs <paramref name="write"/>, which changes the key in the L1 cache, and atomically removes the key's
    /// in-progress loads from this table. A removed load can no longer store its result in the L1 cache, so it cannot
    /// overwrite the change with an older value.
    /// </summary>
    public void DetachAndWrite(string key, Action write)
    {
        List<LocalFlight>? detached;
        using (_lock.Enter())
        {
            _flights.Remove(key, out detached);
            write();
        }

        detached?.ForEach(static flight => flight.Advance(LocalFlightState.Detached));
    }

    /// <summary>
    /// Runs <paramref name="store"/>, which stores a load's result in the L1 cache, only if the load is still in this
    /// table. A write to the key removes the load from the table, because its result is then stale.
    /// </summary>
    /// <returns>True if the result was stored.</returns>
    public bool TryStore(LocalFlight flight, Action store)
    {
        using (_lock.Enter())
        {
            bool isAttached = _flights.GetValueOrDefault(flight.Call.KeyText)?.Contains(flight) == true;
            if (isAttached) store();
            return isAttached;
        }
    }

    private void RemoveLocked(LocalFlight flight)
    {
        List<LocalFlight>? keyFlights = _flights.GetValueOrDefault(flight.Call.KeyText);
        if (keyFlights?.Remove(flight) == true && keyFlights.Count == 0) _flights.Remove(flight.Call.KeyText);
    }
}
