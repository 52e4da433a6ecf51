using System.Threading.Channels;
using Npgsql;
using Npgsql.Replication;
using Npgsql.Replication.PgOutput;
using Npgsql.Replication.PgOutput.Messages;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>
/// Follows the write-ahead log through one temporary replication slot, and removes the tags of each transaction.
/// Positions are log sequence numbers.
/// </summary>
/// <param name="database">The database to follow.</param>
/// <param name="inspector">Runs queries in that database.</param>
/// <param name="invalidator">Removes the tags.</param>
/// <param name="time">The clock for waits.</param>
internal sealed class LogFollower(
    FollowedDatabase database, DatabaseInspector inspector, ChangeInvalidator invalidator, TimeProvider time)
{
    // PostgreSQL logs a commit before other connections see it. With synchronous replication, that lasts until a
    // standby replies. If the tags were removed in between, a factory could cache the old rows again. Each decoded
    // transaction therefore waits in a queue until a new snapshot includes it.

    /// <summary>The most transactions in the queue, and in one removal. Others wait in the server's log.</summary>
    public const int MaxQueuedTransactions = 1024;

    private static readonly TimeSpan MonitorInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MinRetryDelay = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly Channel<Commit> _commits = Channel.CreateBounded<Commit>(MaxQueuedTransactions);
    private LogicalReplicationConnection? _connection;
    private ulong _startPosition;
    private ulong _invalidatedPosition;
    private volatile bool _hasCaughtUp;

    /// <summary>The number of transactions that have begun to arrive, and whose tags are not removed yet.</summary>
    private int _unfinishedCount;

    /// <summary>Whether no entry can be stale because of a commit from before <see cref="StartPosition"/>.</summary>
    public bool HasCaughtUp => _hasCaughtUp;

    public string SlotName { get; } = $"pinyon_{Guid.NewGuid():N}";

    /// <summary>The position after which this follower sees every commit, or 0 until its slot exists.</summary>
    public ulong StartPosition => Volatile.Read(ref _startPosition);

    /// <summary>The bytes of log that this follower had not confirmed at the last measurement.</summary>
    public long LagBytes { get; private set; }

    /// <summary>A sentence that says why changes can be missed and what to do, or null.</summary>
    public string? Problem { get; set; } = "The listener is starting.";

    /// <summary>Returns whether the tags of all commits up to <paramref name="position"/> have been removed.</summary>
    public bool HasInvalidatedUpTo(ulong position)
    {
        if (!_hasCaughtUp) return false;

        // An idle server reports its position in keep-alive messages. Read that position before the count.
        bool hasReceived = (ulong)_connection!.LastReceivedLsn >= position;
        Interlocked.MemoryBarrier();
        return (hasReceived && _unfinishedCount == 0) || Volatile.Read(ref _invalidatedPosition) >= position;
    }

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
            string publicationVersion = await CheckSetupAsync(token);
            await using LogicalReplicationConnection connection = _connection = new(database.ConnectionString);
            connection.WalReceiverStatusInterval = MonitorInterval;
            await connection.Open(token);
            PgOutputReplicationSlot slot = await connection.CreatePgOutputReplicationSlot(
                SlotName, temporarySlot: true, LogicalSlotSnapshotInitMode.NoExport, cancellationToken: token);
            Volatile.Write(ref _startPosition, (ulong)slot.ConsistentPoint);

            // 2. Run the loops until one of them fails.
            Task[] loops =
            [
                ReceiveAsync(slot, token),
                InvalidateAsync(token),
                MonitorAsync(publicationVersion, waitForHandover, token),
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
    }

    private string Explain(Exception exception) => exception switch
    {
        ListenerException => exception.Message,
        PostgresException { SqlState: PostgresErrorCodes.InsufficientPrivilege } when _connection is not null =>
            $"The role may not use replication; run: ALTER ROLE \"{database.Role}\" REPLICATION;",
        PostgresException { SqlState: PostgresErrorCodes.ConfigurationLimitExceeded } =>
            "All replication slots are in use; raise max_replication_slots and restart PostgreSQL.",
        PostgresException { SqlState: PostgresErrorCodes.LockNotAvailable } =>
            "The listener cannot start until a long write transaction ends; find it in pg_stat_activity.",
        _ => $"The connection failed ({exception.Message}); check the server and the listener's ConnectionString.",
    };

    // Returns the version of the publication.
    private async Task<string> CheckSetupAsync(CancellationToken token)
    {
        if (await inspector.FindServerProblemAsync(token) is { } problem) throw new ListenerException(problem);
        return await inspector.GetPublicationVersionAsync(token)
            ?? throw new ListenerException(await inspector.FindPublicationProblemAsync(token) ?? Problem);
    }

    private async Task ReceiveAsync(PgOutputReplicationSlot slot, CancellationToken token)
    {
        var options = new PgOutputReplicationOptions(database.Options.Publication, PgOutputProtocolVersion.V1);
        var decoder = new ChangeDecoder(database.Tables);
        var changes = new ChangeSet(database.Name);
        uint transactionId = 0;
        await foreach (PgOutputReplicationMessage message in _connection!.StartReplication(slot, options, token))
        {
            switch (message)
            {
                case BeginMessage begin:
                    Interlocked.Increment(ref _unfinishedCount);
                    transactionId = begin.TransactionXid;
                    break;
                case CommitMessage end:
                    var commit = new Commit(changes, [transactionId], (ulong)end.TransactionEndLsn);
                    await _commits.Writer.WriteAsync(commit, token);
                    changes = new ChangeSet(database.Name);
                    break;
                default:
                    await decoder.DecodeAsync(message, changes, token);
                    break;
            }
        }

        throw new ListenerException("The server has ended the replication; check that it is running.");
    }

    private async Task InvalidateAsync(CancellationToken token)
    {
        List<Commit> pending = [];
        TimeSpan delay = MinRetryDelay;
        while (pending.Count > 0 || await _commits.Reader.WaitToReadAsync(token))
        {
            while (pending.Count < MaxQueuedTransactions && _commits.Reader.TryRead(out Commit? next)) pending.Add(next);

            if (await TryInvalidateVisibleAsync(pending, token))
            {
                delay = MinRetryDelay;
                continue;
            }

            await Task.Delay(delay, time, token);
            delay = 2 * delay < MaxRetryDelay ? 2 * delay : MaxRetryDelay;
        }
    }

    // Removes the tags of the commits that queries can see, and takes those commits from the list.
    private async Task<bool> TryInvalidateVisibleAsync(List<Commit> pending, CancellationToken token)
    {
        Func<uint, bool> isVisible = await inspector.GetVisibilityAsync(token);
        HashSet<Commit> visible = [.. pending.Where(commit => commit.TransactionIds.All(isVisible))];
        var changes = new ChangeSet(database.Name);
        foreach (Commit commit in visible) changes.UnionWith(commit.Changes);
        if (visible.Count == 0 || !await invalidator.InvalidateAsync(changes).WaitAsync(token)) return false;

        foreach (Commit commit in pending.TakeWhile(visible.Contains))
        {
            Atomic.Raise(ref _invalidatedPosition, commit.Position);
        }

        Interlocked.Add(ref _unfinishedCount, -pending.RemoveAll(visible.Contains));
        return true;
    }

    private async Task MonitorAsync(
        string publicationVersion, Func<CancellationToken, Task<bool>> waitForHandover, CancellationToken token)
    {
        if (!await waitForHandover(token)) await InvalidateGapAsync(token);

        while (true)
        {
            // A temporary slot is never resumed, so the server need not retain any log that it has sent.
            _connection!.SetReplicationStatus(_connection.LastReceivedLsn);
            (LagBytes, long retainedBytes) = await inspector.GetLagAsync(SlotName, token);
            if (retainedBytes > database.Options.MaxLagBytes)
            {
                throw new ListenerException(
                    "The replication slot retained more log than MaxLagBytes and was dropped; raise that option if "
                    + "large or long transactions are usual.");
            }

            // Changes to a table were missed while it was not published.
            string? problem = await inspector.FindPublicationProblemAsync(token);
            string version = await CheckSetupAsync(token);
            if (version != publicationVersion) await InvalidateGapAsync(token);
            publicationVersion = version;
            Problem = problem;
            _hasCaughtUp = true;
            await Task.Delay(MonitorInterval, time, token);
        }
    }

    // Invalidates the whole database after commits were missed. A missed commit may not be visible yet, so this is
    // repeated when the transactions that are running now have ended.
    private async Task InvalidateGapAsync(CancellationToken token)
    {
        var everything = new ChangeSet(database.Name);
        everything.AddUnknownTables();
        uint[] running = await inspector.GetRunningTransactionsAsync(token);
        if (!await invalidator.InvalidateAsync(everything).WaitAsync(token))
        {
            throw new ListenerException("The cache cannot remove entries; check that its members are reachable.");
        }

        if (running.Length == 0) return;
        Interlocked.Increment(ref _unfinishedCount);
        await _commits.Writer.WriteAsync(new Commit(everything, running, Position: 0), token);
    }

    /// <summary>Changes whose tags are removed once all of the given transactions are visible.</summary>
    private sealed record Commit(ChangeSet Changes, uint[] TransactionIds, ulong Position);

    /// <summary>A failure whose message already tells the operator what to do.</summary>
    private sealed class ListenerException(string? message) : Exception(message);
}
