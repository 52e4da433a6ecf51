using Pinyon.AspNetCore.Hybrid.Levels;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>The loads that callers of this instance can join.</summary>
internal sealed class LocalFlights
{
    // A caller may join a flight that a removal on another instance has overtaken:
    //
    //   flight     granted ── reads the origin ─────────────────────── delivers: refused
    //   elsewhere                    changes the origin, removes
    //   C                                                    joins     must not get this value
    //
    // So callers are numbered as they arrive, and a flight notes the last number before each question that the owner
    // answers with "still current". A caller with a higher number looks again. The next flight begins after its
    // arrival, so it waits for two at most.

    private readonly Dictionary<string, List<LocalFlight>> _flights = new(StringComparer.Ordinal);
    private readonly Lock _lock = new();
    private long _arrivals;

    /// <summary>The number of the last caller.</summary>
    public long Arrivals => Volatile.Read(ref _arrivals);

    public long Arrive() => Interlocked.Increment(ref _arrivals);

    /// <summary>Joins the flight of a call, or makes one, which the caller has to run.</summary>
    public LocalFlight Join(HybridCall call, Type type, long now, out bool isNew)
    {
        lock (_lock)
        {
            if (!_flights.TryGetValue(call.Text, out List<LocalFlight>? ofKey)) _flights[call.Text] = ofKey = [];
            LocalFlight? flight = ofKey.Find(each => each.Serves(call, type));
            isNew = flight is null;
            if (flight is null) ofKey.Add(flight = new LocalFlight(call, type) { CurrentFor = Arrivals, Began = now });
            flight.Waiters++;
            return flight;
        }
    }

    /// <summary>A caller waits no longer. The last one cancels the factory, unless one wants it to go on.</summary>
    public void Leave(LocalFlight? flight, bool goesOn)
    {
        if (flight is null || flight.Landed.Task.IsCompleted) return;
        lock (_lock)
        {
            flight.GoesOn |= goesOn;
            if (--flight.Waiters > 0 || flight.GoesOn) return;
            RemoveLocked(flight);
        }

        flight.Cancel();
    }

    public void Land(LocalFlight flight, object outcome)
    {
        lock (_lock) RemoveLocked(flight);
        flight.Landed.SetResult(outcome);
        flight.Due.TrySetResult();
        flight.Detached.TrySetResult();
    }

    /// <summary>No caller joins the flight any more, and those that have joined look again.</summary>
    public void Detach(LocalFlight flight)
    {
        lock (_lock) RemoveLocked(flight);
        flight.Detached.TrySetResult();
    }

    /// <summary>Changes a key in the first level, in one step with detaching its flights (R3).</summary>
    public void Write(string key, Action write)
    {
        List<LocalFlight>? detached;
        lock (_lock)
        {
            _flights.Remove(key, out detached);
            write();
        }

        detached?.ForEach(static flight => flight.Detached.TrySetResult());
    }

    /// <summary>Keeps what a flight has brought, unless it is detached.</summary>
    public bool TryKeep(LocalFlight flight, Action keep)
    {
        lock (_lock)
        {
            bool isAttached = _flights.GetValueOrDefault(flight.Call.Text)?.Contains(flight) == true;
            if (isAttached) keep();
            return isAttached;
        }
    }

    private void RemoveLocked(LocalFlight flight)
    {
        List<LocalFlight>? ofKey = _flights.GetValueOrDefault(flight.Call.Text);
        if (ofKey?.Remove(flight) == true && ofKey.Count == 0) _flights.Remove(flight.Call.Text);
    }
}
