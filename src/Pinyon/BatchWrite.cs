namespace Pinyon.Batching;

/// <summary>One write in a call to <see cref="CacheGroup.TrySetManyAsync"/>.</summary>
/// <param name="Key">The key to write.</param>
/// <param name="Value">The value to store.</param>
/// <param name="Condition">The condition that the key's current entry must satisfy. By default, there is none.</param>
public readonly record struct BatchWrite(CacheKey Key, CacheValue Value, WriteCondition Condition = default);
