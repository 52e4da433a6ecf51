namespace Pinyon;

/// <summary>The result for one key of a batch operation.</summary>
/// <param name="Key">The key.</param>
/// <param name="Entry">The entry that was read, or null if the key has no entry or the operation failed.</param>
/// <param name="Error">The error for this key, or null if the operation succeeded.</param>
public readonly record struct CacheResult(CacheKey Key, CacheEntry? Entry, CacheException? Error);
