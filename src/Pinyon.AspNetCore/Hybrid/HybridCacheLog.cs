using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Hybrid;

/// <summary>The log messages for the events of a <c>HybridCache</c>. All of them have the same event ID.</summary>
internal static partial class HybridCacheLog
{
    private const int Id = 600;

    private const string Total = " Events of kind {Kind} so far, for all keys: {Count}.";

    /// <summary>Logs an event with the message for its kind.</summary>
    public static void Write(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception)
    {
        Action<ILogger, LogLevel, HybridCacheEventKind, string, long, Exception?> log = kind switch
        {
            HybridCacheEventKind.FactoryFailed => FactoryFailed,
            HybridCacheEventKind.FactoryTimedOut => FactoryTimedOut,
            HybridCacheEventKind.FailSafe => FailSafe,
            HybridCacheEventKind.DeserializationFailed => DeserializationFailed,
            HybridCacheEventKind.TypeMismatch => TypeMismatch,
            HybridCacheEventKind.TooLarge => TooLarge,
            HybridCacheEventKind.InvalidKey => InvalidKey,
            HybridCacheEventKind.ClusterFailed => ClusterFailed,
            HybridCacheEventKind.HandlerFailed => HandlerFailed,
            _ => RoutineEvent,
        };
        log(logger, level, kind, key, count, exception);
    }

    [LoggerMessage(EventId = Id, Message =
        "HybridCache did not store a value in the cluster, for the key '{Key}'. {Reason} Alternatively, set "
        + "PinyonEntryOptions.IsLocalOnly = true to cache the object itself in each instance. This message appears "
        + "once for each type.")]
    public static partial void SerializationFailed(
        ILogger logger, LogLevel level, string key, string reason, Exception? exception);

    [LoggerMessage(EventId = Id, Level = LogLevel.Information, Message =
        "HybridCache keeps values of {Type}, such as that of '{Key}', in the local cache of each instance that loads "
        + "them. No change is needed, unless the instances should share one load, which this prevents: {Reason} This "
        + "message appears once for each type.")]
    public static partial void LocalObject(ILogger logger, Type type, string key, string reason);

    [LoggerMessage(EventId = Id, Level = LogLevel.Information, Message =
        "Entries that depend on {Tables} of the database {Database} live only for MaxStaleness, 15 seconds by "
        + "default, because Pinyon cannot account for all changes. {Reason}")]
    public static partial void ShortLives(ILogger logger, string tables, string database, string reason);

    [LoggerMessage(EventId = Id, Level = LogLevel.Information, Message =
        "The result for '{Key}' lives for at most MaxStaleness, 15 seconds by default. {Reason} This message appears "
        + "once.")]
    public static partial void ShortLivedValue(ILogger logger, string key, string reason);

    [LoggerMessage(EventId = Id, Level = LogLevel.Warning, Message =
        "The result for '{Key}' was neither cached nor shared with other callers. {Reason} This message appears once "
        + "for each cause.")]
    public static partial void UnshareableValue(ILogger logger, string key, string reason);

    [LoggerMessage(EventId = Id, Level = LogLevel.Warning, Message =
        "The result for '{Key}' was not cached. {Reason} This message appears once for each group.")]
    public static partial void UnstoredValue(ILogger logger, string key, string reason);

    [LoggerMessage(EventId = Id, Level = LogLevel.Warning, Message =
        "Every change to its database invalidates the result for '{Key}'. {Reason} This message appears once.")]
    public static partial void ImpreciseValue(ILogger logger, string key, string reason);

    [LoggerMessage(EventId = Id, Message =
        "The HybridCache factory for the key '{Key}' threw an exception, so no new value was cached." + Total)]
    private static partial void FactoryFailed(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);

    [LoggerMessage(EventId = Id, Message =
        "The HybridCache factory for the key '{Key}' timed out. Check the data source that the factory reads, or raise "
        + "the timeout to give the factory more time." + Total)]
    private static partial void FactoryTimedOut(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);

    [LoggerMessage(EventId = Id, Message =
        "HybridCache returned an expired value for the key '{Key}', because loading a new value failed or timed out "
        + "and fail-safe is enabled. Check the data source that the factory reads." + Total)]
    private static partial void FailSafe(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);

    [LoggerMessage(EventId = Id, Message =
        "HybridCache could not deserialize the cached value for the key '{Key}', and treated the read as a miss. This "
        + "is expected while two versions of the application run side by side." + Total)]
    private static partial void DeserializationFailed(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);

    [LoggerMessage(EventId = Id, Message =
        "HybridCache found a value of another type than the requested type for the key '{Key}', and treated the read "
        + "as a miss. This is expected after a release has changed the type. Otherwise, use a different key for each "
        + "type. If another application has written the value, set GroupPrefix in both applications." + Total)]
    private static partial void TypeMismatch(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);

    [LoggerMessage(EventId = Id, Message =
        "HybridCache did not cache the value for the key '{Key}', because the value is too large. To cache such "
        + "values, increase MaxPayloadBytes or MemoryBytes." + Total)]
    private static partial void TooLarge(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);

    [LoggerMessage(EventId = Id, Message =
        "HybridCache cached nothing for the key '{Key}', because the key is invalid. Use keys of 1 to MaxKeyLength "
        + "characters." + Total)]
    private static partial void InvalidKey(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);

    [LoggerMessage(EventId = Id, Message =
        "HybridCache's request to the cluster for the key '{Key}' failed, so the call continued without the "
        + "distributed cache. Check that the cluster's members are running and reachable." + Total)]
    private static partial void ClusterFailed(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);

    [LoggerMessage(EventId = Id, Message =
        "HybridCache's OnEvent callback threw an exception while it handled an event for the key '{Key}'. The cache "
        + "operation was not affected." + Total)]
    private static partial void HandlerFailed(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);

    [LoggerMessage(EventId = Id, Message =
        "HybridCache performed a normal operation, such as a hit, a write or an eviction, for the key "
        + "'{Key}'." + Total)]
    private static partial void RoutineEvent(
        ILogger logger, LogLevel level, HybridCacheEventKind kind, string key, long count, Exception? exception);
}
