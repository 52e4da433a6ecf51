using System.Data;
using System.Data.Common;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Gives the <see cref="ChangeLedger"/> of one database its readings and reports, and acts on its judgments: allows or
/// refuses the hits of old entries, and removes the tags of unexplained changes. This class is thread-safe.
/// </summary>
internal sealed class DatabaseMonitor
{
    // All durations are in milliseconds.

    /// <summary>The time after its start for which a reading allows hits.</summary>
    public const long ReadingLifetime = 4000;

    private const long ReadingInterval = ReadingSchedule.Interval;

    /// <summary>The time between two readings while all is settled. The next one has as long again to arrive.</summary>
    private const long SettledInterval = ReadingLifetime / 2;

    /// <summary>The pause before an unsettled reading is judged again, and the further one before the next.</summary>
    private const long RetryInterval = 100;

    /// <summary>The shortest time between two readings that wait for a busy session to become idle.</summary>
    private const long LagRetryInterval = 250;

    /// <summary>The number of such readings in a row after which no hit waits for the session any longer.</summary>
    private const int MaxLagRetries = 4;

    /// <summary>The shortest time between two readings that only bring the catalog up to date.</summary>
    private const long RefreshInterval = 10_000;

    /// <summary>The age of the latest reading at which a write starts another, to learn of new triggers.</summary>
    private const long CatalogLifetime = 60_000;

    /// <summary>The number of half seconds after which a reading without an answer begins an outage.</summary>
    private const int PatienceSteps = 4;

    private readonly OrderedLock _lock = new(LockRank.Service);
    private readonly ChangeLedger _ledger = new();
    private readonly HashSet<string> _uncountedTables = new(StringComparer.Ordinal);
    private readonly CounterReader _reader;
    private readonly MonitorHost _host;
    private readonly ReadingSchedule _schedule;
    private readonly RangeExchanger _ranges;
    private readonly Deadline _firstReading;
    private FollowedSets _followed = FollowedSets.None;

    /// <summary>The number of the latest readings that have all lost at least half of their lifetime to lag.</summary>
    private long _laggingReadings;

    /// <summary>The monitor of another host that the application has chosen since this one, or null.</summary>
    private DatabaseMonitor? _successor;

    /// <summary>Creates a monitor, which reads nothing before its first use.</summary>
    /// <param name="address">The database.</param>
    /// <param name="reader">Reads the database's counters.</param>
    /// <param name="host">The services that all monitors of the instance share.</param>
    public DatabaseMonitor(DatabaseAddress address, CounterReader reader, MonitorHost host)
    {
        Address = address;
        _reader = reader;
        _host = host;
        _schedule = new ReadingSchedule(host, Link, reader, PollAsync);
        _ranges = new RangeExchanger(host, _ledger, _lock);
        _firstReading = Deadline.After(TimeSpan.FromMilliseconds(ReadingInterval), host.Time);
    }

    public DatabaseAddress Address { get; }

    public DatabaseLink Link { get; } = new();

    /// <summary>
    /// The state for the queries and writes that begin now, or null if the database does not account.
    /// </summary>
    public DatabasePositions? Positions { get; private set; }

    /// <inheritdoc cref="CounterReader.Functions"/>
    public ProbeFunctions? Functions => _reader.Functions;

    /// <summary>The start of the latest reading whose ranges have been offered to the cluster.</summary>
    public long SharedAt { get; private set; }

    /// <summary>Whether a reading is about to show tables that the latest one lacks, if there are any.</summary>
    public bool IsOutdated
    {
        get
        {
            using (_lock.Enter()) return Link.Status is LinkStatus.Reading && !IsLatestNewerThan(SettledInterval);
        }
    }

    /// <summary>Whether the first reading is running, and began less than a second ago.</summary>
    public bool IsStarting =>
        Positions is null && Link.Status is LinkStatus.Reading && _firstReading.Remaining > TimeSpan.Zero;

    private long Now => _host.Now;

    private bool IsLagging => _laggingReadings > MaxLagRetries;

