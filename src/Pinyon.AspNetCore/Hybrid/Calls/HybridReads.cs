using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Levels;
using Pinyon.Versions;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// The slow path of <c>HybridCache</c> reads, used when the in-process (L1) cache has no valid entry. Looks the key up
/// in the cluster and, on a miss, joins or starts a single-flight load.
/// </summary>
internal sealed class HybridReads(HybridParts parts)
{
    private readonly BothLevels _levels = parts.Levels;
    private readonly LocalFlights _flights = parts.Flights;

    /// <summary>Looks up a key in the L1 cache and the cluster, without loading it on a miss.</summary>
    public async ValueTask<(bool Found, T? Value)> TryGetAsync<T>(HybridCall call, CancellationToken cancellationToken)
    {
        Lookup<T> found = await _levels.FindAsync<T>(call, cancellationToken);
        Note(found.IsHit ? found.Kind : HybridEventKind.Miss, call);
        bool serves = found.IsHit || (call.Options.AllowStaleOnReadOnly is true && found.HasStale(_levels.Now));
        return (serves, serves ? found.Value : default);
    }

    public async ValueTask<T> GetOrCreateAsync<T>(
        HybridCall call,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        CancellationToken cancellationToken)
    {
        if (call.Options.Has(HybridCacheEntryFlags.DisableUnderlyingData))
        {
            return (await TryGetAsync<T>(call, cancellationToken)).Value!;
        }

        long arrival = _flights.Arrive();
        long began = _levels.Now;
        LocalFlight? flight = null;
        bool goesOn = false;
        try
        {
            while (true)
            {
                // 1. Look up the key. Every caller does its own lookup, so that it sees all writes that completed
                //    before its call began.
                Lookup<T> found = await _levels.FindAsync<T>(call, cancellationToken);
                if (flight is null) Note(found.IsHit ? found.Kind : HybridEventKind.Miss, call);
                if (found.IsHit)
                {
                    if (found.Entry!.TakeRefresh(began)) Refresh(call, factory, found);
                    return found.Value;
                }

                // 2. Join the key's in-progress load, or start one. If this call comes from inside the factory for the
                //    same key, joining would deadlock, so run the nested factory directly, without caching.
                if (RunningFactory.Depth(parts, call.Text) > 0)
                {
                    using var nested = RunningFactory.Enter(parts, call.Text);
                    return await factory(new PinyonEntryContext(call.Options), cancellationToken);
                }

                bool isNew = false;
                bool stays = flight?.StillServes(arrival) == true;
                if (!stays)
                {
                    _flights.Leave(flight, goesOn: false);
                    flight = Join(call, factory, found, out isNew);
                }

                // 3. Wait for the load. Its result may predate a write that this caller must see, in which case the
                //    loop repeats (see LocalFlights).
                Task end = (isNew, stays) switch
                {
                    (true, _) => flight!.Landed.Task,
                    (_, true) => flight!.Due.Task,
                    _ => flight!.Detached.Task,
                };
                TimeSpan patience = PatienceOf(call, found, flight, began);
                bool hasEnded = await end.EndsWithinAsync(patience, parts.Time, cancellationToken);
                // Continue on a separate thread, so that a caller that blocks does not delay the other waiting callers.
                await Task.Yield();
                if (!hasEnded)
                {
                    goesOn = call.Options.AllowTimedOutFactoryBackgroundCompletion is not false;
                    return TimeOut(call, found);
                }

                if (!flight.Landed.Task.IsCompleted || arrival > flight.CurrentFor) continue;
                var outcome = (FlightOutcome<T>)await flight.Landed.Task;
                bool isSaved = outcome.Fault is not null && HasFailSafe(call, found);
                return isSaved ? FailSafe(call, found) : outcome.Read(isNew);
            }
        }
        finally
        {
            _flights.Leave(flight, goesOn);
        }
    }

    private LocalFlight Join<T>(
        HybridCall call,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        in Lookup<T> found,
        out bool isNew)
    {
        LocalFlight flight = _flights.Join(call, typeof(T), _levels.Now, out isNew);
        if (isNew) _ = new HybridLoad<T>(flight, factory, found, parts).StartAsync();
        return flight;
    }

    private void Refresh<T>(
        HybridCall call, Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory, in Lookup<T> found)
    {
        _flights.Leave(Join(call, factory, found, out bool isNew), goesOn: true);
        if (isNew) Note(HybridEventKind.EagerRefresh, call);
    }

    // Returns how much longer the caller may wait for a load, given its soft and hard timeouts. The total is capped at
    // twice the maximum factory time, because a caller waits for at most two loads unless writes keep invalidating
    // them.
    private TimeSpan PatienceOf<T>(HybridCall call, in Lookup<T> found, LocalFlight flight, long began)
    {
        long longest = 2 * EntryLife.Milliseconds(parts.LongestLoad, 0);
        long hard = Math.Min(longest, EntryLife.Milliseconds(call.Options.FactoryHardTimeout, longest));
        long deadline = began + hard;
        if (HasFailSafe(call, found) && call.Options.FactorySoftTimeout is { } soft)
        {
            deadline = Math.Min(deadline, Math.Min(began, flight.Began) + EntryLife.Milliseconds(soft, hard));
        }

        return TimeSpan.FromMilliseconds(Math.Max(0, deadline - _levels.Now));
    }

    private T TimeOut<T>(HybridCall call, in Lookup<T> found)
    {
        Note(HybridEventKind.FactoryTimedOut, call);
        return HasFailSafe(call, found)
            ? FailSafe(call, found)
            : throw new TimeoutException($"'{call.Text}' was not loaded within the call's factory timeout.");
    }

    private bool HasFailSafe<T>(HybridCall call, in Lookup<T> found) =>
        call.Options.IsFailSafeEnabled is true && found.HasStale(_levels.Now);

    private T FailSafe<T>(HybridCall call, in Lookup<T> found)
    {
        Note(HybridEventKind.FailSafe, call);
        return found.Value;
    }

    private void Note(HybridEventKind kind, HybridCall call) => parts.Events.Note(kind, call.Text, call.Tags);
}
