using System.Data.Common;
using System.Runtime.InteropServices;
using Microsoft.EntityFrameworkCore.Migrations;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Drives the <see cref="ChangeLedger"/> of one database: reads the counters while old entries are in use, exchanges
/// ranges with the cluster, and removes the tags of unexplained changes. This class is thread-safe.
/// </summary>
/// <param name="address">The database.</param>
/// <param name="reader">Reads the database's counters.</param>
/// <param name="host">The services that all monitors of the instance share.</param>
internal sealed class DatabaseMonitor(DatabaseAddress address, CounterReader reader, MonitorHost host)
{
    // All durations are in milliseconds.

    /// <summary>The time after its start for which a reading allows hits.</summary>
    public const long ReadingLifetime = 4000;

    private const long ReadingInterval = 1000;

    /// <summary>The pause before an unsettled reading is judged again, and the further one before the next.</summary>
    private const long RetryInterval = 100;

    /// <summary>The time after a hit of an old entry for which the readings continue.</summary>
    private const long DemandDuration = 5000;

    /// <summary>The shortest time between two readings that only bring the catalog up to date.</summary>
    private const long RefreshInterval = 10_000;

    /// <summary>The age of the latest reading at which a write starts another, to learn of new triggers.</summary>
    private const long CatalogLifetime = 60_000;

    /// <summary>The time after the last reading for a hit at which the connection is closed.</summary>
    private const long IdleTimeout = 60_000;

    /// <summary>The number of half seconds after which a reading without an answer begins an outage.</summary>
    private const int PatienceSteps = 4;

    private const int MaxShareAttempts = 3;

    private readonly Lock _lock = new();
    private readonly ChangeLedger _ledger = new();
    private readonly HashSet<string> _uncountedTables = new(StringComparer.Ordinal);
    private readonly Deadline _firstReading = Deadline.After(TimeSpan.FromMilliseconds(ReadingInterval), host.Time);
    private HashSet<string> _followedSets = [];
    private long _followedUntil;

    /// <summary>Ends the pause of the running loop, or is null if no loop runs.</summary>
    private TaskCompletionSource? _wake;

    private long _demandedUntil = long.MinValue / 2;
    private long _refreshedAt = long.MinValue / 2;

    /// <summary>The time until which readings follow each other quickly, because an instance is joining.</summary>
    private long _hurriesUntil;

    /// <summary>
    /// The time until which this instance may still receive the ranges from before its first reading.
    /// </summary>
    private long _joinsUntil = long.MaxValue;

    public DatabaseAddress Address => address;

    public DatabaseLink Link { get; } = new();

    /// <summary>
    /// The state for the queries and writes that begin now, or null if the database does not account.
    /// </summary>
    public DatabasePositions? Positions { get; private set; }

    /// <summary>The start of the latest reading whose ranges have been offered to the cluster.</summary>
    public long SharedAt { get; private set; }

    /// <summary>Whether a reading is about to show tables that the latest one lacks, if there are any.</summary>
    public bool IsOutdated
    {
        get
        {
            lock (_lock) return Link.Status is LinkStatus.Reading && !IsLatestNewerThan(ReadingInterval);
        }
    }

    /// <summary>Whether the first reading is running, and began less than a second ago.</summary>
    public bool IsStarting =>
        Positions is null && Link.Status is LinkStatus.Reading && _firstReading.Remaining > TimeSpan.Zero;

    private long Now => host.Group.Api.L2.Time.Now;

    /// <summary>Records that the application uses a connection to the database.</summary>
    public void OnUse(DbConnection connection)
    {
        if (Positions is not null && Link.Status is LinkStatus.Reading) return;

        // An interceptor may have given the connection a new password.
        if (Refresh()) reader.Template = (DbConnection)((ICloneable)connection).Clone();
    }

    /// <summary>Records that the application is about to write to the database.</summary>
    public void OnWrite()
    {
        lock (_lock)
        {
            if (Positions is not null && !IsLatestNewerThan(CatalogLifetime)) Refresh();
        }
    }

