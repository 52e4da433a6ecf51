namespace Pinyon.AspNetCore.Hybrid.Levels;

/// <summary>What both levels have of a key.</summary>
/// <param name="Entry">The entry, expired or not; null if there is none that can be read.</param>
/// <param name="Value">Its value, for one caller.</param>
/// <param name="Version">Of what the cluster has, also if that cannot be read; 0 = nothing.</param>
/// <param name="Kind">A local hit, a hit or a miss; or the cluster failed.</param>
internal readonly record struct Lookup<T>(LocalValue<T>? Entry, T Value, ulong Version, HybridEventKind Kind)
{
    public bool IsHit => Kind is HybridEventKind.LocalHit or HybridEventKind.Hit;

    /// <summary>Whether there is an entry that was stored with fail-safe, and is not too old for it.</summary>
    public bool HasStale(long now) => Entry is { Reload.Grace: > 0 } && now < Entry.GoneAt;
}
