using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Pinyon.Observation;
using Pinyon.Versions;

namespace Pinyon.AspNetCore.Hybrid;

/// <summary>
/// Reports the events of one <c>HybridCache</c>: counts them as metrics, logs them with a rate limit, and passes them
/// to the application's callback.
/// </summary>
internal sealed partial class HybridEvents
{
    /// <summary>The minimum time between two log messages for the same kind of event, in milliseconds.</summary>
    private const long LogInterval = 10_000;

    private const int LongestLoggedKey = 100;

    private static readonly HybridEventKind[] Kinds = Enum.GetValues<HybridEventKind>();

    private readonly Counter[] _counts = [.. Kinds.Select(_ => new Counter())];
    private readonly long[] _logAt = new long[Kinds.Length];
    private readonly LogLevel[] _levels;
    private readonly KeyValuePair<string, object?> _group;
    private readonly Action<HybridEvent>? _handler;
    private readonly Counter<long>? _byTag;
    private readonly Meter _meter;
    private readonly ILogger _logger;
    private readonly MonotonicTime _time;

    public HybridEvents(
        string group,
        GroupCounters counters,
        PinyonHybridCacheOptions options,
        Meter meter,
        ILogger logger,
        MonotonicTime time)
    {
        // Share these two counters with the cache group, so that the group's traffic and hit ratio include L1 hits and
        // factory calls without counting them twice.
        _counts[(int)HybridEventKind.LocalHit] = counters.FirstLevelHits;
        _counts[(int)HybridEventKind.Load] = counters.FactoryCalls;
        _meter = meter;
        _logger = logger;
        _time = time;
        _handler = options.OnEvent;
        _group = new("pinyon.group", group);
        _levels = [.. Kinds.Select(kind => options.LogLevels.TryGetValue(kind, out var level) ? level : LogLevel.None)];
        _byTag = options.ReportTagMetrics
            ? meter.CreateCounter<long>("pinyon.hybrid.tag.events", "{event}", "HybridCache events, by entry tag.")
            : null;
        meter.CreateObservableCounter(
            "pinyon.hybrid.events",
            () => Kinds.Select(kind => new Measurement<long>(_counts[(int)kind].Value, _group, NameOf(kind))),
            "{event}",
            "Number of HybridCache events, such as hits, misses, loads, writes and failures, by kind.");
    }

    /// <summary>
    /// Creates an observable up-down counter that reports the result of <paramref name="read"/>, tagged with the name
    /// of this cache's group.
    /// </summary>
    public void Observe(string name, Func<long> read, string unit, string description) =>
        _meter.CreateObservableUpDownCounter(name, () => new Measurement<long>(read(), _group), unit, description);

    /// <summary>
    /// Counts an event, and also logs it and invokes the application's callback if those are configured.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Note(HybridEventKind kind, string key, IEnumerable<string>? tags = null, Exception? fault = null)
    {
        _counts[(int)kind].Add(1);
        bool isWatched = _handler is not null || _byTag is not null || _levels[(int)kind] is not LogLevel.None;
        if (isWatched) Announce(new HybridEvent(kind, key, fault), tags ?? []);
    }

    private static KeyValuePair<string, object?> NameOf(HybridEventKind kind) =>
        new("pinyon.event", SnakeCase<HybridEventKind>.Of(kind));

    private static string AdviceOf(HybridEventKind kind) => kind switch
    {
        HybridEventKind.TooLarge => "The value is not cached. Increase MaximumPayloadBytes or MemoryBytes. ",
        HybridEventKind.InvalidKey => "Nothing is cached. Use 1 to MaximumKeyLength characters of valid Unicode. ",
        HybridEventKind.Unreadable =>
            "The read is treated as a miss. This is expected while two application versions run side by side. ",
        HybridEventKind.Unwritable => "The value is not cached. Register a serializer for its type. ",
        HybridEventKind.ClusterFailed => "The call continues without the cluster. Check the health of the members. ",
        _ => "",
    };

    [LoggerMessage(EventId = 600, Message = "HybridCache event {Kind} for the key '{Key}'. {Advice}{Count} so far.")]
    private partial void Happened(
        LogLevel level, HybridEventKind kind, string key, string advice, long count, Exception? fault);

    private void Announce(HybridEvent happened, IEnumerable<string> tags)
    {
        Log(happened);
        if (_byTag is not null)
        {
            foreach (string tag in tags) _byTag.Add(1, _group, NameOf(happened.Kind), new("pinyon.tag", tag));
        }

        try
        {
            if (happened.Kind is not HybridEventKind.HandlerFailed) _handler?.Invoke(happened);
        }
        catch (Exception fault)
        {
            Note(HybridEventKind.HandlerFailed, happened.Key, fault: fault);
        }
    }

    private void Log(HybridEvent happened)
    {
        var kind = (int)happened.Kind;
        if (_levels[kind] is LogLevel.None) return;
        long now = _time.Now;
        long due = Volatile.Read(ref _logAt[kind]);
        if (now < due || Interlocked.CompareExchange(ref _logAt[kind], now + LogInterval, due) != due) return;

        // Keys can come from client requests. Truncate the key and replace control characters to prevent log injection.
        string key = string.Concat(happened.Key.Take(LongestLoggedKey).Select(c => char.IsControl(c) ? '?' : c));
        string advice = AdviceOf(happened.Kind);
        Happened(_levels[kind], happened.Kind, key, advice, _counts[kind].Value, happened.Exception);
    }
}
