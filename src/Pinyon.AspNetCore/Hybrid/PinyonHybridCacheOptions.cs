using Microsoft.Extensions.Logging;
using Pinyon.Configuration;

namespace Pinyon;

/// <summary>Options for one <c>HybridCache</c>: size limits, default entry options and event reporting.</summary>
public sealed class PinyonHybridCacheOptions
{
    internal const long PayloadBytesLimit = 64 << 20;

    /// <summary>
    /// The upper limit for <see cref="MaxFactoryTime"/>. The cluster remembers the removal of a key for only ten
    /// minutes. A factory that ran longer could therefore store a stale value for a key that was removed while it ran.
    /// </summary>
    private static readonly TimeSpan FactoryTimeLimit = TimeSpan.FromMinutes(9);

    /// <summary>
    /// The entry options that apply when neither the call nor <see cref="EntryOptionsByPrefix"/> sets a value.
    /// </summary>
    public PinyonEntryOptions? DefaultEntryOptions { get; set; }

    /// <summary>
    /// Default entry options for keys that start with a given prefix. If several prefixes match a key, only the longest
    /// one applies.
    /// </summary>
    public IDictionary<string, PinyonEntryOptions> EntryOptionsByPrefix { get; } =
        new Dictionary<string, PinyonEntryOptions>(StringComparer.Ordinal);

    /// <summary>
    /// The length of a key, in characters, above which the application wants nothing to be cached. By default, keys of
    /// any length are cached.
    /// </summary>
    public int MaxKeyLength { get; set; } = int.MaxValue;

    /// <summary>
    /// The maximum size of a serialized value in bytes, up to 64 MB. The default is 4 MB. A larger value is returned to
    /// the caller but not cached. The limit applies before compression, and also bounds decompression.
    /// </summary>
    public long MaxPayloadBytes { get; set; } = 4 << 20;

    /// <summary>
    /// The serialized size in bytes above which a value is compressed with Zstandard for the cluster.
    /// The default is null, which compresses nothing. Compressed values can be read regardless of this option.
    /// </summary>
    public long? CompressAboveBytes { get; set; }

    /// <summary>
    /// The maximum number of entries in the in-process (L1) cache. The default is 100,000, and 0 disables the L1 cache.
    /// A higher limit means fewer requests to other nodes, but more work for the garbage collector.
    /// </summary>
    public int MaxLocalEntries { get; set; } = 100_000;

    /// <summary>
    /// The maximum size of the in-process (L1) cache in bytes. The default is 1/16 of the memory that the .NET runtime
    /// leaves of the container's limit, and at most 64 MB. The size of an entry is its
    /// <see cref="PinyonEntryOptions.LocalSize"/>, or else the memory of the objects from which callers receive copies,
    /// or else its serialized size. Its key and 400 bytes of overhead are added.
    /// </summary>
    public long MaxLocalBytes { get; set; } = MemoryPlan.Embedded.L1Bytes;

    /// <summary>
    /// The maximum time that a factory may run, up to 9 minutes. The default is 100 seconds. After this time the
    /// factory is cancelled, and its callers receive a <see cref="TimeoutException"/>. The limit also breaks deadlocks
    /// between factories that wait for each other on different instances.
    /// </summary>
    public TimeSpan MaxFactoryTime { get; set; } = TimeSpan.FromSeconds(100);

    /// <summary>
    /// How long a client that reaches no server serves an in-process (L1) entry after loading it, or after a server
    /// last confirmed it. The entry can be that much out of date. The default is 5 seconds. With zero, such a client
    /// calls the factory for every read, and fail-safe has no value.
    /// </summary>
    public TimeSpan MaxOutageStaleness { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Whether an entry inherits the tags of the entries that its factory reads from this cache, and expires no later
    /// than they do. It is not cached if one of them was stale or could not be cached. The default is false, or true
    /// with the package Pinyon.EntityFrameworkCore.
    /// </summary>
    /// <remarks>Removing or overwriting a key does not remove the entries that were built from its value.</remarks>
    public bool TrackDependencies { get; set; }

    /// <summary>
    /// Whether cache events are also counted per entry tag, in the metric <c>pinyon.hybrid.tag.events</c>. The default
    /// is false, because each tag creates its own time series.
    /// </summary>
    public bool ReportTagMetrics { get; set; }

    /// <summary>
    /// A callback that is invoked for each cache event in this application instance. It runs on the thread that caused
    /// the event, so it must return quickly. Exceptions that it throws are caught and logged.
    /// </summary>
    public Action<HybridCacheEvent>? OnEvent { get; set; }

    /// <summary>
    /// The log level for each kind of cache event. Each kind is logged at most once every ten seconds. By default,
    /// failures are logged as warnings and other kinds are not logged.
    /// </summary>
    public IDictionary<HybridCacheEventKind, LogLevel> LogLevels { get; } = Enum.GetValues<HybridCacheEventKind>()
        .ToDictionary(
            kind => kind, kind => kind >= HybridCacheEventKind.FactoryFailed ? LogLevel.Warning : LogLevel.None);

    /// <summary>Validates these options, and returns one message per validation error.</summary>
    internal IEnumerable<string> Validate()
    {
        if (CompressAboveBytes < 0) yield return "CompressAboveBytes must not be negative.";
        if (MaxKeyLength < 1) yield return "MaxKeyLength must be at least 1.";
        if (MaxOutageStaleness < TimeSpan.Zero) yield return "MaxOutageStaleness must not be negative.";
        if (MaxLocalEntries < 0) yield return "MaxLocalEntries must not be negative.";
        if (MaxLocalBytes < 0) yield return "MaxLocalBytes must not be negative.";
        if (MaxPayloadBytes is < 1 or > PayloadBytesLimit)
        {
            yield return $"MaxPayloadBytes must be 1 to {PayloadBytesLimit}.";
        }

        if (MaxFactoryTime <= TimeSpan.Zero || MaxFactoryTime > FactoryTimeLimit)
        {
            yield return $"MaxFactoryTime must be more than zero and at most {FactoryTimeLimit.Minutes} minutes.";
        }
    }
}
