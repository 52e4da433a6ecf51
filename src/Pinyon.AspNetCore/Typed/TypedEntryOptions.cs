namespace Pinyon;

/// <summary>The expiration and tags of an object that is written to an <see cref="ITypedGroup{T}"/>.</summary>
public readonly record struct TypedEntryOptions
{
    /// <inheritdoc cref="CacheValue.TimeToLive"/>
    public TimeSpan? TimeToLive { get; init; }

    /// <inheritdoc cref="CacheValue.Tags"/>
    public IReadOnlyList<string>? Tags { get; init; }
}
