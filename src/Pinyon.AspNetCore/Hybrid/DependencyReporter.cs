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
    private readonly ConcurrentDictionary<object, (string Database, DependencyNotice[] Notices)> _shortLives = new();
    private bool _hasMetric;
    private bool _hasGauge;

    /// <summary>The number of times that each notice has been reported.</summary>
    public IEnumerable<KeyValuePair<DependencyNotice, long>> Counts => _counts;

    /// <summary>The tables and databases whose results have short lives at present, each with its reason.</summary>
    public IEnumerable<(string Database, DependencyNotice Notice)> ShortLives => _shortLives.Values
        .SelectMany(source => source.Notices, (source, notice) => (source.Database, notice));

    /// <summary>Records a lasting reason for short lives, unless its source already has one.</summary>
    public void AddShortLives(object source, string database, DependencyNotice notice)
    {
        if (!_shortLives.ContainsKey(source)) SetShortLives(source, database, [notice]);
    }

    /// <summary>Replaces the reasons of one source, such as a database, and logs the new ones.</summary>
    public void SetShortLives(object source, string database, DependencyNotice[] notices)
    {
        notices = [.. notices.Take(MaxNamedTables)];
        DependencyNotice[] known = _shortLives.GetValueOrDefault(source).Notices ?? [];
        _shortLives[source] = (database, notices);
        if (notices.Length > 0 && !Interlocked.Exchange(ref _hasGauge, true)) CreateGauge();
        foreach (IGrouping<string, DependencyNotice> added in notices.Except(known).GroupBy(each => each.Message))
        {
            string tables = string.Join(", ", added.Select(notice => notice.Table ?? "any table"));
            HybridCacheLog.ShortLives(_logger, tables, database, added.Key);
        }
    }

    /// <summary>Counts a notice about a result, and logs the notice the first time that it occurs.</summary>
    /// <param name="key">The result's cache key, or the path of a page.</param>
    /// <param name="notice">The notice.</param>
    public void Report(string key, DependencyNotice notice)
    {
        if (Count(notice) > 1) return;

        key = HybridEventReporter.Sanitize(key);
        if (notice.Effect is NoticeEffect.NotCached) HybridCacheLog.UnshareableValue(_logger, key, notice.Message);
        else if (notice.Effect is NoticeEffect.ShortLives) HybridCacheLog.ShortLivedValue(_logger, key, notice.Message);
        else if (notice.Effect is NoticeEffect.NotStored) HybridCacheLog.UnstoredValue(_logger, key, notice.Message);
        else HybridCacheLog.ImpreciseValue(_logger, key, notice.Message);
    }

    /// <summary>Counts a notice, and returns how often it has occurred.</summary>
    public long Count(DependencyNotice notice)
    {
        if (!_counts.ContainsKey(notice) && _counts.Count >= MaxNamedTables) notice = notice with { Table = null };
        if (!Interlocked.Exchange(ref _hasMetric, true)) CreateMetric();
        return _counts.AddOrUpdate(notice, 1, static (_, count) => count + 1);
    }

    private void CreateGauge() => meters.Create(NodeApi.MeterName).CreateObservableGauge(
        "pinyon.dependency.short_lives",
        () => ShortLives.Select(each => new Measurement<long>(
            1,
            new("pinyon.cause", each.Notice.Cause),
            new("pinyon.database", each.Database),
            new("pinyon.table", each.Notice.Table ?? ""))),
        "{table}",
        "Is 1 for each table or database whose entries live only for MaxStaleness, because it is not accounted for.");

    private void CreateMetric() => meters.Create(NodeApi.MeterName).CreateObservableCounter(
        "pinyon.dependency.notices",
        () => _counts.GroupBy(each => (each.Key.Effect, each.Key.Cause, each.Key.Table), each => each.Value)
            .Select(series => new Measurement<long>(
                series.Sum(),
                new("pinyon.effect", SnakeCase<NoticeEffect>.Of(series.Key.Effect)),
                new("pinyon.cause", series.Key.Cause),
                new("pinyon.table", series.Key.Table ?? ""))),
        "{notice}",
        "Results that dependency tracking cached briefly or not at all, and invalidations of a table or database.");
}
