namespace Pinyon.Batching;

/// <summary>The result for one key of <see cref="ITypedGroup{T}.GetManyAsync"/>.</summary>
/// <typeparam name="T">The type of the cached objects.</typeparam>
public readonly record struct TypedGetResult<T>
    where T : class
{
    /// <inheritdoc cref="BatchGetResult.Key"/>
    public required string Key { get; init; }

    /// <summary>The object, or null if the key has none or the read failed.</summary>
    public T? Value { get; init; }

    /// <inheritdoc cref="BatchGetResult.Error"/>
    public CacheException? Error { get; init; }
}
