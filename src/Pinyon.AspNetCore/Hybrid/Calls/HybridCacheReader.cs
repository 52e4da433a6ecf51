using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// The slow path of <c>HybridCache</c> reads, used when the in-process (L1) cache has no valid entry. Looks the key up
/// in the cluster and, on a miss, joins or starts a single-flight load.
/// </summary>
internal sealed class HybridCacheReader(HybridCacheComponents components, FactoryAuditor? auditor)
{
    private readonly TieredReader _tiers = components.Tiers;
    private readonly LocalFlightTable _flights = components.Flights;

    /// <summary>Looks up a key in the L1 cache and the cluster, without loading it on a miss.</summary>
    public async ValueTask<(bool Found, T? Value)> TryGetAsync<T>(HybridCall call, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        TieredLookupResult<T> lookup =
            await _tiers.LookupAsync<T>(call, isRepeated: false, wantsLoadLease: false, cancellationToken);
        ReportLookup(call, lookup);
        bool canReturnValue =
            lookup.IsHit || (call.Options.AllowStaleOnReadOnly is true && lookup.HasFailSafeValue(_tiers.Now));
        if (canReturnValue) components.BeginNestedRead()?.Add(_tiers.GetDependency(call, lookup.Entry!));
        return (canReturnValue, canReturnValue ? lookup.Value : default);
    }

    public async ValueTask<T> GetOrCreateAsync<T>(
        HybridCall call,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        bool audits,
        CancellationToken cancellationToken)
    {
        if (call.Options.HasFlag(HybridCacheEntryFlags.DisableUnderlyingData))
        {
            return (await TryGetAsync<T>(call, cancellationToken)).Value!;
        }

        long callerSequence = _flights.NextSequence();
        long startTime = _tiers.NodeTime;
        LocalFlight? flight = null;
        bool continueInBackground = false;
        bool isNested = FactoryScope.GetDepth(components, call.KeyText) > 0;
        EntryDependencies? outer = components.BeginNestedRead();

        // Whether this call has just started a load. In a batch, that load then pauses the key.
        bool isNew = false;
        try
        {
            while (true)
            {
                isNew = false;

                // 1. Look up the key. Every caller does its own lookup, so that it sees all writes that completed
                //    before its call began. A miss also takes the load lease, which saves a round trip.
                long lookupSequence = _flights.LastSequence;
                bool wantsLoadLease = flight is null && !isNested && call.WritesCluster;
                TieredLookupResult<T> lookup = await _tiers.LookupAsync<T>(
                    call, isRepeated: flight is not null, wantsLoadLease, cancellationToken);
                if (flight is null) ReportLookup(call, lookup);
                if (lookup.IsHit)
                {
                    outer?.Add(_tiers.GetDependency(call, lookup.Entry!));
                    if (lookup.Entry!.TryBeginRefresh(_tiers.Now)) isNew = TryStartEagerRefresh(call, factory, lookup);
                    bool isFactoryIdle = flight is null && !isNew;
                    if (audits && isFactoryIdle)
                    {
                        await auditor!.AuditAsync(call, lookup.Entry, factory, cancellationToken);
                    }

                    return lookup.Value;
                }

                // 2. Join the key's in-progress load, or start one. If this call comes from inside the factory for the
                //    same key, joining would deadlock, so run the nested factory directly, without caching.
                if (isNested) return await RunWithinOwnFactoryAsync(call, factory, outer, cancellationToken);

                bool keepsFlight = !call.StartsOwnLoad && flight?.IsStillValidFor(callerSequence) == true;
                if (!keepsFlight)
                {
                    _flights.Leave(flight, continueInBackground: false);
                    flight = JoinOrStartFlight(call, factory, lookup, lookupSequence, out isNew);
                }

                // 3. Wait for the load. If the load may have read its value before a write that this caller must see,
                //    discard the result and repeat the loop. LocalFlightTable explains how this is detected.
                if (!isNew) call.Batch?.Pause();
                Task signal = (isNew, keepsFlight) switch
                {
                    (true, _) => flight!.Completed.Task,
                    (_, true) => flight!.CompletedOrOverdue.Task,
                    _ => flight!.Detached.Task,
                };
                TimeSpan timeout = GetRemainingTimeout(call, lookup, flight, startTime);
                bool isSignaled = await signal.CompletesWithinAsync(timeout, components.Time, cancellationToken);
                // Yield the thread that completed the load, because it resumes all waiting callers one after another.
                // Otherwise a caller that blocks would delay the other callers.
                await Task.Yield();
                if (!isSignaled)
                {
                    continueInBackground = call.Options.AllowTimedOutFactoryBackgroundCompletion is not false;
                    outer?.Add(Dependency.Uncacheable);
                    return HandleTimeout(call, lookup);
                }

                if (!flight.Completed.Task.IsCompleted || callerSequence > flight.ValidThroughSequence) continue;
                var outcome = (LocalFlightResult<T>)await flight.Completed.Task;
                if (outcome.Dependency.IsUnshareable && !isNew)
                {
                    call = call with { StartsOwnLoad = true };
                    continue;
                }

                if (outcome.IsOmitted && call.Batch is null)
                {
                    flight = null; // A batch factory had no value for the key, so run this caller's own factory.
                    continue;
                }

                outer?.Add(outcome.Dependency);
                call.Batch?.IsOmitted = outcome.IsOmitted;
                bool usesFailSafe = outcome.Error is not null && HasFailSafeValue(call, lookup);
                return usesFailSafe ? UseFailSafeValue(call, lookup) : outcome.GetValue(isNew);
            }
        }
        catch (Exception) when (outer is not null)
        {
            // The outer factory may handle the exception, and return an incomplete result.
            outer.Add(Dependency.Uncacheable);
            throw;
        }
        finally
        {
            if (!isNew) call.Batch?.Pause();
            _flights.Leave(flight, continueInBackground);
        }
    }

