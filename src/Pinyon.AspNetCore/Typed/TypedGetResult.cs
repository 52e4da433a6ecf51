namespace Pinyon.Batching;

/// <summary>The result for one key of <see cref="ITypedGroup{TKey, TValue}.GetManyAsync"/>.</summary>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the cached objects.</typeparam>
public readonly record struct TypedGetResult<TKey, TValue>
{
    /// <inheritdoc cref="BatchGetResult.Key"/>
    public required TKey Key { get; init; }

    /// <summary>The object, or null if the key has none.</summary>
    /// <exception cref="CacheException">The read failed, so <see cref="Error"/> is not null.</exception>
    public TValue? Value { get => Error is null ? field : throw Error.Wrap(); init; }

    /// <inheritdoc cref="BatchGetResult.Error"/>
    public CacheException? Error { get; init; }

    /// <summary>Returns the key with its object or its error.</summary>
    public override string ToString() => $"{Key}: {Error?.Message ?? $"{Value}"}";
}

/// <summary>The result for one key of <see cref="ITypedGroup{T}.GetManyAsync"/>.</summary>
/// <typeparam name="T">The type of the cached objects.</typeparam>
public readonly record struct TypedGetResult<T>
{
    /// <inheritdoc cref="BatchGetResult.Key"/>
    public required string Key { get; init; }

    /// <summary>The object, or null if the key has none.</summary>
    /// <exception cref="CacheException">The read failed, so <see cref="Error"/> is not null.</exception>
    public T? Value { get => Error is null ? field : throw Error.Wrap(); init; }

    /// <inheritdoc cref="BatchGetResult.Error"/>
    public CacheException? Error { get; init; }

    /// <summary>Returns the key with its object or its error.</summary>
    public override string ToString() => $"{Key}: {Error?.Message ?? $"{Value}"}";
}
