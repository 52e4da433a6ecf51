using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Loading;

namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>The validated arguments of a <c>HybridCache</c> call that was not served by the L1 fast path.</summary>
/// <param name="KeyText">The key as a string, which is used for the in-process (L1) cache.</param>
/// <param name="Key">The key as UTF-8 bytes, which is used for the cluster.</param>
/// <param name="Options">
/// The effective entry options: those of the call, merged with those for the key's prefix and the cache's defaults.
/// </param>
/// <param name="Tags">The tags to attach to an entry that the call stores, or null if there are none.</param>
internal sealed record HybridCall(string KeyText, CacheKey Key, PinyonEntryOptions Options, string[]? Tags)
{
    /// <summary>The key's membership in a batch call, which sends the key's requests. Null for a single call.</summary>
    public LoadBatchMember? Batch { get; init; }

    /// <inheritdoc cref="PinyonHybridCacheOptions.TrackDependencies"/>
    public bool TracksDependencies { get; init; }

    /// <summary>
    /// Whether the call has tags, or an expiration that stems from its options or its key's prefix, and not from the
    /// cache's defaults.
    /// </summary>
    public bool HasOwnLifetime { get; init; }

    /// <summary>
    /// The time of the call's first lookup, on the clock by which entries expire, or 0 before it. The age of a value
    /// counts at this time, so that even a slow load serves the callers that have waited for it.
    /// </summary>
    public long CalledAt { get; set; }

    /// <summary>Whether the call starts its own load, because it could not use another caller's result.</summary>
    public bool StartsOwnLoad { get; init; }

    /// <summary>Whether the cluster stores only an <see cref="EntryMarker"/> instead of the value.</summary>
    public bool IsLocalOnly => Options.IsLocalOnly is true;

    public bool ReadsL1 => !Options.HasFlag(HybridCacheEntryFlags.DisableLocalCacheRead);

    public bool WritesL1 => !Options.HasFlag(HybridCacheEntryFlags.DisableLocalCacheWrite);

    public bool ReadsCluster => IsLocalOnly || !Options.HasFlag(HybridCacheEntryFlags.DisableDistributedCacheRead);

    public bool WritesCluster => IsLocalOnly || !Options.HasFlag(HybridCacheEntryFlags.DisableDistributedCacheWrite);
}