    /// <summary>Waits while the monitor <see cref="IsStarting"/>.</summary>
    public async Task WaitForStartAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        for (Task progress = host.Progress; IsStarting; progress = host.Progress)
        {
            await progress.CompletesWithinAsync(_firstReading.Remaining, host.Time, CancellationToken.None);
        }
    }

    /// <summary>Starts one reading, and returns true, unless this method has recently done so.</summary>
    public bool Refresh()
    {
        lock (_lock)
        {
            long interval = Positions is null && Link.Problem is null ? ReadingInterval : RefreshInterval;
            if (Now - _refreshedAt < interval) return false;

            _refreshedAt = Now;
            Wake();
            return true;
        }
    }

    /// <summary>Records that a query has read a table without a stamp, or any table if the name is null.</summary>
    public void OnUncounted(string? table)
    {
        lock (_lock) _uncountedTables.Add(table ?? TableCatalog.AnyTable);
        Refresh();
    }

    /// <summary>Keeps the readings going, and starts one at once if the latest is older than their interval.</summary>
    public void Demand()
    {
        lock (_lock)
        {
            bool wasIdle = Now >= _demandedUntil;
            _demandedUntil = Now + DemandDuration;
            if (wasIdle || (Link.Status is LinkStatus.Reading && !IsLatestNewerThan(ReadingLifetime))) Wake();
        }
    }

    /// <summary>Judges a stamp for a hit, or returns null if the stamp is not one of this database's.</summary>
    public Verdict? Judge(TableStamp stamp)
    {
        lock (_lock)
        {
            if (_ledger.Find(stamp.Table) is not { } account) return null;

            account.IsUsed = true;
            Demand();
            bool isFollowed = _followedSets.Contains(account.Set.Key);
            bool isAccounted = stamp.Position >= account.AccountedFrom;
            long entryTime = host.Clock.Now;
            if (Link.Status is LinkStatus.Outage)
            {
                return new Verdict(isAccounted || isFollowed ? entryTime + ReadingInterval : 0, IsPending: false);
            }

            long until = Math.Max(
                isAccounted ? account.ConfirmedUntil : 0,
                isFollowed ? Math.Min(_followedUntil, _ledger.Latest!.ValidUntil) : 0);
            bool mayBeConfirmed = isAccounted ? MayBeConfirmed(account) : Now < _joinsUntil;
            mayBeConfirmed |= isFollowed && !IsLatestNewerThan(ReadingLifetime);
            return new Verdict(until, until <= entryTime && mayBeConfirmed && Link.Status is LinkStatus.Reading);
        }
    }

    /// <summary>Returns whether a healthy listener follows a table.</summary>
    public bool IsFollowed(string table)
    {
        lock (_lock) return host.Clock.Now < _followedUntil && _followedSets.Contains(TableCatalog.Normalize(table));
    }

    /// <summary>Reports a commit of this instance to all instances.</summary>
    public void Send(CommitReport report)
    {
        if (report.Tables.Length > 0) host.Reports.Send(report);
    }

    /// <summary>Receives a report of any database, or the request of a joining instance.</summary>
    public void OnReport(CommitReport report)
    {
        lock (_lock)
        {
            if (report.Tables.Length > 0) _ledger.AddReport(report, Now);
            else if (report.Database == _ledger.Latest?.Database) Hurry();
        }
    }

    /// <summary>
    /// Starts a reading for the instances that join later, and returns whether there is anything to share.
    /// </summary>
    public bool TryShareForSuccessors()
    {
        lock (_lock)
        {
            if (Positions is not null) Wake();
            return Positions is not null;
        }
    }

    private bool IsLatestNewerThan(long age) =>
        _ledger.Latest is { } latest && host.Clock.Now < latest.ValidUntil - ReadingLifetime + age;

    // A caller does not wait for the late reports of a table that other programs keep changing.
    private bool MayBeConfirmed(TableAccount account) =>
        account.UnexplainedSince is not { } since
        || !IsLatestNewerThan(ReadingLifetime)
        || (Now - since < TableAccount.MaxReportDelay / 2 && !account.History.IsFrequent(Now));

    private void Hurry()
    {
        if (Now >= _hurriesUntil) Wake();
        _hurriesUntil = Now + ReadingInterval;
    }

    private void Wake()
    {
        if (_wake is not null)
        {
            _wake.TrySetResult();
            return;
        }

        _wake = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        host.Tasks.RunWithoutContext(RunAsync);
    }

    private async Task RunAsync()
    {
        try
        {
            do await PollAsync();
            while (NeedsReadings() || await WaitWhileIdleAsync());
        }
        catch (Exception)
        {
            // The node is stopping. After any other failure, no reading confirms an entry until the next demand.
            await reader.DisposeAsync();
            Link.OnIdle();
            lock (_lock) _wake = null;
            throw;
        }
    }

    private async Task PollAsync()
    {
        // 1. Read the counters, and judge them by the reports so far.
        long startedAt = Now;
        await ReadAsync();
        await SettleAsync();

        // 2. Give late reports a moment. If they do not settle the reading, it may have raced with a commit.
        if (IsUnsettled() && !await WaitForWakeAsync(RetryInterval)) await SettleAsync();
        bool isUrgent = IsUnsettled();
        if (NeedsReadings()) await WaitForWakeAsync(isUrgent ? RetryInterval : startedAt + ReadingInterval - Now);
    }

    // Returns false if the loop ends. Only an instance that has served old entries keeps its connection for a while.
    private async Task<bool> WaitWhileIdleAsync()
    {
        Link.OnIdle();
        if (await WaitForWakeAsync(Math.Max(0, Volatile.Read(ref _demandedUntil) + IdleTimeout - Now))) return true;

        await reader.DisposeAsync();
        lock (_lock)
        {
            if (!_wake!.Task.IsCompleted) _wake = null;
            return _wake is not null;
        }
    }

    private ValueTask<bool> WaitForWakeAsync(long milliseconds) => _wake!.Task.CompletesWithinAsync(
        TimeSpan.FromMilliseconds(Math.Max(0, milliseconds)), host.Time, host.Tasks.Stopping);

    private bool NeedsReadings()
    {
        lock (_lock) return Now < Math.Max(_demandedUntil, _hurriesUntil);
    }

    private bool IsUnsettled()
    {
        lock (_lock)
        {
            if (Link.Status is not LinkStatus.Reading) return false;

            return Now < _hurriesUntil || _ledger.Accounts
                .Where(account => account is { IsUsed: true, IsSettled: false })
                .Any(account => !account.History.IsFrequent(Now) && !IsFollowed(account));
        }
    }

    private bool IsFollowed(TableAccount account) =>
        host.Clock.Now < _followedUntil && _followedSets.Contains(account.Set.Key);

    private async Task ReadAsync()
    {
        lock (_lock) _wake = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        CancellationToken stopping = host.Tasks.Stopping;
        Task<CounterReading> reading = reader.ReadAsync(() => (Now, host.Clock.Now + ReadingLifetime), stopping);

        // Count steps instead of time, so that a pause of this process does not look like an outage.
        var step = TimeSpan.FromMilliseconds(ReadingInterval / 2);
        for (int i = 1; !await reading.CompletesWithinAsync(step, host.Time, CancellationToken.None); i++)
        {
            if (i >= PatienceSteps) Link.OnSilence();
            host.OnProgress();
        }

        try
        {
            Add(await reading);
        }
        catch (Exception error) when (!stopping.IsCancellationRequested)
        {
            if (DatabaseLink.IsSilence(error)) Link.OnSilence();
            else Link.OnRefusal((error as UncountedException)?.Notice ?? ShortLifeNotices.Unreadable(error.Message));
            if (error is UncountedException) Positions = null;
        }
    }

    private void Add(CounterReading reading)
    {
        lock (_lock)
        {
            _ledger.AddReading(reading, Now);
            Positions = new DatabasePositions(reading.Database, reader.Identity, reading.Catalog, _ledger.GetStamps());
            Link.OnReading();

            // This reading has answered the requests that arrived while it ran, unless the clock has jumped meanwhile.
            if (IsLatestNewerThan(ReadingInterval) && Now < _demandedUntil)
            {
                _wake = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            }
        }
    }

    private async Task SettleAsync()
    {
        UnexplainedChange[] changes;
        lock (_lock)
        {
            FindFollowedSets();
            changes = Array.FindAll(_ledger.Judge(Now), NeedsRemoval);
        }

        host.OnProgress();
        if (Link.Status is LinkStatus.Reading && _ledger.Latest is { } latest)
        {
            Remove(await ShareAsync(latest.Database, changes));
            SharedAt = latest.StartedAt;
        }

        host.Notices.SetShortLives(address, address.Name, FindShortLives());
        host.OnProgress();
    }

    private void FindFollowedSets()
    {
        if (Link.Status is not LinkStatus.Reading || _ledger.Latest is not { } latest) return;

        _followedSets = [];
        if (host.FindListened(latest.Database) is not { } listened) return;

        TableSet[] sets = latest.Catalog.Sets;
        TableSet[] named = Array.FindAll(sets, set => set.CanBeFollowed && listened.Tables.Contains(set.Key));

        // The history of migrations changes only together with the catalog, or with tables that are followed.
        IEnumerable<uint> history = latest.Catalog.GetStorage(HistoryRepository.DefaultTableName);
        HashSet<uint> tables = [.. named.SelectMany(set => set.Tables), .. history];
        IEnumerable<TableSet> unnamed = sets.Where(set => set.Name is null && tables.IsSupersetOf(set.Tables));
        _followedSets = [.. named.Concat(unnamed).Select(set => set.Key)];
        _followedUntil = listened.Until;
    }

    // The removal of a table includes the tag of any table. A view or partition has tags only if a model maps it.
    private bool NeedsRemoval(UnexplainedChange change) => change.Account is not { } account
        || (account.Set.Name is not null && (account.Set.IsPlainTable || account.IsUsed) && !IsFollowed(account));

    // Exchanges ranges with the cluster, and returns the changes that this instance is the first to have found.
    private async Task<UnexplainedChange[]> ShareAsync(ulong database, UnexplainedChange[] changes)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromMilliseconds(ReadingInterval), host.Time);
        var shared = new SharedRanges(host.Group, database);
        try
        {
            int maxAttempts = changes.Length > 0 || Now < _hurriesUntil ? MaxShareAttempts : 1;
            for (int attempt = 1; attempt <= maxAttempts; attempt++)
            {
                await shared.ReadAsync(timeout.Token);
                Dictionary<ulong, AccountedRange> merged;
                lock (_lock)
                {
                    changes = Array.FindAll(changes, change => !_ledger.IsKnown(change, shared.Ranges));
                    merged = _ledger.Merge(shared.Ranges);
                    WaitForEarlierRanges(database, shared.Ranges, merged);
                }

                if (await shared.TryWriteAsync(merged, timeout.Token)) break;
            }
        }
        catch (Exception exception) when (exception is CacheException or OperationCanceledException)
        {
            // The node reports its own failures, and this instance's own ranges suffice for freshness.
            lock (_lock) _joinsUntil = Math.Min(_joinsUntil, Now);
        }

        return changes;
    }

    // The cluster's range of a busy table ends before this instance's first reading, until an instance reads again.
    private void WaitForEarlierRanges(
        ulong database, Dictionary<ulong, AccountedRange> shared, Dictionary<ulong, AccountedRange> merged)
    {
        if (_joinsUntil != long.MaxValue) return;

        bool hasGap = merged.Any(
            own => shared.TryGetValue(own.Key, out AccountedRange other) && other.To < own.Value.From);
        _joinsUntil = hasGap ? Now + ReadingInterval : 0;
        if (hasGap) host.Tasks.Defer(() => host.Reports.Send(new CommitReport(database, Transaction: 0, Tables: [])));
    }

    private void Remove(UnexplainedChange[] changes)
    {
        var removal = new ChangeSet(address.Name);
        foreach (UnexplainedChange change in changes)
        {
            if (change.Account is { } account) removal.AddUnknownRows(account.Set.Name!, ChangeNotices.Unexplained);
            else removal.AddUnknownTables(ChangeNotices.CatalogChange);
        }

        host.Tasks.Observe(host.Invalidator.InvalidateAsync(removal));
    }

    private DependencyNotice[] FindShortLives()
    {
        if (Link.Problem is { } problem) return [problem];

        lock (_lock)
        {
            _uncountedTables.RemoveWhere(table => Positions?.FindTable(table) is not null);
            IEnumerable<string> changing = _ledger.Accounts
                .Where(each => each.IsUsed && each.History.IsFrequent(Now) && !IsFollowed(each))
                .Select(each => each.Set.Name ?? each.Set.Key);
            return
            [
                .. changing.Select(table => ShortLifeNotices.ForeignWrites with { Table = table }),
                .. _uncountedTables.Select(table => ShortLifeNotices.UncountedTable with { Table = table }),
            ];
        }
    }
}

/// <summary>The answer of a <see cref="DatabaseMonitor"/> for one table of an old entry.</summary>
/// <param name="Until">The time until which the table allows hits, on the clock by which entries expire.</param>
/// <param name="IsPending">Whether that time has passed, but a reading or report may extend it shortly.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Verdict(long Until, bool IsPending);
