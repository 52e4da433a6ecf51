namespace Pinyon.Batching;

/// <summary>The result for one key of a batch read, such as <c>GetManyAsync</c>.</summary>
/// <param name="Key">The requested key.</param>
/// <param name="Entry">The entry, or null if the key has no value or the read failed.</param>
/// <param name="Error">The reason why the read failed, or null if the read succeeded. A miss is not an error.</param>
public readonly record struct BatchGetResult(CacheKey Key, CacheEntry? Entry, CacheException? Error)
{
    /// <summary>
    /// The length in bytes of a value that did not fit in the batch's size limit; otherwise 0. <see cref="Error"/> then
    /// has the reason <see cref="CacheFailure.TooLarge"/>.
    /// </summary>
    public long OmittedLength { get; init; }
}