    /// <summary>Whether the application has moved on to another primary, while this one may still answer.</summary>
    private bool IsReplaced => _successor is { } other && other.Link.Problem != ShortLifeNotices.Standby;

    /// <summary>Records that the application uses a connection to the database.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="monitors">All monitors of the instance.</param>
    public void OnUse(DbConnection connection, ReadOnlySpan<DatabaseMonitor> monitors)
    {
        if ((_reader.Hosts ??= HostList.Find(connection)) is { } hosts)
        {
            foreach (DatabaseMonitor each in monitors)
            {
                bool isAlternative = each.Address.Name == Address.Name && each._reader.Hosts?.Names == hosts.Names;
                if (isAlternative) each._successor = each == this ? null : this;
            }
        }

        if (Positions is not null && Link.Status is LinkStatus.Reading) return;

        // An interceptor may have given the connection a new password when it was opened.
        if (connection.State is not ConnectionState.Closed)
        {
            _reader.Template = (DbConnection)((ICloneable)connection).Clone();
        }

        Refresh();
    }

    /// <summary>Records that the application is about to write to the database.</summary>
    public void OnWrite()
    {
        using (_lock.Enter())
        {
            if (Positions is not null && (Functions is null || !IsLatestNewerThan(CatalogLifetime))) Refresh();
        }
    }

