using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>Runs a <see cref="LogFollower"/> while this instance holds the <see cref="ListenerLease"/>.</summary>
internal sealed class ListenerService(
    FollowedDatabase database, CacheGroup group, ChangeInvalidator invalidator, MonitorHost? accounting, ILogger logger)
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

    /// <summary>The time between two renewals of the lease, and between two checks by a waiting instance.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan HandoverPollInterval = TimeSpan.FromMilliseconds(50);

    private readonly ListenerLease _lease = new(group, database.LeaseKey);
    private readonly TimeProvider _time = group.Api.L2.TimeProvider;
    private readonly HashSet<string> _tables = [.. database.Tables.Select(each => TableCatalog.Normalize(each.Name))];
    private readonly ulong _tableChecksum =
        StableHash.OfName(string.Join(' ', database.Tables.Select(each => each.SchemaQualifiedName)));

    private string? _loggedProblem = StartProblem;

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        (ListenerStatus? holder, _) = await _lease.ReadAsync(cancellationToken);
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
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                (ListenerStatus? holder, WriteCondition ifUnchanged) = await ReadLeaseAsync(stoppingToken);
                if (holder is null or { IsResigning: true }) await TryListenAsync(holder, ifUnchanged, stoppingToken);
            }
            catch (Exception exception) when (exception is CacheException or OperationCanceledException)
            {
                // The node reports its own failures, and the next round tries again.
            }

            await PauseAsync(PollInterval, stoppingToken);
        }
    }

    private ListenerStatus GetStatus(LogFollower follower) =>
        new(follower.SlotName, follower.StartPosition, follower.LagBytes, follower.RetainedBytes, follower.Problem)
        {
            CurrentDatabase = follower.CurrentDatabase,
            TableChecksum = _tableChecksum,
        };

    // Tables that a current holder follows need no counting. The holder's lag, the age of its status and the life of
    // this confirmation add up to at most 13 seconds.
    private async Task<(ListenerStatus? Holder, WriteCondition IfUnchanged)> ReadLeaseAsync(CancellationToken token)
    {
        long until = (accounting?.Clock.Now ?? 0) + DatabaseMonitor.ReadingLifetime;
        (ListenerStatus? holder, WriteCondition ifUnchanged) = await _lease.ReadAsync(token);
        if (holder is { CurrentDatabase: { } identity, Problem: null } && holder.TableChecksum == _tableChecksum)
        {
            accounting?.SetListened(this, new(CounterReader.GetDatabaseId(identity, database.Name), _tables, until));
        }

        return (holder, ifUnchanged);
    }

    private async Task TryListenAsync(ListenerStatus? previous, WriteCondition ifUnchanged, CancellationToken stopping)
    {
        // 1. Take the lease.
        await using var inspector = new DatabaseInspector(database);
        var follower = new LogFollower(database, inspector, invalidator, _time, logger);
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
                if (await RenewAsync(GetCurrentStatus()) is not null) break;
                if (follower.HasCaughtUp) LogState(follower.Problem);
                await PauseAsync(follower.HasCaughtUp ? PollInterval : HandoverPollInterval, stopping);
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
            (ListenerStatus? holder, WriteCondition ifUnchanged) = await ReadLeaseAsync(CancellationToken.None);
            if (holder is not null && holder.SlotName != status.SlotName) return holder;
            await _lease.TryWriteAsync(status, ifUnchanged, CancellationToken.None);
        }
        catch (CacheException)
        {
            // Keep following, so that a brief outage of the cache leaves no gap.
        }

        return null;
    }

    // The pause before resigning limits the attempts of the whole cluster, however many instances it has.
    private async Task ResignAfterFailureAsync(LogFollower follower, CancellationToken stopping)
    {
        LogState(follower.Problem);
        ListenerStatus status = GetStatus(follower) with { StartPosition = 0 };
        await RenewAsync(status);
        await PauseAsync(2 * PollInterval, stopping);
        await RenewAsync(status with { IsResigning = true });
    }

    private async Task HandOverAsync(LogFollower follower)
    {
        var deadline = Deadline.After(HandoverTimeout, _time);
        while (deadline.Remaining > TimeSpan.Zero)
        {
            ListenerStatus? next = await RenewAsync(GetStatus(follower) with { IsResigning = true });
            if (next is { StartPosition: > 0 } && follower.HasInvalidatedUpTo(next.StartPosition))
            {
                await _lease.ConfirmHandoverAsync(next.SlotName, follower.PublicationVersion, CancellationToken.None);
                return;
            }

            await PauseAsync(HandoverPollInterval, CancellationToken.None);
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

    private void LogState(string? problem)
    {
        if (problem == _loggedProblem) return;

        _loggedProblem = problem;
        if (problem is null) ListenerLog.Listening(logger, database.Name, database.ContextName);
        else ListenerLog.Problem(logger, database.Name, database.ContextName, problem);
    }
}
