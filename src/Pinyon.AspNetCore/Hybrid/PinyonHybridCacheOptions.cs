using Microsoft.Extensions.Logging;

namespace Pinyon;

/// <summary>The limits and defaults of one <c>HybridCache</c>.</summary>
public sealed class PinyonHybridCacheOptions
{
    /// <summary>A character has up to three bytes in UTF-8.</summary>
    private const int LongestKey = CacheKey.MaxLength / 3;

    private const long LongestPayload = 64 << 20;

    /// <summary>Removals are remembered for ten minutes, and a load must not outlast one (R8).</summary>
    private static readonly TimeSpan LongestFactory = TimeSpan.FromMinutes(9);

    /// <summary>What holds where neither a call nor its key's prefix says otherwise.</summary>
    public PinyonEntryOptions? DefaultEntryOptions { get; set; }

    /// <summary>Options for the keys that begin with a text. Of several that fit, the longest counts.</summary>
    public IDictionary<string, PinyonEntryOptions> EntryOptionsByPrefix { get; } =
        new Dictionary<string, PinyonEntryOptions>(StringComparer.Ordinal);

    /// <summary>The most characters of a key, 1 to 21,845; default 1,024. Longer ones are not cached.</summary>
    public int MaximumKeyLength { get; set; } = 1024;

    /// <summary>The most bytes of a serialized value, up to 64 MB; default 1 MB. Larger ones are returned, and not
    /// cached.</summary>
    public long MaximumPayloadBytes { get; set; } = 1 << 20;

    /// <summary>The most objects in the first level; default 100,000, 0: none. Higher asks owners less often, at the
    /// expense of work for the garbage collector.</summary>
    public int MaximumLocalEntries { get; set; } = 100_000;

    /// <summary>
    /// The most bytes in the first level; default 64 MB. An object counts with its
    /// <see cref="PinyonEntryOptions.LocalSize"/> or its serialized bytes, its key, and 400 bytes of bookkeeping.
    /// </summary>
    public long MaximumLocalBytes { get; set; } = 64 << 20;

    /// <summary>
    /// How long a load may take, up to 9 minutes; default 100 s. Then its factory is cancelled, and its callers get a
    /// <see cref="TimeoutException"/>. This also ends factories that wait for each other across instances.
    /// </summary>
    public TimeSpan MaximumFactoryTime { get; set; } = TimeSpan.FromSeconds(100);

    /// <summary>Whether events are also counted by tag; default no. Each tag becomes a time series.</summary>
    public bool ReportTagMetrics { get; set; }

    /// <summary>Called for each event of this instance, on the thread that causes it; must be quick. What it throws is
    /// logged.</summary>
    public Action<HybridEvent>? OnEvent { get; set; }

    /// <summary>The level at which each kind of event is logged, at most once in ten seconds. Failures are warnings by
    /// default, and other kinds are not logged.</summary>
    public IDictionary<HybridEventKind, LogLevel> LogLevels { get; } = Enum.GetValues<HybridEventKind>()
        .ToDictionary(kind => kind, kind => kind >= HybridEventKind.FactoryFailed ? LogLevel.Warning : LogLevel.None);

    /// <summary>Says everything that is wrong, one sentence each.</summary>
    internal IEnumerable<string> Validate()
    {
        if (MaximumKeyLength is < 1 or > LongestKey) yield return $"MaximumKeyLength must be 1 to {LongestKey}.";
        if (MaximumLocalEntries < 0) yield return "MaximumLocalEntries must not be negative.";
        if (MaximumLocalBytes < 0) yield return "MaximumLocalBytes must not be negative.";
        if (MaximumPayloadBytes is < 1 or > LongestPayload)
        {
            yield return $"MaximumPayloadBytes must be 1 to {LongestPayload}.";
        }

        if (MaximumFactoryTime <= TimeSpan.Zero || MaximumFactoryTime > LongestFactory)
        {
            yield return $"MaximumFactoryTime must be more than zero and at most {LongestFactory.Minutes} minutes.";
        }
    }
}
