namespace Pinyon;

/// <summary>The result for one key of a batch removal.</summary>
/// <param name="Key">The key.</param>
/// <param name="IsRemoved">Whether the key had an entry that was removed.</param>
/// <param name="Error">The error for this key, or null if the operation succeeded.</param>
public readonly record struct RemoveResult(CacheKey Key, bool IsRemoved, CacheException? Error);
