namespace Pinyon.Batching;

/// <summary>The result for one key of <see cref="CacheGroup.SetManyAsync"/>.</summary>
public readonly record struct BatchSetResult
{
    /// <summary>The key that was written.</summary>
    public CacheKey Key { get; init; }

    /// <summary>
    /// The reason why the write failed, or null if the value was stored or the write's condition did not hold. After
    /// some failures, such as a timeout, the value may have been stored anyway.
    /// </summary>
    public CacheException? Error { get; init; }

    /// <summary>Whether the key's owner acknowledged the write.</summary>
    public bool IsStored => Error is null && !IsConditionFailed;

    /// <summary>Whether the value was not stored because the write's condition did not hold.</summary>
    public bool IsConditionFailed { get; init; }

    /// <summary>
    /// The new version after a successful write, or the version of the conflicting entry if the condition did not hold.
    /// It is 0 if the key has no entry or the write failed.
    /// </summary>
    public ulong Version { get; init; }
}
