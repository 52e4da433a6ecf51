namespace Pinyon.Batching;

/// <summary>The result for one key of <see cref="CacheGroup.RemoveManyAsync"/>.</summary>
public readonly record struct BatchRemoveResult
{
    /// <summary>The key to remove.</summary>
    public CacheKey Key { get; init; }

    /// <summary>True if an entry was removed. False if the key had no entry or the removal failed.</summary>
    public bool IsRemoved { get; init; }

    /// <summary>
    /// The reason why the removal failed, or null if the removal succeeded. A missing entry is not an error.
    /// </summary>
    public CacheException? Error { get; init; }
}
