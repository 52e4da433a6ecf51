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

    /// <summary>Looks up a key in the L1 cache and the cluster, without loading it on a miss.</summary>
    public async ValueTask<(bool Found, T? Value)> TryGetAsync<T>(HybridCall call, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        TieredLookupResult<T> lookup =
            await _tiers.LookupAsync<T>(call, isRepeated: false, wantsLoadLease: false, cancellationToken);
        ReportLookup(call, lookup);
        bool canReturnValue =
            lookup.IsHit || (call.Options.AllowStaleOnReadOnly is true && lookup.HasFailSafeValue(_tiers.Now));
        if (canReturnValue && components.BeginNestedRead() is { } outer)
        {
            outer.Add(_tiers.GetDependency(call, lookup.Entry!));
            outer.AddNestedValue(lookup.Value);
        }

        return (canReturnValue, canReturnValue ? lookup.Value : default);
    }

    /// <summary>Returns a key's value. On a miss, one caller in the cluster runs its factory for all others.</summary>
    public ValueTask<T> GetOrCreateAsync<T>(
        HybridCall call,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        bool audits,
        CancellationToken cancellationToken)
    {
        if (call.Options.HasFlag(HybridCacheEntryFlags.DisableUnderlyingData))
        {
            return GetOrDefaultAsync<T>(call, cancellationToken);
        }

        EntryDependencies? outer = components.BeginNestedRead();
        var waiter = new LocalFlightWaiter<T>(call, factory, components, cancellationToken);
        ValueTask<T> read = ReadThroughAsync(call, factory, waiter, audits, outer, cancellationToken);
        waiter.OnSuspended();
        return outer is null ? read : RecordFailureAsync(read, outer);
    }

    // The outer factory may handle an exception of its nested call, and return an incomplete result.
    private static async ValueTask<T> RecordFailureAsync<T>(ValueTask<T> read, EntryDependencies outer)
    {
        try
        {
            return outer.AddNestedValue(await read);
        }
        catch (Exception)
        {
            outer.Add(Dependency.Uncacheable);
            throw;
        }
    }

    private async ValueTask<T> GetOrDefaultAsync<T>(HybridCall call, CancellationToken cancellationToken) =>
        (await TryGetAsync<T>(call, cancellationToken)).Value!;

    // "outer" has the dependencies of the factory or page that makes this call, if there is one.
    private async ValueTask<T> ReadThroughAsync<T>(
        HybridCall call,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        LocalFlightWaiter<T> waiter,
        bool audits,
        EntryDependencies? outer,
        CancellationToken cancellationToken)
    {
        bool isWithinOwnFactory = FactoryScope.GetDepth(components, call.KeyText) > 0;
        using LocalFlightWaiter<T> leavesLoad = waiter;
        while (true)
        {
            // 1. Look up the key. Every caller does that itself, so that it sees all writes from before its call.
            TieredLookupResult<T> lookup = await waiter.LookupAsync(mayLoad: !isWithinOwnFactory);
            if (!waiter.HasWaited) ReportLookup(call, lookup);
            if (lookup.IsHit)
            {
                bool isFactoryIdle = !TryStartRefresh(call, waiter, lookup) && !waiter.HasWaited;
                if (audits && isFactoryIdle) await auditor!.AuditAsync(call, lookup.Entry!, factory, cancellationToken);
                outer?.Add(_tiers.GetDependency(call, lookup.Entry!));
                return lookup.Value;
            }

            // 2. A factory that asks for its own key would wait for itself, so run the inner factory uncached.
            if (isWithinOwnFactory) return await RunWithinOwnFactoryAsync(call, factory, outer, cancellationToken);

            // 3. Join the key's load or start one, and wait for it.
            bool isInTime = await waiter.WaitAsync(lookup, HasFailSafeValue(call, lookup));
            if (!isInTime) return HandleTimeout(call, lookup, outer);

            // 4. Use the result, or start over if it is not valid for this caller.
            if (waiter.TakeResult() is not { } result) continue;
            outer?.Add(PrivateValue.ForOuterFactory(result.Dependency));
            return GetValue(call, lookup, result);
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

    private bool TryStartRefresh<T>(HybridCall call, LocalFlightWaiter<T> waiter, in TieredLookupResult<T> lookup)
    {
        if (lookup.Entry!.TryBeginRefresh(_tiers.Now)) waiter.StartRefresh(lookup);
        if (waiter.IsInitiator) Report(HybridCacheEventKind.EagerRefresh, call);
        return waiter.IsInitiator;
    }

    private T GetValue<T>(HybridCall call, in TieredLookupResult<T> lookup, LocalFlightResult<T> result)
    {
        call.Batch?.IsOmitted = result is OmittedFlight<T>;
        return result switch
        {
            LoadedFlight<T> loaded => loaded.Value,
            OmittedFlight<T> => default!,
            FailedFlight<T> failed => HasFailSafeValue(call, lookup) ? UseFailSafeValue(call, lookup) : failed.Throw(),
        };
    }

    private T HandleTimeout<T>(HybridCall call, in TieredLookupResult<T> lookup, EntryDependencies? outer)
    {
        outer?.Add(Dependency.Uncacheable);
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
