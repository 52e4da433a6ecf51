namespace Pinyon.AspNetCore.Hybrid.Tiers;

/// <summary>The result of looking up a key in the in-process (L1) cache and the cluster (L2).</summary>
/// <param name="Entry">
/// The entry that was found, which may be expired, or null if there is no entry that can be deserialized.
/// </param>
/// <param name="Value">The entry's value, for use by a single caller.</param>
/// <param name="Version">
/// The version of the entry in the cluster, even if that entry cannot be deserialized, or 0 if there is none.
/// </param>
/// <param name="Kind">
/// Whether the lookup was an L1 hit, a hit in the cluster, a miss, or a failed request to the cluster.
/// </param>
internal readonly record struct TieredLookupResult<T>(
    TypedL1Entry<T>? Entry, T Value, ulong Version, HybridCacheEventKind Kind)
{
    /// <summary>Whether the key's owner has counted a hit or a miss. Null if it has counted nothing.</summary>
    public bool? IsHitAtOwner { get; init; }

    public bool IsHit => Kind is HybridCacheEventKind.LocalHit or HybridCacheEventKind.Hit;

    /// <summary>
    /// Returns true if the lookup found an entry that was stored with fail-safe and whose fail-safe period has not
    /// ended.
    /// </summary>
    public bool HasFailSafeValue(long now) => Entry is { ReloadInfo.FailSafePeriod: > 0 } && now < Entry.FailSafeEndsAt;
}
