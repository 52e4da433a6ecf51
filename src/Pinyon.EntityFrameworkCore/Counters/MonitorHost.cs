using System.Collections.Immutable;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Tags;
using Pinyon.FrontEnds;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The services and signals that the <see cref="DatabaseMonitor"/>s of an instance share.</summary>
/// <param name="Node">The node whose removals are accounted for.</param>
/// <param name="Group">A group of that node that tracks dependencies, if possible without a loader.</param>
/// <param name="Reports">Carries the reports of commits.</param>
/// <param name="Invalidator">Removes the tags of unexplained changes.</param>
/// <param name="Notices">Receives the reasons for short lives.</param>
internal sealed record MonitorHost(
    NodeApi Node, CacheGroup Group, ReportChannel Reports, ChangeInvalidator Invalidator, DependencyReporter Notices)
{
    private ImmutableDictionary<object, ListenedTables> _listened = ImmutableDictionary<object, ListenedTables>.Empty;
    private TaskCompletionSource _progress = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ImmutableList<Action<CommitReport>> _reportHandlers = [];

    /// <summary>The time in milliseconds on the clock of the ledgers.</summary>
    public long Now => Group.Api.L2.Time.Now;

    /// <summary>The clock by which entries expire.</summary>
    public MonotonicTime Clock => Group.Api.L2.EntryTime;

    public TimeProvider Time => Node.Time;

    public BackgroundTasks Tasks => Node.Tasks;

    /// <summary>Completes when the verdict of any monitor may have changed.</summary>
    public Task Progress => Volatile.Read(ref _progress).Task;

    public void OnProgress() =>
        Interlocked.Exchange(ref _progress, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

    /// <summary>Passes the report of each commit in the cluster to a handler, on the receiving thread.</summary>
    public void AddReportHandler(Action<CommitReport> handler) =>
        ImmutableInterlocked.Update(ref _reportHandlers, handlers => handlers.Add(handler));

    public void RemoveReportHandler(Action<CommitReport> handler) =>
        ImmutableInterlocked.Update(ref _reportHandlers, handlers => handlers.Remove(handler));

    public void OnReport(CommitReport report)
    {
        foreach (Action<CommitReport> handler in _reportHandlers) handler(report);
    }

    /// <summary>Replaces what is known about one listener.</summary>
    public void SetListened(object listener, ListenedTables tables) =>
        ImmutableInterlocked.AddOrUpdate(ref _listened, listener, tables, (_, _) => tables);

    /// <summary>Returns the <see cref="ListenedTables.Marker"/> of each healthy listener of the database.</summary>
    public string[] FindListenerMarkers(ulong database) =>
        _listened.IsEmpty ? [] : [.. FindHealthy(database).Select(each => each.Marker)];

    /// <summary>Returns the tables of a database that healthy listeners follow, or null if there are none.</summary>
    public ListenedTables? FindListened(ulong database)
    {
        ListenedTables[] all = [.. FindHealthy(database)];
        return all.Length == 0
            ? null
            : new ListenedTables(database, [.. all.SelectMany(each => each.Tables)], all.Min(each => each.Until));
    }

    private IEnumerable<ListenedTables> FindHealthy(ulong database) =>
        _listened.Values.Where(each => each.Database == database && Clock.Now < each.Until);
}

/// <summary>The tables whose changes a listener has recently been seen to invalidate without a gap.</summary>
/// <param name="Database">The <see cref="CounterReading.Database"/>.</param>
/// <param name="Tables">The normalized names of the tables.</param>
/// <param name="Until">The time until which that allows hits, on the clock by which entries expire.</param>
internal sealed record ListenedTables(ulong Database, HashSet<string> Tables, long Until)
{
    /// <summary>
    /// The prefix of a message in the write-ahead log that makes the listener wait for the transaction's report.
    /// </summary>
    public string Marker { get; init; } = "";
}
