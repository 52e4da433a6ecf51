using System.Collections.Immutable;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.Configuration;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Discovery;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Confirms the old entries of an instance, with one <see cref="DatabaseMonitor"/> for each database.
/// </summary>
/// <remarks>A report speaks only for one cluster, so only the application's first node gets confirmations.</remarks>
internal sealed class TableAccountant : ITableAccountant, IHostedService, IHealthCheck
{
    public const int MaxDatabases = 8;

    public const string HealthCheckName = "pinyon/database";

    /// <summary>The longest wait of a hit for a reading, and of a stopping instance for its last one.</summary>
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new();
    private readonly IServiceProvider _services;

    // Resolved on first use, so that a tool that only inspects a database context does not create a node.
    private readonly Lazy<MonitorHost?> _host;
    private ImmutableArray<DatabaseMonitor> _monitors = [];

    /// <summary>The search for the databases of the registered contexts, or null before it has started.</summary>
    private Task? _search;

    public TableAccountant(IServiceProvider services)
    {
        _services = services;
        _host = new Lazy<MonitorHost?>(CreateHost, LazyThreadSafetyMode.PublicationOnly);
    }

    public MonotonicTime? Clock => Host?.Clock;

    public object Positions => _monitors.Select(monitor => (monitor, monitor.Positions)).ToArray();

    /// <summary>The shared services, or null if this instance does not account.</summary>
    public MonitorHost? Host => _host.Value;

    /// <summary>Returns the stamps of a query, which are empty if any of its tables has none.</summary>
    /// <param name="factory">The factory that has run the query.</param>
    /// <param name="address">The database.</param>
    /// <param name="tables">The names of the query's tables.</param>
    public static TableStamp[] GetStamps(EntryDependencies factory, DatabaseAddress address, IEnumerable<string> tables)
    {
        var known = factory.TablePositions as (DatabaseMonitor Monitor, DatabasePositions? Positions)[] ?? [];
        if (Array.Find(known, each => each.Monitor.Address == address) is not ({ } monitor, { } positions)) return [];

        List<TableStamp> stamps = [];
        foreach (string table in tables)
        {
            if (positions.FindTable(table) is not { } stamp)
            {
                monitor.OnUncounted(table);
                return [];
            }

            stamps.Add(stamp);
        }

        return stamps.Count <= TableReads.MaxStamps ? [.. stamps] : [];
    }

    /// <summary>Records that a command of a context has got an answer, which ends an outage of its database.</summary>
    public static void OnAnswer(IRelationalConnection connection)
    {
        if (!DatabaseLink.IsAnyInOutage) return;

        var address = DatabaseAddress.Of(connection.DbConnection);
        connection.Context.GetService<TableAccountant>().Find(address)?.Link.OnAnswer();
    }

    /// <summary>Returns the monitor of a connection that the application uses, or null if it can have none.</summary>
    public DatabaseMonitor? Use(DbConnection connection)
    {
        try
        {
            if (Host is not { } host) return null;
            if (!NpgsqlDriver.Owns(connection))
            {
                host.Notices.AddShortLives(connection.GetType(), connection.Database, ShortLifeNotices.NoCounters);
                return null;
            }

            var address = DatabaseAddress.Of(connection);
            DatabaseMonitor? monitor = Find(address) ?? (address.IsDefinite ? TryAdd(address, connection, host) : null);
            monitor?.OnUse(connection, _monitors.AsSpan());
            return monitor;
        }
        catch (Exception)
        {
            // The node cannot be created, or is disposed. The host reports that, and the command must not fail for it.
            return null;
        }
    }

    public long GetConfirmedUntil(TableStamp[] stamps) => Judge(stamps).Until;

