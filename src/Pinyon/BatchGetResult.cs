namespace Pinyon;

/// <summary>The result for one key of <see cref="CacheGroup.GetManyAsync"/>.</summary>
/// <param name="Key">The requested key.</param>
/// <param name="Entry">The entry, or null if the key has no value or the read failed.</param>
/// <param name="Error">The reason why the read failed, or null if the read succeeded. A miss is not an error.</param>
public readonly record struct BatchGetResult(CacheKey Key, CacheEntry? Entry, CacheException? Error);
