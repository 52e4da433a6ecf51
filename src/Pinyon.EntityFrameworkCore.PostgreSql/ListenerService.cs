using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Tags;
using Pinyon.FrontEnds;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>Runs a <see cref="LogFollower"/> while this instance holds the <see cref="ListenerLease"/>.</summary>
/// <param name="database">The database.</param>
/// <param name="node">The node that tells the waiting instances when the holder resigns.</param>
/// <param name="group">The group that stores the lease.</param>
/// <param name="invalidator">Removes the tags.</param>
/// <param name="accounting">Is told which tables are followed, or is null if this instance does not account.</param>
/// <param name="trustsReports">Whether a reported removal has reached all caches of this application.</param>
/// <param name="logger">The logger.</param>
internal sealed class ListenerService(
    FollowedDatabase database,
    NodeApi node,
    CacheGroup group,
    ChangeInvalidator invalidator,
    MonitorHost? accounting,
    bool trustsReports,
    ILogger logger)
    : BackgroundService, IHealthCheck
{
    // A new slot sees only later commits. Its follower therefore invalidates the whole database, unless the previous
    // follower confirms that it has covered all earlier ones:
    //
    //   previous   resigns ───────────── still follows ──────── reaches position 7, confirms, stops
    //   next                takes the lease ── slot starts at 7 ── follows ──────────── keeps the cache

    /// <summary>The longest time for which either side of a handover waits for the other.</summary>
    public static readonly TimeSpan HandoverTimeout = TimeSpan.FromSeconds(3);

    private const string StartProblem = "The listener is starting, which waits for running write transactions.";

    /// <summary>Carries an empty message when a stopping holder of any lease resigns.</summary>
    private static readonly CacheKey ResignationChannel = new("pinyon:listeners:1");

    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(1);

    /// <summary>The time between two checks of a healthy lease, unless it expires or its holder resigns.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(2);

    /// <summary>The time between two checks of a lease that is free, unreadable, or has a problem.</summary>
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan HandoverPollInterval = TimeSpan.FromMilliseconds(50);

    private readonly ListenerLease _lease = new(group, database.LeaseKey);
    private readonly TimeProvider _time = group.Api.L2.TimeProvider;
    private readonly HashSet<string> _tables = [.. database.Tables.Select(each => TableCatalog.Normalize(each.Name))];
    private readonly ulong _tableChecksum =
        StableHash.OfName(string.Join(' ', database.Tables.Select(each => each.SchemaQualifiedName)));

    private string? _loggedProblem = StartProblem;
    private volatile TaskCompletionSource _resignation = new();

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        ListenerStatus? holder = (await _lease.ReadAsync(cancellationToken)).Holder;
        if (holder is null) return HealthCheckResult.Degraded($"No instance follows the database {database.Name} yet.");

        Dictionary<string, object> data = new(StringComparer.Ordinal)
        {
            ["database"] = database.Name,
            ["lagBytes"] = holder.LagBytes,
            ["retainedBytes"] = holder.RetainedBytes,
        };
        return holder.Problem is { } problem
            ? HealthCheckResult.Degraded(problem, data: data)
            : HealthCheckResult.Healthy($"The listener is {holder.LagBytes:N0} bytes of log behind.", data);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        BackgroundQueries.Begin();
        using IDisposable subscription = node.Channels.Subscribe(ResignationChannel, _ =>
        {
            _resignation.TrySetResult();
            return Task.CompletedTask;
        });
        while (!stoppingToken.IsCancellationRequested)
        {
            _resignation = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            TimeSpan pause = RetryInterval;
            try
            {
                long askedAt = accounting?.Clock.Now ?? 0;
                (ListenerStatus? holder, WriteCondition ifUnchanged, TimeSpan remaining) =
                    await _lease.ReadAsync(stoppingToken);
                ConfirmTables(holder, askedAt);
                if (holder is null or { IsResigning: true }) await TryListenAsync(holder, ifUnchanged, stoppingToken);
                else if (holder.Problem is null) pause = GetPause(remaining);
            }
            catch (Exception exception) when (exception is CacheException or OperationCanceledException)
            {
                // The node reports its own failures, and the next round tries again.
            }

            await PauseAsync(pause, _resignation.Task, stoppingToken);
        }
    }

    // The lease of a crashed holder is taken just after it has expired.
    private static TimeSpan GetPause(TimeSpan remaining) =>
        remaining < PollInterval ? remaining + HandoverPollInterval : PollInterval;

    private ListenerStatus GetStatus(LogFollower follower) =>
        new(follower.SlotName, follower.StartPosition, follower.LagBytes, follower.RetainedBytes, follower.Problem)
        {
            CurrentDatabase = follower.CurrentDatabase,
            TableChecksum = _tableChecksum,
        };

    // Tables that a current holder follows need no counting. The holder's lag, the age of its status and the life of
    // this confirmation add up to at most 13 seconds.
    private void ConfirmTables(ListenerStatus? holder, long askedAt)
    {
        if (holder is not { CurrentDatabase: { } identity, Problem: null }) return;
        if (holder.TableChecksum != _tableChecksum) return;

        ulong id = CounterReader.GetDatabaseId(identity, database.Name);
        accounting?.SetListened(this, new ListenedTables(id, _tables, askedAt + DatabaseMonitor.ReadingLifetime)
        {
            Marker = LogFollower.GetMarker(holder.SlotName),
        });
    }

    private async Task TryListenAsync(ListenerStatus? previous, WriteCondition ifUnchanged, CancellationToken stopping)
    {
        // 1. Take the lease.
        await using var inspector = new DatabaseInspector(database);
        MonitorHost? reporter = trustsReports ? accounting : null;
        var follower = new LogFollower(database, inspector, invalidator, reporter, _time, logger);
        var overlap = Deadline.After(previous is null ? TimeSpan.Zero : HandoverTimeout, _time);
        if (!await _lease.TryWriteAsync(GetCurrentStatus(), ifUnchanged, stopping)) return;

        using var cancellation = new CancellationTokenSource();
        bool expectsHandover = previous is { StartPosition: > 0 };
        Task following = follower.RunAsync(
            async token => expectsHandover && await WaitForHandoverAsync(follower, token), cancellation.Token);
        try
        {
            // 2. Renew the lease until the follower fails, the application stops, or another instance has the lease.
            while (!following.IsCompleted && !stopping.IsCancellationRequested)
            {
                bool hasCaughtUp = follower.HasCaughtUp;
                if (await RenewAsync(GetCurrentStatus()) is not null) break;
                if (hasCaughtUp) LogState(follower.Problem);
                await PauseAsync(hasCaughtUp ? RenewalInterval : HandoverPollInterval, following, stopping);
            }

            // 3. Pass the lease on.
            if (following.IsCompleted) await ResignAfterFailureAsync(follower, stopping);
            else await HandOverAsync(follower);
        }
        finally
        {
            await cancellation.CancelAsync();
            await following;
            _loggedProblem ??= StartProblem;
        }

        // Until the new follower has caught up, the previous holder's problem or coverage persists.
        ListenerStatus GetCurrentStatus()
        {
            if (follower.HasCaughtUp) return GetStatus(follower);

            string? startProblem = overlap.Remaining > TimeSpan.Zero ? null : StartProblem;
            return GetStatus(follower) with { Problem = previous?.Problem ?? startProblem };
        }
    }

    /// <summary>Writes this instance's status to the lease, unless another instance holds the lease.</summary>
    /// <returns>The status of that other instance, or null if none is known.</returns>
    private async Task<ListenerStatus?> RenewAsync(ListenerStatus status)
    {
        try
        {
            long askedAt = accounting?.Clock.Now ?? 0;
            ListenerStatus? holder = await _lease.RenewAsync(status, CancellationToken.None);
            ConfirmTables(holder, askedAt);
            return holder?.SlotName == status.SlotName ? null : holder;
        }
        catch (CacheException)
        {
            // Keep following, so that a brief outage of the cache leaves no gap.
            return null;
        }
    }

    // The pause before resigning limits the attempts of the whole cluster, however many instances it has.
    private async Task ResignAfterFailureAsync(LogFollower follower, CancellationToken stopping)
    {
        LogState(follower.Problem);
        ListenerStatus status = GetStatus(follower) with { StartPosition = 0 };
        await RenewAsync(status);
        await PauseAsync(2 * RetryInterval, stopping);
        await RenewAsync(status with { IsResigning = true });
    }

    private async Task HandOverAsync(LogFollower follower)
    {
        var deadline = Deadline.After(HandoverTimeout, _time);
        for (bool isFirst = true; deadline.Remaining > TimeSpan.Zero; isFirst = false)
        {
            ListenerStatus? next = await RenewAsync(GetStatus(follower) with { IsResigning = true });
            if (isFirst) node.Tasks.RunWithoutContext(AnnounceResignationAsync);
            if (next is { StartPosition: > 0 } && follower.HasInvalidatedUpTo(next.StartPosition))
            {
                await _lease.ConfirmHandoverAsync(next.SlotName, follower.PublicationVersion, CancellationToken.None);
                return;
            }

            await PauseAsync(HandoverPollInterval, CancellationToken.None);
        }
    }

    private async Task AnnounceResignationAsync()
    {
        try
        {
            await node.Channels.PublishAsync(ResignationChannel, message: default, node.Tasks.Stopping);
        }
        catch (CacheException)
        {
            // An instance that misses the message finds the resignation at its next check.
        }
    }

    private async Task<bool> WaitForHandoverAsync(LogFollower follower, CancellationToken token)
    {
        var deadline = Deadline.After(HandoverTimeout, _time);
        while (deadline.Remaining > TimeSpan.Zero)
        {
            if (await _lease.IsConfirmedAsync(follower.SlotName, follower.PublicationVersion, token)) return true;
            await Task.Delay(HandoverPollInterval, _time, token);
        }

        return false;
    }

    private async Task PauseAsync(TimeSpan duration, CancellationToken endsEarly) =>
        await Task.Delay(duration, _time, endsEarly).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task PauseAsync(TimeSpan duration, Task signal, CancellationToken endsEarly) =>
        await signal.WaitAsync(duration, _time, endsEarly).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private void LogState(string? problem)
    {
        if (problem == _loggedProblem) return;

        _loggedProblem = problem;
        if (problem is null) ListenerLog.Listening(logger, database.Name, database.ContextName);
        else ListenerLog.Problem(logger, database.Name, database.ContextName, problem);
    }
}
