using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Npgsql;
using Npgsql.Replication;
using Npgsql.Replication.PgOutput;
using Npgsql.Replication.PgOutput.Messages;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>
/// Follows the write-ahead log through one temporary replication slot, and removes the tags of each transaction.
/// Positions are log sequence numbers.
/// </summary>
internal sealed class LogFollower(
    FollowedDatabase database,
    DatabaseInspector inspector,
    ChangeInvalidator invalidator,
    MonitorHost? reporter,
    TimeProvider time,
    ILogger logger)
{
    // PostgreSQL logs a commit before other connections see it. With synchronous replication, that lasts until a
    // standby replies. If the tags were removed in between, a factory could cache the old rows again. Each decoded
    // transaction therefore waits in a queue until a new snapshot includes it.
    //
    // A save of this cluster removes its own tags, and then reports their hashes. A table is skipped if the log calls
    // for the same tags, so a row that the save did not know of is never skipped. Comparing numbers of rows would not
    // suffice, because a savepoint can undo the saved row while Dapper writes another. The log is faster than the
    // report. A save that can have no such rows therefore logs this follower's marker, and only its transaction waits.

    /// <summary>The most transactions in the queue, and in one removal. Others wait in the server's log.</summary>
    public const int MaxQueuedTransactions = 1024;

    private const string CacheProblem = "The cache cannot remove entries; check that its members are reachable.";
    private const string EndedProblem = "The replication connection has ended; check that PostgreSQL is running.";
    private const string PublicationProblem = "The publication is being created; the listener starts next.";

    private static readonly TimeSpan MonitorInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxHealthyLag = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan MaxCurrentLag = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan MaxReportWait = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMilliseconds(50);

    private readonly Channel<Commit> _commits = Channel.CreateBounded<Commit>(MaxQueuedTransactions);
    private LogicalReplicationConnection? _connection;
    private string? _replicationGrant;
    private ulong _startPosition;
    private ulong _invalidatedPosition;
    private volatile bool _isCacheFailing;

    /// <summary>The number of transactions that have begun to arrive, and whose tags are not removed yet.</summary>
    private int _unfinishedCount;

    /// <summary>The transactions whose commit may have been missed in a gap, and that are not visible yet.</summary>
    private uint[] _missedTransactions = [];

    /// <summary>An earlier end of the server's log, and the time by which a healthy follower reaches it.</summary>
    private (ulong Position, Deadline Deadline) _goal;

    /// <summary>
    /// The timestamps from before the measurements of the current goal and of the one reached before.
    /// </summary>
    private long _goalMeasuredAt;
    private long _reachedGoalMeasuredAt;
    private string? _identity;
    private RecentReports? _reports;

    public string SlotName { get; } = $"pinyon_{Guid.NewGuid():N}";

    /// <summary>The position after which this follower sees every commit, or 0 until its slot exists.</summary>
    public ulong StartPosition => Volatile.Read(ref _startPosition);

    /// <summary>The version of the publication that this follower has last seen.</summary>
    public string? PublicationVersion { get; private set; }

    /// <summary>Whether the commits before <see cref="StartPosition"/> were handed over or invalidated.</summary>
    public bool HasCaughtUp { get; private set; }

    /// <summary>The bytes of log whose tags were not removed yet at the last measurement.</summary>
    public long LagBytes { get; private set; }

    /// <summary>The bytes of log that the slot retained at the last measurement.</summary>
    public long RetainedBytes { get; private set; }

    /// <summary>A sentence that says why changes can be missed and what to do, or null if none is known.</summary>
    public string? Problem { get; private set; }

    /// <summary>
    /// The database's identity, if all commits but those of the last seconds have removed their tags.
    /// </summary>
    public string? CurrentDatabase =>
        HasCaughtUp && Problem is null && time.GetElapsedTime(Volatile.Read(ref _reachedGoalMeasuredAt)) < MaxCurrentLag
            ? _identity
            : null;

    /// <summary>Returns the <see cref="ListenedTables.Marker"/> of the follower that has a slot.</summary>
    public static string GetMarker(string slotName) => $"pinyon:{StableHash.OfName(slotName):x16}";

    /// <summary>Returns whether the tags of all commits up to <paramref name="position"/> have been removed.</summary>
    public bool HasInvalidatedUpTo(ulong position) =>
        HasCaughtUp && _missedTransactions.Length == 0 && UpdateInvalidatedPosition() >= position;

    /// <summary>
    /// Follows the log until the cancellation or a failure, and then drops the slot. A failure is not thrown, but
    /// becomes the <see cref="Problem"/>.
    /// </summary>
    /// <param name="waitForHandover">
    /// Returns whether a previous follower has covered the log up to <see cref="StartPosition"/>.
    /// </param>
    /// <param name="cancellationToken">Stops the follower.</param>
    public async Task RunAsync(Func<CancellationToken, Task<bool>> waitForHandover, CancellationToken cancellationToken)
    {
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        CancellationToken token = stopping.Token;
        try
        {
            // 1. Check the setup, and create the slot.
            PrimaryServer primary = await inspector.SelectPrimaryAsync(token);
            await CheckServerAsync(token);
            PublicationVersion = await GetPublicationVersionAsync(token);
            _replicationGrant = await inspector.GetReplicationGrantAsync(token);
            _identity = await inspector.GetIdentityAsync(token);
            _reports = new RecentReports(CounterReader.GetDatabaseId(_identity!, database.Name));
            reporter?.AddReportHandler(_reports.Add);
            await using LogicalReplicationConnection connection = primary.CreateReplicationConnection();
            _connection = connection;
            connection.WalReceiverStatusInterval = MonitorInterval;
            await connection.Open(token);
            PgOutputReplicationSlot slot = await CreateSlotAsync(token);
            Volatile.Write(ref _startPosition, (ulong)slot.ConsistentPoint);

            // 2. Run the loops until one of them fails.
            Task[] loops =
            [
                ReceiveAsync(slot, token),
                InvalidateAsync(token),
                MonitorAsync(waitForHandover, token),
            ];
            Task failed = await Task.WhenAny(loops);
            await stopping.CancelAsync();
            await Task.WhenAll(loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await failed;
        }
        catch (Exception exception)
        {
            Problem = Explain(exception);
        }
        finally
        {
            if (_reports is not null) reporter?.RemoveReportHandler(_reports.Add);
        }
    }

    private string Explain(Exception exception) => exception switch
    {
        ListenerException => exception.Message,
        PostgresException { SqlState: PostgresErrorCodes.InsufficientPrivilege } when _connection is not null =>
            $"The role may not use replication; run: {_replicationGrant}",
        PostgresException { SqlState: PostgresErrorCodes.ConfigurationLimitExceeded } =>
            "All replication slots are in use; raise max_replication_slots and restart PostgreSQL.",

        // Npgsql reports the server's orderly shutdown as a protocol error.
        NpgsqlException and not PostgresException when StartPosition > 0 => EndedProblem,
        _ => $"The listener failed ({exception.Message}); check the server, and set the listener's ConnectionString if "
            + "the context uses a connection pooler.",
    };

    private async Task<ServerState> CheckServerAsync(CancellationToken token)
    {
        ServerState state = await inspector.GetStateAsync(SlotName, token);
        return state.Problem is { } problem ? throw new ListenerException(problem) : state;
    }

    private async Task<string> GetPublicationVersionAsync(CancellationToken token) =>
        await inspector.GetPublicationVersionAsync(token)
        ?? throw new ListenerException(await inspector.FindPublicationProblemAsync(token) ?? PublicationProblem);

    private async Task<PgOutputReplicationSlot> CreateSlotAsync(CancellationToken token)
    {
        try
        {
            return await _connection!.CreatePgOutputReplicationSlot(
                SlotName, temporarySlot: true, LogicalSlotSnapshotInitMode.NoExport, cancellationToken: token);
        }
        catch (PostgresException exception) when (exception.SqlState is PostgresErrorCodes.LockNotAvailable)
        {
            // The server is healthy, and this gap can last for hours. Limit the staleness to one attempt.
            await InvalidateDatabaseAsync(token);
            throw new ListenerException(
                "The listener cannot start until a long write transaction ends, in any database of the server; find "
                + "the oldest backend_xid in pg_stat_activity.");
        }
    }

    private async Task ReceiveAsync(PgOutputReplicationSlot slot, CancellationToken token)
    {
        bool hasMarkers = reporter is not null && _connection!.PostgreSqlVersion.Major >= CounterReader.MinVersion;
        var options = new PgOutputReplicationOptions(
            database.Options.Publication, PgOutputProtocolVersion.V1, messages: hasMarkers ? true : null);
        string marker = GetMarker(SlotName);
        var decoder = new ChangeDecoder(database.Tables, database.MemberTables);
        var changes = new ChangeSet(database.Name);
        uint transactionId = 0;
        TimeSpan reportWait = TimeSpan.Zero;
        await foreach (PgOutputReplicationMessage message in _connection!.StartReplication(slot, options, token))
        {
            switch (message)
            {
                case BeginMessage begin:
                    Interlocked.Increment(ref _unfinishedCount);
                    transactionId = begin.TransactionXid;
                    reportWait = TimeSpan.Zero;
                    break;
                case LogicalDecodingMessage custom:
                    if (custom.Prefix == marker) reportWait = MaxReportWait;
                    break;
                case CommitMessage end:
                    var commit = new Commit(
                        changes, transactionId, (ulong)end.TransactionEndLsn, Deadline.After(reportWait, time));
                    await _commits.Writer.WriteAsync(commit, token);
                    changes = new ChangeSet(database.Name);
                    break;
                default:
                    await decoder.DecodeAsync(message, changes, token);
                    break;
            }
        }

        throw new ListenerException(EndedProblem);
    }

    private async Task InvalidateAsync(CancellationToken token)
    {
        List<Commit> pending = [];
        TimeSpan delay = MinRetryDelay;
        while (pending.Count > 0 || await _commits.Reader.WaitToReadAsync(token))
        {
            while (pending.Count < MaxQueuedTransactions && _commits.Reader.TryRead(out Commit? next))
            {
                pending.Add(next);
            }

            SkipReported(pending);
            bool isFull = pending.Count == MaxQueuedTransactions;
            List<Commit> due = pending.FindAll(commit => isFull || commit.Due.Remaining == TimeSpan.Zero);
            if (due.Count == 0)
            {
                _isCacheFailing = false;
                if (pending.Count > 0) await WaitForCommitAsync(pending[0].Due, token);
                continue;
            }

            if (await TryInvalidateVisibleAsync(due, pending, token))
            {
                delay = MinRetryDelay;
                continue;
            }

            await Task.Delay(_isCacheFailing ? MonitorInterval : delay, time, token);
            delay = 2 * delay < MaxRetryDelay ? 2 * delay : MaxRetryDelay;
        }
    }

    private ValueTask<bool> WaitForCommitAsync(Deadline deadline, CancellationToken token) =>
        _commits.Reader.WaitToReadAsync(token).AsTask().CompletesWithinAsync(deadline.Remaining, time, token);

    private void SkipReported(List<Commit> pending)
    {
        foreach (Commit commit in pending)
        {
            if (_reports!.Take(commit.TransactionId) is { } report) commit.Changes.ExceptWith(report.HasRemoved);
        }

        Finish(pending, commit => commit.Changes.IsEmpty);
    }

    // Removes the tags of the due commits that queries can see, and takes those commits from the pending ones.
    private async Task<bool> TryInvalidateVisibleAsync(List<Commit> due, List<Commit> pending, CancellationToken token)
    {
        Func<uint, bool> isVisible = await inspector.GetVisibilityAsync(token);
        HashSet<Commit> visible = [.. due.Where(commit => isVisible(commit.TransactionId))];
        if (visible.Count == 0) return false;

        var changes = new ChangeSet(database.Name);
        foreach (Commit commit in visible) changes.UnionWith(commit.Changes);

        // If this instance made a commit, it is removing the same tags right now. A removal that waited for that one
        // would discard the entries that are loaded just after the commit returns.
        invalidator.AllowOverlap();
        _isCacheFailing = !await invalidator.InvalidateAsync(changes).WaitAsync(token);
        if (_isCacheFailing) return false;

        Finish(pending, visible.Contains);
        return true;
    }

    private void Finish(List<Commit> pending, Predicate<Commit> isFinished)
    {
        foreach (Commit commit in pending.TakeWhile(isFinished.Invoke))
        {
            Atomic.Raise(ref _invalidatedPosition, commit.Position);
        }

        Interlocked.Add(ref _unfinishedCount, -pending.RemoveAll(isFinished));
    }

    private ulong UpdateInvalidatedPosition()
    {
        // An idle server reports its position in keep-alive messages. Read that position before the count.
        ulong received = Math.Max(StartPosition, (ulong)_connection!.LastReceivedLsn);
        Interlocked.MemoryBarrier();
        Atomic.Raise(ref _invalidatedPosition, _unfinishedCount == 0 ? received : StartPosition);
        return Volatile.Read(ref _invalidatedPosition);
    }

    private async Task MonitorAsync(Func<CancellationToken, Task<bool>> waitForHandover, CancellationToken token)
    {
        bool hasGap = !await waitForHandover(token);
        string? checkedSnapshot = null;
        string? publicationProblem = null;
        while (true)
        {
            // A temporary slot is never resumed, so the server need not retain any log that it has sent.
            _connection!.SetReplicationStatus(_connection.LastReceivedLsn);
            long measuredAt = time.GetTimestamp();
            ServerState state = await CheckServerAsync(token);
            string? lagProblem = CheckLag(state.RetainedFrom, state.LogEnd, measuredAt);

            // The catalog is unchanged unless a transaction has ended.
            if (state.Snapshot != checkedSnapshot)
            {
                // Changes to a table were missed while it was not published.
                publicationProblem = await inspector.FindPublicationProblemAsync(token);
                string version = await GetPublicationVersionAsync(token);
                if (hasGap || version != PublicationVersion) await InvalidateGapAsync(token);
                hasGap = false;
                PublicationVersion = version;
                checkedSnapshot = state.Snapshot;
            }

            await InvalidateMissedTransactionsAsync(token);
            Problem = lagProblem ?? publicationProblem;
            HasCaughtUp = true;
            await Task.Delay(MonitorInterval, time, token);
        }
    }

    // Returns a problem if this follower is far behind, and throws if the slot retains too much log.
    private string? CheckLag(ulong start, ulong end, long measuredAt)
    {
        ulong position = UpdateInvalidatedPosition();
        LagBytes = Math.Max(0, (long)(end - position));
        RetainedBytes = (long)(end - start);
        if (RetainedBytes > database.Options.MaxLagBytes)
        {
            throw new ListenerException(
                "The replication slot retained more log than MaxLagBytes and was dropped; raise that option if large "
                + "or long transactions are usual.");
        }

        if (position >= _goal.Position)
        {
            Volatile.Write(ref _reachedGoalMeasuredAt, _goalMeasuredAt);
            _goalMeasuredAt = measuredAt;
            _goal = (end, Deadline.After(MaxHealthyLag, time));
        }

        if (_isCacheFailing) return CacheProblem;
        return _goal.Deadline.Remaining > TimeSpan.Zero
            ? null
            : $"The listener is over {MaxHealthyLag.TotalSeconds} s behind; look for bulk changes or a slow standby.";
    }

    private async Task InvalidateGapAsync(CancellationToken token)
    {
        _missedTransactions = await inspector.GetRunningTransactionsAsync(token);
        await InvalidateDatabaseAsync(token);
    }

    private async Task InvalidateMissedTransactionsAsync(CancellationToken token)
    {
        if (_missedTransactions.Length == 0) return;

        Func<uint, bool> isVisible = await inspector.GetVisibilityAsync(token);
        if (_missedTransactions.Any(isVisible)) await InvalidateDatabaseAsync(token);
        _missedTransactions = Array.FindAll(_missedTransactions, id => !isVisible(id));
    }

    private async Task InvalidateDatabaseAsync(CancellationToken token)
    {
        var everything = new ChangeSet(database.Name);
        everything.AddUnknownTables(ChangeNotices.ListenerGap);
        if (!await invalidator.InvalidateAsync(everything).WaitAsync(token)) throw new ListenerException(CacheProblem);
        ListenerLog.InvalidatedDatabase(logger, database.Name);
    }

    /// <summary>A decoded transaction, whose tags are removed from the time <c>Due</c> on.</summary>
    private sealed record Commit(ChangeSet Changes, uint TransactionId, ulong Position, Deadline Due);

    /// <summary>A failure whose message already tells the operator what to do.</summary>
    private sealed class ListenerException(string message) : Exception(message);
}
