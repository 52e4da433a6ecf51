namespace Pinyon.Batching;

/// <summary>One write in a call to <see cref="CacheGroup.SetManyAsync"/>.</summary>
public readonly record struct BatchWrite
{
    /// <summary>Creates a write of one key.</summary>
    public BatchWrite(CacheKey key, CacheValue value, WriteCondition condition = default)
    {
        Key = key;
        Value = value;
        Condition = condition;
    }

    /// <summary>The key to write.</summary>
    public CacheKey Key { get; init; }

    /// <summary>The value to store.</summary>
    public CacheValue Value { get; init; }

    /// <summary>The condition that the key's current entry must satisfy. By default, there is none.</summary>
    public WriteCondition Condition { get; init; }
}
