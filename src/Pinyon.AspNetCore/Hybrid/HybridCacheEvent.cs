namespace Pinyon.Monitoring;

/// <summary>
/// Describes an event, such as a hit, a miss or a failure, in this application instance's <c>HybridCache</c>.
/// </summary>
public readonly record struct HybridCacheEvent
{
    /// <summary>The kind of event.</summary>
    public HybridCacheEventKind Kind { get; init; }

    /// <summary>The cache key that the event concerns.</summary>
    public required string Key { get; init; }

    /// <summary>The exception that caused a failure event, or null if there is none.</summary>
    public Exception? Exception { get; init; }
}