    /// <summary>Waits while the monitor <see cref="IsStarting"/>.</summary>
    public async Task WaitForStartAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        for (Task progress = _host.Progress; IsStarting; progress = _host.Progress)
        {
            await progress.CompletesWithinAsync(_firstReading.Remaining, _host.Time, CancellationToken.None);
        }
    }

    /// <summary>Starts one reading, and returns true, unless this method has recently done so.</summary>
    public bool Refresh() =>
        _schedule.TryRefresh(Positions is null && Link.Problem is null ? ReadingInterval : RefreshInterval);

    /// <summary>Lets writes go without a probe until a reading has checked the <see cref="Functions"/> again.</summary>
    public void OnRefusedProbe()
    {
        _reader.ForgetFunctions();
        _schedule.Wake();
    }

    /// <summary>Records that a query has read a table without a stamp.</summary>
    public void OnUncounted(string table)
    {
        using (_lock.Enter()) _uncountedTables.Add(table);
        Refresh();
    }

    /// <summary>Keeps the readings going, and starts one at once if the latest is older than their interval.</summary>
    public void Demand()
    {
        using (_lock.Enter())
        {
            _schedule.Demand(isOverdue: Link.Status is LinkStatus.Reading && !IsLatestNewerThan(ReadingLifetime));
        }
    }

    /// <summary>Judges a stamp for a hit, or returns null if the stamp is not one of this database's.</summary>
    public Verdict? Judge(TableStamp stamp)
    {
        using (_lock.Enter())
        {
            if (_ledger.Find(stamp.Table) is not { } account) return null;
            if (IsReplaced) return new Verdict(Until: 0, IsPending: false);

            account.IsUsed = true;
            Demand();
            bool isFollowed = _followed.Keys.Contains(account.Set.Key);
            bool isAccounted = stamp.Position >= account.AccountedFrom;
            long entryTime = _host.Clock.Now;
            if (Link.Status is LinkStatus.Outage)
            {
                return new Verdict(isAccounted || isFollowed ? entryTime + ReadingInterval : 0, IsPending: false);
            }

            long until = Math.Max(
                isAccounted ? account.ConfirmedUntil : 0,
                isFollowed ? Math.Min(_followed.Until, _ledger.Latest!.ValidUntil) : 0);
            bool mayBeConfirmed = isAccounted ? MayBeConfirmed(account) : _ranges.IsJoining;
            mayBeConfirmed |= isFollowed && !IsLatestNewerThan(ReadingLifetime);
            return new Verdict(until, until <= entryTime && mayBeConfirmed && Link.Status is LinkStatus.Reading);
        }
    }

    /// <summary>Returns whether a healthy listener follows a table.</summary>
    public bool IsFollowed(string table) => IsSetFollowed(TableCatalog.Normalize(table));

    /// <inheritdoc cref="MonitorHost.FindListenerMarkers"/>
    public string[] FindListenerMarkers() => Positions is { } known ? _host.FindListenerMarkers(known.Database) : [];

    /// <summary>Reports a commit of this instance to all instances.</summary>
    public void Send(CommitReport report)
    {
        if (report.Tables.Length > 0) _host.Reports.Send(report);
    }

    /// <summary>Receives a report of any database, or the request of a joining instance.</summary>
    public void OnReport(CommitReport report)
    {
        using (_lock.Enter())
        {
            if (report.Tables.Length > 0) _ledger.AddReport(report, Now);
            else if (report.Database == _ledger.Latest?.Database) _schedule.Hurry();
        }
    }

    /// <summary>
    /// Starts a reading for the instances that join later, and returns whether there is anything to share.
    /// </summary>
    public bool TryShareForSuccessors()
    {
        if (Positions is null) return false;

        _schedule.Wake();
        return true;
    }

    private bool IsLatestNewerThan(long age) =>
        _ledger.Latest is { } latest && _host.Clock.Now < latest.ValidUntil - ReadingLifetime + age;

    // A caller waits neither for a long transaction, nor for the late reports of a table that others keep changing.
    private bool MayBeConfirmed(TableAccount account)
    {
        if (!IsLatestNewerThan(ReadingLifetime)) return true;
        if (IsLagging) return false;

        return account.UnexplainedSince is not { } since
            || (Now - since < TableAccount.MaxReportDelay / 2 && !account.History.IsFrequent(Now));
    }

    // Returns the pause before the next reading.
    private async Task<long> PollAsync()
    {
        // 1. Read the counters, and judge them by the reports so far.
        long startedAt = Now;
        await ReadAsync();
        await SettleAsync();

        // 2. Give late reports a moment. If they do not settle the reading, it may have raced with a commit.
        if (IsUnsettled() && !await _schedule.WaitForWakeAsync(RetryInterval)) await SettleAsync();
        if (IsUnsettled()) return RetryInterval;

        return startedAt + GetInterval() - Now;
    }

    private long GetInterval()
    {
        if (Link.Status is not LinkStatus.Reading || IsLagging) return ReadingInterval;

        // A reading also renews the listener's confirmation, which can be two seconds old by then.
        long longest = _followed.Keys.Count == 0 ? SettledInterval : ReadingInterval;
        return Math.Clamp(SettledInterval - (_ledger.Latest?.Lag ?? 0), LagRetryInterval, longest);
    }

    private bool IsUnsettled()
    {
        using (_lock.Enter())
        {
            if (Link.Status is not LinkStatus.Reading) return false;

            return _schedule.IsHurried || _ledger.Accounts
                .Where(account => account is { IsUsed: true, IsSettled: false })
                .Any(account => !account.History.IsFrequent(Now) && !IsFollowed(account));
        }
    }

    private bool IsFollowed(TableAccount account) => IsSetFollowed(account.Set.Key);

    private bool IsSetFollowed(string key)
    {
        using (_lock.Enter()) return _host.Clock.Now < _followed.Until && _followed.Keys.Contains(key);
    }

    private async Task ReadAsync()
    {
        CancellationToken stopping = _host.Tasks.Stopping;
        Task<CounterReading> reading = _reader.ReadAsync(() => (Now, _host.Clock.Now + ReadingLifetime), stopping);

        // An application that has only hits would not notice a failover, so a silent server makes this ask all hosts.
        Task<bool>? anyHost = null;

        // Count steps instead of time, so that a pause of this process does not look like an outage.
        var step = TimeSpan.FromMilliseconds(ReadingInterval / 2);
        for (int i = 1; !await reading.CompletesWithinAsync(step, _host.Time, CancellationToken.None); i++)
        {
            anyHost ??= IsAnyHostAnsweringAsync();
            if (i >= PatienceSteps) OnSilence(anyHost.IsCompleted && await anyHost);
            _host.OnProgress();
        }

        try
        {
            Add(await reading);
        }
        catch (Exception error) when (!stopping.IsCancellationRequested)
        {
            if (DatabaseLink.IsSilence(error)) OnSilence(await (anyHost ?? IsAnyHostAnsweringAsync()));
            else Link.OnRefusal((error as UncountedException)?.Notice ?? ShortLifeNotices.Unreadable(error.Message));
            if (error is UncountedException) Positions = null;
        }
    }

    private Task<bool> IsAnyHostAnsweringAsync() =>
        _reader.Hosts?.IsAnyAnsweringAsync(_reader.Template, _host.Tasks.Stopping) ?? Task.FromResult(false);

    private void OnSilence(bool isAnyHostAnswering)
    {
        if (isAnyHostAnswering) Link.OnFailover();
        else Link.OnSilence();
    }

    private void Add(CounterReading reading)
    {
        using (_lock.Enter())
        {
            _ledger.AddReading(reading, Now);
            Positions = new DatabasePositions(reading.Database, _reader.Identity, reading.Catalog, _ledger.GetStamps());
            _laggingReadings = reading.Lag >= SettledInterval ? _laggingReadings + 1 : 0;
            Link.OnReading();

            // This reading has answered the requests that arrived while it ran, unless the clock has jumped meanwhile.
            if (IsLatestNewerThan(ReadingInterval)) _schedule.OnAnswered();
        }
    }

    private async Task SettleAsync()
    {
        CounterReading? latest = Link.Status is LinkStatus.Reading ? _ledger.Latest : null;
        UnexplainedChange[] changes;
        using (_lock.Enter())
        {
            if (latest is not null) _followed = FollowedSets.Find(latest.Catalog, _host.FindListened(latest.Database));
            changes = Array.FindAll(_ledger.Judge(Now), NeedsRemoval);
        }

        _host.OnProgress();
        if (latest is not null)
        {
            Remove(await _ranges.ExchangeAsync(latest.Database, changes, isAwaited: _schedule.IsHurried));
            SharedAt = latest.StartedAt;
        }

        _host.Notices.SetShortLives(Address, Address.Name, FindShortLives());
        _host.OnProgress();
    }

    // A view or partition has tags only if a model maps it as a table.
    private bool NeedsRemoval(UnexplainedChange change) => change.Account is not { } account
        || ((account.Set.IsPlainTable || account.IsUsed) && !IsFollowed(account));

    private void Remove(UnexplainedChange[] changes)
    {
        var removal = new ChangeSet(Address.Name);
        foreach (UnexplainedChange change in changes)
        {
            if (change.Account is { } account) removal.AddUnknownRows(account.Set.Name, ChangeNotices.Unexplained);
            else removal.AddUnknownTables(ChangeNotices.CatalogChange);
        }

        _host.Tasks.Observe(_host.Invalidator.InvalidateAsync(removal));
    }

    private DependencyNotice[] FindShortLives()
    {
        if (Link.Problem is { } problem) return [problem];

        using (_lock.Enter())
        {
            _uncountedTables.RemoveWhere(table => Positions?.FindTable(table) is not null);
            bool isHeldUp = IsLagging && _ledger.Latest?.Lag >= ReadingLifetime
                && _ledger.Accounts.Any(each => each.IsUsed && !IsFollowed(each));
            IEnumerable<string> changing = _ledger.Accounts
                .Where(each => each.IsUsed && each.History.IsFrequent(Now) && !IsFollowed(each))
                .Select(each => each.Set.Name);
            return
            [
                .. isHeldUp ? [ShortLifeNotices.LongTransaction] : Array.Empty<DependencyNotice>(),
                .. changing.Select(table => ShortLifeNotices.ForeignWrites with { Table = table }),
                .. _uncountedTables.Select(table => ShortLifeNotices.UncountedTable with { Table = table }),
            ];
        }
    }
}
