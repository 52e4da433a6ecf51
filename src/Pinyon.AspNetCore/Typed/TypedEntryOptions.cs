namespace Pinyon;

/// <summary>The expiration and tags of an object in an <see cref="ITypedGroup{TKey, TValue}"/>.</summary>
public readonly record struct TypedEntryOptions
{
    /// <summary>The options with which a loaded object is returned, but not cached.</summary>
    public static TypedEntryOptions DoNotCache => new() { TimeToLive = TimeSpan.Zero };

    /// <summary>
    /// The time after which the entry expires. Null uses the group's default, which in a group with a loader is the
    /// same for written and loaded objects. <see cref="Timeout.InfiniteTimeSpan"/> means no limit, except that a
    /// written object keeps the group's <see cref="GroupOptions.TimeToLive"/>. A loaded object is not cached if the
    /// time is zero or otherwise negative, and a write rejects such a time.
    /// </summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <inheritdoc cref="CacheValue.Tags"/>
    public IReadOnlyList<string>? Tags { get; init; }
}
