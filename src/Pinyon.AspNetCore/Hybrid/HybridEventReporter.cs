using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Pinyon.Analysis;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Operations;

namespace Pinyon.AspNetCore.Hybrid;

/// <summary>
/// Reports the events of one <c>HybridCache</c>: counts them as metrics, logs them with a rate limit, and passes them
/// to the application's callback.
/// </summary>
internal sealed class HybridEventReporter
{
    /// <summary>The minimum time between two log messages for the same kind of event, in milliseconds.</summary>
    private const long LogIntervalMilliseconds = 10_000;

    private const int MaxLoggedKeyLength = 100;

    private static readonly HybridCacheEventKind[] Kinds = Enum.GetValues<HybridCacheEventKind>();

    private readonly StripedCounter[] _counts = [.. Kinds.Select(_ => new StripedCounter())];
    private readonly long[] _nextLogTimes = new long[Kinds.Length];
    private readonly ConcurrentDictionary<Type, bool> _failedTypes = new();
    private readonly ConcurrentDictionary<Type, bool> _localTypes = new();
    private readonly LogLevel[] _logLevels;
    private readonly KeyValuePair<string, object?> _groupTag;
    private readonly Action<HybridCacheEvent>? _handler;
    private readonly Counter<long>? _tagCounter;
    private readonly GroupAnalyzer _analyzer;
    private readonly Meter _meter;
    private readonly ILogger _logger;
    private readonly MonotonicTime _time;

    public HybridEventReporter(
        string group,
        GroupCounters counters,
        GroupAnalyzer analyzer,
        PinyonHybridCacheOptions options,
        Meter meter,
        ILogger logger,
        MonotonicTime time)
    {
        // Count L1 hits and factory calls directly in the cache group's own counters. The group's traffic and hit ratio
        // then include these events, and each event needs only one increment.
        _counts[(int)HybridCacheEventKind.LocalHit] = counters.L1Hits;
        _counts[(int)HybridCacheEventKind.Load] = counters.FactoryCalls;
        _analyzer = analyzer;
        _analyzer.HasFactories = true;
        _meter = meter;
        _logger = logger;
        _time = time;
        _handler = options.OnEvent;
        _groupTag = new("pinyon.group", group);
        _logLevels =
            [.. Kinds.Select(kind => options.LogLevels.TryGetValue(kind, out var level) ? level : LogLevel.None)];
        _tagCounter = options.ReportTagMetrics
            ? meter.CreateCounter<long>("pinyon.hybrid.tag.events", "{event}", "HybridCache events, by entry tag.")
            : null;
        meter.CreateObservableCounter(
            "pinyon.hybrid.events",
            () => Kinds.Select(kind => new Measurement<long>(_counts[(int)kind].Value, _groupTag, GetEventTag(kind))),
            "{event}",
            "Number of HybridCache events, such as hits, misses, loads, writes and failures, by kind.");
    }

    /// <summary>Creates the metrics of this cache's L1 cache.</summary>
    public void ObserveL1(L1Budget budget)
    {
        _meter.CreateObservableUpDownCounter(
            "pinyon.hybrid.local.entries",
            () => new Measurement<long>(budget.Count, _groupTag),
            "{entry}",
            "Number of entries in the in-process (L1) cache of HybridCache.");
        _meter.CreateObservableUpDownCounter(
            "pinyon.hybrid.local.usage",
            () => new Measurement<long>(budget.Bytes, _groupTag),
            "By",
            "Estimated memory used by the in-process (L1) cache of HybridCache, in bytes.");
    }

