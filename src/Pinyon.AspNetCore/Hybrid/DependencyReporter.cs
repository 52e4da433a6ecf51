using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.Hybrid;

/// <summary>Counts an application's <see cref="DependencyNotice"/>s for its metrics and its dashboard.</summary>
internal sealed class DependencyReporter(IMeterFactory meters, ILoggerFactory loggers)
{
    /// <summary>The most distinct notices that name their table. Further tables are counted together.</summary>
    public const int MaxNamedTables = 200;

    private readonly ConcurrentDictionary<DependencyNotice, long> _counts = new();
    private readonly NonThrowingLogger _logger = new(loggers.CreateLogger("Pinyon.HybridCache"));
    private bool _hasMetric;

    /// <summary>The number of times that each notice has been reported.</summary>
    public IEnumerable<KeyValuePair<DependencyNotice, long>> Counts => _counts;

    /// <summary>Counts a notice about a result, and logs the notice the first time that it occurs.</summary>
    /// <param name="key">The result's cache key, or the path of a page.</param>
    /// <param name="notice">The notice.</param>
    public void Report(string key, DependencyNotice notice)
    {
        if (Count(notice) > 1) return;

        key = HybridEventReporter.Sanitize(key);
        if (notice.Effect is NoticeEffect.NotCached) HybridCacheLog.UnshareableValue(_logger, key, notice.Message);
        else HybridCacheLog.ImpreciseValue(_logger, key, notice.Message);
    }

    /// <summary>Counts a notice, and returns how often it has occurred.</summary>
    public long Count(DependencyNotice notice)
    {
        if (!_counts.ContainsKey(notice) && _counts.Count >= MaxNamedTables) notice = notice with { Table = null };
        if (!Interlocked.Exchange(ref _hasMetric, true)) CreateMetric();
        return _counts.AddOrUpdate(notice, 1, static (_, count) => count + 1);
    }

    private void CreateMetric() => meters.Create(NodeApi.MeterName).CreateObservableCounter(
        "pinyon.dependency.notices",
        () => _counts.GroupBy(each => (each.Key.Effect, each.Key.Cause, each.Key.Table), each => each.Value)
            .Select(series => new Measurement<long>(
                series.Sum(),
                new("pinyon.effect", SnakeCase<NoticeEffect>.Of(series.Key.Effect)),
                new("pinyon.cause", series.Key.Cause),
                new("pinyon.table", series.Key.Table ?? ""))),
        "{notice}",
        "Results that dependency tracking did not cache, and changes that invalidated a whole table or database.");
}