    public async ValueTask<long> ConfirmAsync(TableStamp[] stamps, CancellationToken cancellationToken)
    {
        MonitorHost host = Host!;
        var deadline = Deadline.After(MaxWait, host.Time);
        while (true)
        {
            Task progress = host.Progress;
            Verdict verdict = Judge(stamps);
            if (!verdict.IsPending || deadline.Remaining == TimeSpan.Zero) return verdict.Until;
            await progress.CompletesWithinAsync(deadline.Remaining, host.Time, cancellationToken);
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // Without this instance's last reports and ranges, the other instances and its successor would lose entries.
    public async Task StopAsync(CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        if (_monitors.IsEmpty || cancellationToken.IsCancellationRequested) return;

        MonitorHost host = Host!;
        using var timeout = new CancellationTokenSource(MaxWait, host.Time);
        long now = host.Now;
        DatabaseMonitor[] sharing = [.. _monitors.Where(monitor => monitor.TryShareForSuccessors())];
        try
        {
            await host.Reports.FlushAsync(timeout.Token);
            for (Task progress = host.Progress; sharing.Any(IsSharing); progress = host.Progress)
            {
                await progress.WaitAsync(timeout.Token);
            }
        }
        catch (OperationCanceledException)
        {
            // That only costs hits.
        }

        bool IsSharing(DatabaseMonitor monitor) => monitor.SharedAt < now && monitor.Link.Status is LinkStatus.Reading;
    }

    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        string names = string.Join(
            ", ", _monitors.Where(each => each.Link.Status is LinkStatus.Outage).Select(each => each.Address.Name));
        return Task.FromResult(names.Length == 0
            ? HealthCheckResult.Healthy()
            : HealthCheckResult.Degraded(
                $"The database {names} does not answer. Its cached entries are still served, and can miss changes "
                + "that other programs make meanwhile. Check the server and the network."));
    }

    private DatabaseMonitor? Find(DatabaseAddress address)
    {
        foreach (DatabaseMonitor monitor in _monitors)
        {
            if (monitor.Address == address) return monitor;
        }

        return null;
    }

    private DatabaseMonitor? TryAdd(DatabaseAddress address, DbConnection connection, MonitorHost host)
    {
        string[] memberTables =
            [MemberTableName.DefaultName, .. _services.GetServices<MemberTableName>().Select(table => table.Name)];
        using (_lock.Enter())
        {
            if (Find(address) is { } known) return known;
            if (_monitors.Length < MaxDatabases)
            {
                var template = (DbConnection)((ICloneable)connection).Clone();
                var reader = new CounterReader(address, memberTables) { Template = template };
                _monitors = _monitors.Add(new DatabaseMonitor(address, reader, host));
                return _monitors[^1];
            }
        }

        host.Notices.AddShortLives(this, address.Name, ShortLifeNotices.ManyDatabases);
        return null;
    }

    private Verdict Judge(TableStamp[] stamps)
    {
        long now = Host!.Clock.Now;
        long until = long.MaxValue;
        bool isRefused = false;
        foreach (TableStamp stamp in stamps)
        {
            Verdict verdict = Judge(stamp);
            until = Math.Min(until, verdict.Until);
            isRefused |= verdict.Until <= now && !verdict.IsPending;
        }

        return new Verdict(until, IsPending: until <= Host.Clock.Now && !isRefused);
    }

    private Verdict Judge(TableStamp stamp)
    {
        foreach (DatabaseMonitor monitor in _monitors)
        {
            if (monitor.Judge(stamp) is { } verdict) return verdict;
        }

        // The stamp is of a former state, of a later one, or of a database that this instance has not used yet.
        bool isPending = !SearchContextsAsync().IsCompleted;
        foreach (DatabaseMonitor monitor in _monitors.Where(each => each.IsOutdated))
        {
            monitor.Demand();
            isPending = true;
        }

        return new Verdict(Until: 0, isPending);
    }

    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    private Task SearchContextsAsync()
    {
        using (_lock.Enter())
        {
            if (_search is not null) return _search;

            var search = new TaskCompletionSource();
            Host!.Tasks.RunWithoutContext(() =>
            {
                foreach (ObservedContext observed in _services.GetServices<ObservedContext>()) Search(observed.Type);
                search.SetResult();
                Host.OnProgress();
                return Task.CompletedTask;
            });
            return _search = search.Task;
        }
    }

    private void Search(Type contextType)
    {
        try
        {
            using IServiceScope scope = _services.CreateScope();
            var context = (DbContext)scope.ServiceProvider.GetRequiredService(contextType);
            DbConnection connection = context.GetService<IRelationalConnection>().DbConnection;
            if (NpgsqlDriver.Owns(connection)) Use(connection);
        }
        catch (Exception)
        {
            // The context is not relational, or needs a request to choose a tenant. Its first query adds its database.
        }
    }

    private MonitorHost? CreateHost()
    {
        // The counters can be ten seconds late, so they cannot keep a shorter bound.
        long? bound = _services.GetRequiredService<StalenessBound>().Milliseconds;
        if (bound is null || bound < StalenessBound.Default.Milliseconds) return null;

        PinyonNode node = _services.GetPinyonNode(_services.GetServices<InvalidatedCluster>().First().NodeKey);
        CacheGroup? group = node.Api.Groups.DeclaredNames.Order(StringComparer.Ordinal).Select(node.GetGroup)
            .Where(each => each.Api.Options.Tracking is not DependencyTracking.None)
            .MinBy(each => each.Api.HasLoader);
        return group is null
            ? null
            : new MonitorHost(
                node.Api,
                group,
                new ReportChannel(node.Api, OnReport),
                _services.GetRequiredService<ChangeInvalidator>(),
                _services.GetRequiredService<DependencyReporter>());
    }

    private void OnReport(CommitReport report)
    {
        foreach (DatabaseMonitor monitor in _monitors) monitor.OnReport(report);
        if (_host.IsValueCreated) Host?.OnReport(report);
    }
}
