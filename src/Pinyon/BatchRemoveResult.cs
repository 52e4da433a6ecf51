namespace Pinyon.Batching;

/// <summary>The result for one key of <see cref="CacheGroup.RemoveManyAsync"/>.</summary>
/// <param name="Key">The key to remove.</param>
/// <param name="IsRemoved">True if an entry was removed. False if the key had no entry or the removal failed.</param>
/// <param name="Error">
/// The reason why the removal failed, or null if the removal succeeded. A missing entry is not an error.
/// </param>
public readonly record struct BatchRemoveResult(CacheKey Key, bool IsRemoved, CacheException? Error);
