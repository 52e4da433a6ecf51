namespace Pinyon.Batching;

/// <summary>The result for one key of a batch read, such as <c>GetManyAsync</c>.</summary>
public readonly record struct BatchGetResult
{
    /// <summary>The requested key.</summary>
    public CacheKey Key { get; init; }

    /// <summary>The entry, or null if the key has no value.</summary>
    /// <exception cref="CacheException">The read failed, so <see cref="Error"/> is not null.</exception>
    public CacheEntry? Entry { get => Error is null ? field : throw Error.Wrap(); init; }

    /// <summary>The reason why the read failed, or null if the read succeeded. A miss is not an error.</summary>
    public CacheException? Error { get; init; }

    /// <summary>
    /// The length in bytes of a value that did not fit in the batch's size limit; otherwise 0. <see cref="Error"/> then
    /// has the reason <see cref="CacheFailure.TooLarge"/>.
    /// </summary>
    public long OmittedLength { get; init; }

    /// <summary>The entry, or null if the key has no value or the read failed.</summary>
    internal CacheEntry? FoundEntry => Error is null ? Entry : null;

    /// <summary>Returns the key with its entry or its error.</summary>
    public override string ToString() => $"{Key}: {Error?.Message ?? $"{Entry}"}";
}
