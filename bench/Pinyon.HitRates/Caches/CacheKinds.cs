using Pinyon.HitRates.Traces;
using Pinyon.Store;
using Pinyon.Store.Eviction;

namespace Pinyon.HitRates.Caches;

/// <summary>Creates the simulated cache for a policy name.</summary>
internal static class CacheKinds
{
    public static IReadOnlyList<string> Names => EvictionPolicies.Names;

    /// <summary>Creates an empty cache for a trace.</summary>
    /// <param name="options">The driver, the seed and the number of shards.</param>
    /// <param name="policy">One of <see cref="Names"/>.</param>
    /// <param name="trace">The trace that will be replayed.</param>
    /// <param name="entries">
    /// The capacity in entries. A byte budget is sized for this many entries of the trace's mean size.
    /// </param>
    public static ITracedCache Create(HitRatesOptions options, string policy, Trace trace, int entries)
    {
        if (!EvictionPolicies.TryParse(policy, out EvictionPolicyKind kind))
        {
            throw new ArgumentException($"There is no policy {policy}.", nameof(policy));
        }

        StoreOptions limits = options.Driver == CacheDriver.StoreBytes
            ? StoreCache.WithinBytes(EntryCharge.Budget(trace, entries))
            : StoreCache.WithinEntries(entries);
        return options.Driver == CacheDriver.Policy
            ? new PolicyCache(
                entries, trace.Unique, options.Seed, seen => EvictionPolicies.Create(kind, seen, entries, entries))
            : new StoreCache(limits with { Eviction = kind }, trace, options.Seed, options.Shards);
    }
}
