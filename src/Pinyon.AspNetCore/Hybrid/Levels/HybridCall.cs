using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>The validated arguments of a <c>HybridCache</c> call that was not served by the L1 fast path.</summary>
/// <param name="Text">The key as a string, which is used for the in-process (L1) cache.</param>
/// <param name="Key">The key as UTF-8 bytes, which is used for the cluster.</param>
/// <param name="Options">
/// The effective entry options: those of the call, merged with those for the key's prefix and the cache's defaults.
/// </param>
/// <param name="Tags">The tags to attach to an entry that the call stores, or null if there are none.</param>
internal sealed record HybridCall(string Text, CacheKey Key, PinyonEntryOptions Options, string[]? Tags)
{
    public bool ReadsLocal => !Options.Has(HybridCacheEntryFlags.DisableLocalCacheRead);

    public bool WritesLocal => !Options.Has(HybridCacheEntryFlags.DisableLocalCacheWrite);

    public bool ReadsCluster => !Options.Has(HybridCacheEntryFlags.DisableDistributedCacheRead);

    public bool WritesCluster => !Options.Has(HybridCacheEntryFlags.DisableDistributedCacheWrite);
}
