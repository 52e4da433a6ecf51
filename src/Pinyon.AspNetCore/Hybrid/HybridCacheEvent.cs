namespace Pinyon.Monitoring;

/// <summary>
/// Describes an event, such as a hit, a miss or a failure, in this application instance's <c>HybridCache</c>.
/// </summary>
/// <param name="Kind">The kind of event.</param>
/// <param name="Key">The cache key that the event concerns.</param>
/// <param name="Exception">The exception that caused a failure event, or null if there is none.</param>
public readonly record struct HybridCacheEvent(HybridCacheEventKind Kind, string Key, Exception? Exception = null);
