using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>A call that the first level could not answer at once.</summary>
/// <param name="Text">Its key, as the first level knows it.</param>
/// <param name="Key">The same for the cluster.</param>
/// <param name="Options">Its own options, then those of its prefix, then the defaults.</param>
/// <param name="Tags">The tags of what it writes; null = none.</param>
internal sealed record HybridCall(string Text, CacheKey Key, PinyonEntryOptions Options, string[]? Tags)
{
    public bool ReadsLocal => !Options.Has(HybridCacheEntryFlags.DisableLocalCacheRead);

    public bool WritesLocal => !Options.Has(HybridCacheEntryFlags.DisableLocalCacheWrite);

    public bool ReadsCluster => !Options.Has(HybridCacheEntryFlags.DisableDistributedCacheRead);

    public bool WritesCluster => !Options.Has(HybridCacheEntryFlags.DisableDistributedCacheWrite);
}
