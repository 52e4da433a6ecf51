using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Levels;
using Pinyon.Versions;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>Handles a read that missed the first level.</summary>
internal sealed class HybridReads(HybridParts parts)
{
    private readonly BothLevels _levels = parts.Levels;
    private readonly LocalFlights _flights = parts.Flights;

    /// <summary>Reads a key, and loads nothing.</summary>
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

        (long arrival, long began) = (_flights.Arrive(), _levels.Now);
        for (LocalFlight? flight = null; ;)
        {
            // 1. Each caller looks for itself, so it sees every write that ended before it came.
            Lookup<T> found = await _levels.FindAsync<T>(call, cancellationToken);
            if (flight is null) Note(found.IsHit ? found.Kind : HybridEventKind.Miss, call);
            if (found.IsHit)
            {
                if (found.Entry!.TakeRefresh(began)) Refresh(call, factory, found);
                return found.Value;
            }

            // 2. Join the key's flight or start it. Its own factory does neither, and is answered without the cache.
            if (RunningFactory.Depth(parts, call.Text) > 0)
            {
                using var nested = RunningFactory.Enter(parts, call.Text);
                return await factory(new PinyonEntryContext(call.Options), cancellationToken);
            }

            // A flight that a write has detached still serves the callers that came before it began.
            bool isNew = false;
            bool stays = flight is { Due.Task.IsCompleted: false } or { Landed.Task.IsCompleted: true }
                && arrival <= flight.CurrentFor;
            flight = stays ? _flights.Rejoin(flight!) : Join(call, factory, found, out isNew);

            // 3. Wait. What the flight brings may be older than this caller (LocalFlights).
            Task end = isNew ? flight.Landed.Task : stays ? flight.Due.Task : flight.Detached.Task;
            if (!await EndsInTimeAsync(call, flight, end, PatienceOf(call, found, began), cancellationToken))
            {
                Note(HybridEventKind.FactoryTimedOut, call);
                return HasFailSafe(call, found)
                    ? FailSafe(call, found)
                    : throw new TimeoutException($"'{call.Text}' was not loaded within the time that the call allows.");
            }

            if (!flight.Landed.Task.IsCompleted || arrival > flight.CurrentFor) continue;
            var outcome = (FlightOutcome<T>)await flight.Landed.Task;
            return outcome.Fault is not null && HasFailSafe(call, found) ? FailSafe(call, found) : outcome.Read(isNew);
        }
    }

    private LocalFlight Join<T>(
        HybridCall call,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        in Lookup<T> found,
        out bool isNew)
    {
        LocalFlight flight = _flights.Join(call, typeof(T), out isNew);
        if (isNew) _ = new HybridLoad<T>(flight, factory, found, parts).StartAsync();
        return flight;
    }

    private void Refresh<T>(
        HybridCall call, Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory, in Lookup<T> found)
    {
        _flights.Leave(Join(call, factory, found, out bool isNew), goesOn: true);
        if (isNew) Note(HybridEventKind.EagerRefresh, call);
    }

    private async ValueTask<bool> EndsInTimeAsync(
        HybridCall call, LocalFlight flight, Task end, TimeSpan patience, CancellationToken cancellationToken)
    {
        bool goesOn = false;
        try
        {
            bool hasEnded = await end.EndsWithinAsync(patience, parts.Time, cancellationToken);
            goesOn = hasEnded || call.Options.AllowTimedOutFactoryBackgroundCompletion is not false;
            await Task.Yield();   // a caller that blocks does not delay the others
            return hasEnded;
        }
        finally
        {
            _flights.Leave(flight, goesOn);
        }
    }

    // A caller waits for two flights at most, unless others keep overtaking them.
    private TimeSpan PatienceOf<T>(HybridCall call, in Lookup<T> found, long began)
    {
        long longest = 2 * EntryLife.Milliseconds(parts.LongestLoad, 0);
        long hard = Math.Min(longest, EntryLife.Milliseconds(call.Options.FactoryHardTimeout, longest));
        long soft = HasFailSafe(call, found) ? EntryLife.Milliseconds(call.Options.FactorySoftTimeout, hard) : hard;
        return TimeSpan.FromMilliseconds(Math.Max(0, began + Math.Min(soft, hard) - _levels.Now));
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
