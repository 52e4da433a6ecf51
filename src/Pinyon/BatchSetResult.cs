namespace Pinyon;

/// <summary>The result for one key of <see cref="CacheGroup.SetManyAsync"/>.</summary>
/// <param name="Key">The key that was written.</param>
/// <param name="Error">
/// The reason why the write failed, or null if the value was stored. After some failures, such as a timeout, the value
/// may have been stored anyway.
/// </param>
public readonly record struct BatchSetResult(CacheKey Key, CacheException? Error)
{
    /// <summary>Whether the key's owner acknowledged the write.</summary>
    public bool IsStored => Error is null;
}