    /// <summary>
    /// Counts an event, and also logs it and invokes the application's callback if those are configured.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Report(
        HybridCacheEventKind kind, string key, IEnumerable<string>? tags = null, Exception? exception = null)
    {
        long number = _counts[(int)kind].Increment();
        if (kind is HybridCacheEventKind.LocalHit) _analyzer.RecordL1Hit(key, number);

        bool hasListeners = _handler is not null
            || _tagCounter is not null
            || _logLevels[(int)kind] is not LogLevel.None;
        if (hasListeners) Publish(new() { Kind = kind, Key = key, Exception = exception }, tags ?? []);
    }

    /// <summary>Reports that each instance keeps its own object. The log gets the cause once for each type.</summary>
    public void ReportLocalObject(Type type, string key, IEnumerable<string>? tags, Exception cause)
    {
        bool isLogged = _logLevels[(int)HybridCacheEventKind.SerializationFailed] is not LogLevel.None;
        if (isLogged && _localTypes.TryAdd(type, true))
        {
            string safeKey = Sanitize(key);
            HybridCacheLog.LocalObject(_logger, type, safeKey, cause.Message);
        }

        Report(HybridCacheEventKind.SerializationFailed, key, tags, cause);
    }

    /// <summary>Reports that a value has no equal copy. The log gets the cause once for each type.</summary>
    /// <param name="type">The cached type.</param>
    /// <param name="key">The key.</param>
    /// <param name="tags">The call's tags.</param>
    /// <param name="cause">The serializer's exception, or the loss.</param>
    /// <param name="obstacle">The reason why this instance cannot keep a factory's object either, or null.</param>
    public void ReportSerializationFailure(
        Type type, string key, IEnumerable<string>? tags, Exception cause, string? obstacle)
    {
        LogLevel level = _logLevels[(int)HybridCacheEventKind.SerializationFailed];
        if (level is not LogLevel.None && _failedTypes.TryAdd(type, true))
        {
            string safeKey = Sanitize(key);
            bool isLoss = cause is LossyValueException;
            string reason = isLoss
                ? cause.Message
                : $"The serializer cannot write this {type}. If the exception names a cycle, put [JsonIgnore] on the "
                    + "reference to the parent. Otherwise change the type, or register another serializer.";
            if (obstacle is not null) reason = $"{reason} This instance cannot keep the value either. {obstacle}";
            HybridCacheLog.SerializationFailed(_logger, level, safeKey, reason, isLoss ? null : cause);
        }

        Report(HybridCacheEventKind.SerializationFailed, key, tags, cause);
    }

    /// <summary>Truncates a key for the log, and escapes control characters to prevent log injection.</summary>
    public static string Sanitize(string key) => SafeText.Escape(key[..Math.Min(key.Length, MaxLoggedKeyLength)]);

    private static KeyValuePair<string, object?> GetEventTag(HybridCacheEventKind kind) =>
        new("pinyon.event", SnakeCase<HybridCacheEventKind>.Of(kind));

    private void Publish(HybridCacheEvent cacheEvent, IEnumerable<string> tags)
    {
        LogIfDue(cacheEvent);
        if (_tagCounter is not null)
        {
            foreach (string tag in tags)
            {
                _tagCounter.Add(1, _groupTag, GetEventTag(cacheEvent.Kind), new("pinyon.tag", tag));
            }
        }

        try
        {
            if (cacheEvent.Kind is not HybridCacheEventKind.HandlerFailed) _handler?.Invoke(cacheEvent);
        }
        catch (Exception exception)
        {
            Report(HybridCacheEventKind.HandlerFailed, cacheEvent.Key, exception: exception);
        }
    }

    private void LogIfDue(HybridCacheEvent cacheEvent)
    {
        var kind = (int)cacheEvent.Kind;
        if (_logLevels[kind] is LogLevel.None || cacheEvent.Kind is HybridCacheEventKind.SerializationFailed) return;

        long now = _time.Now;
        long due = Volatile.Read(ref _nextLogTimes[kind]);
        if (now < due
            || Interlocked.CompareExchange(ref _nextLogTimes[kind], now + LogIntervalMilliseconds, due) != due)
        {
            return;
        }

        string key = Sanitize(cacheEvent.Key);
        HybridCacheLog.Write(
            _logger, _logLevels[kind], cacheEvent.Kind, key, _counts[kind].Value, cacheEvent.Exception);
    }
}
