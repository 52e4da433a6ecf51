using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.Loading;

namespace Pinyon.AspNetCore.Typed;

/// <summary>The read of one key of a typed group that L1 could not serve.</summary>
/// <param name="Key">The caller's key.</param>
/// <param name="Text">The key as text.</param>
/// <param name="StoredKey">The key as bytes.</param>
/// <param name="Loads">Whether a missing key is loaded.</param>
/// <param name="SentAt">A time before the request to the owner, on the clock by which entries expire.</param>
/// <param name="Nested">The read as a dependency of the factory that has made it, or null.</param>
internal readonly record struct TypedRead<TKey>(
    TKey Key, string Text, CacheKey StoredKey, bool Loads, long SentAt, LoadedValueRead? Nested)
{
    /// <summary>Combines a load on this instance with those of other keys. Null for a single key.</summary>
    public LoadBatchMember? Batch { get; init; }
}