    // Runs a factory as a part of the running factory for the same key, whose entry receives its dependencies.
    private async ValueTask<T> RunWithinOwnFactoryAsync<T>(
        HybridCall call,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        EntryDependencies? outer,
        CancellationToken cancellationToken)
    {
        using var nested = FactoryScope.Enter(components, call.KeyText, outer);
        var context = new PinyonEntryContext(call.Options) { Dependencies = outer };
        T value = await factory(context, cancellationToken);
        outer?.Add(new Dependency(KeyNormalizer.ToTags([.. call.Tags ?? [], .. context.Tags])));
        call.Batch?.IsOmitted = context.IsOmitted;
        return value;
    }

    private LocalFlight JoinOrStartFlight<T>(
        HybridCall call,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        in TieredLookupResult<T> lookup,
        long lookupSequence,
        out bool isNew)
    {
        LocalFlight flight = _flights.Join(call, typeof(T), _tiers.NodeTime, out isNew);
        if (!isNew)
        {
            _tiers.L2.ReleaseLoadLease(call.Key, lookup.LoadLease);
            return flight;
        }

        if (lookup.LoadLease != 0) flight.ValidThroughSequence = lookupSequence;
        _ = new HybridLoadOperation<T>(flight, factory, lookup, components).StartAsync();
        return flight;
    }

    private bool TryStartEagerRefresh<T>(
        HybridCall call,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        in TieredLookupResult<T> lookup)
    {
        LocalFlight flight = JoinOrStartFlight(call, factory, lookup, _flights.LastSequence, out bool isNew);
        _flights.Leave(flight, continueInBackground: true);
        if (isNew) Report(HybridCacheEventKind.EagerRefresh, call);
        return isNew;
    }

    // Returns how much longer the caller may wait for a load, given the call's soft and hard factory timeouts. The
    // total wait is capped at twice the maximum factory time, because a caller normally waits for at most two loads:
    // one that was already running and turns out to be stale, and a new one.
    private TimeSpan GetRemainingTimeout<T>(
        HybridCall call, in TieredLookupResult<T> lookup, LocalFlight flight, long startTime)
    {
        long maxWait = 2 * EntryLifetime.ToMilliseconds(components.MaxFactoryTime, 0);
        long hardTimeout = Math.Min(maxWait, EntryLifetime.ToMilliseconds(call.Options.FactoryHardTimeout, maxWait));
        long deadline = startTime + hardTimeout;
        if (HasFailSafeValue(call, lookup) && call.Options.FactorySoftTimeout is { } softTimeout)
        {
            deadline = Math.Min(
                deadline,
                Math.Min(startTime, flight.StartTime) + EntryLifetime.ToMilliseconds(softTimeout, hardTimeout));
        }

        return TimeSpan.FromMilliseconds(Math.Max(0, deadline - _tiers.NodeTime));
    }

    private T HandleTimeout<T>(HybridCall call, in TieredLookupResult<T> lookup)
    {
        Report(HybridCacheEventKind.FactoryTimedOut, call);
        return HasFailSafeValue(call, lookup)
            ? UseFailSafeValue(call, lookup)
            : throw new TimeoutException($"'{call.KeyText}' was not loaded within the call's factory timeout.");
    }

    private bool HasFailSafeValue<T>(HybridCall call, in TieredLookupResult<T> lookup) =>
        call.Options.IsFailSafeEnabled is true && lookup.HasFailSafeValue(_tiers.Now);

    private T UseFailSafeValue<T>(HybridCall call, in TieredLookupResult<T> lookup)
    {
        Report(HybridCacheEventKind.FailSafe, call);
        return lookup.Value;
    }

    private void ReportLookup<T>(HybridCall call, in TieredLookupResult<T> lookup)
    {
        Report(lookup.IsHit ? lookup.Kind : HybridCacheEventKind.Miss, call);
        if (lookup.IsHit || lookup.IsHitAtOwner is false) return;

        MissCause cause = lookup.Entry is null ? MissCause.NoRecord : MissCause.Expired;
        _tiers.L2.Analyzer.RecordMiss(call.Key.StoreKey, cause, wasCountedAsHit: lookup.IsHitAtOwner is true);
    }

    private void Report(HybridCacheEventKind kind, HybridCall call) =>
        components.Events.Report(kind, call.KeyText, call.Tags);
}
