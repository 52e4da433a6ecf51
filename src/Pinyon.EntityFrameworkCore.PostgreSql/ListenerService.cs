using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>Runs a <see cref="LogFollower"/> while this instance holds the <see cref="ListenerLease"/>.</summary>
internal sealed partial class ListenerService(
    FollowedDatabase database, CacheGroup group, ChangeInvalidator invalidator, ILogger logger)
    : BackgroundService, IHealthCheck
{
    // A new slot sees only later commits. Its follower therefore invalidates the whole database, unless the previous
    // follower confirms that it has covered all earlier ones:
    //
    //   previous   resigns ───────────── still follows ──────── reaches position 7, confirms, stops
    //   next                takes the lease ── slot starts at 7 ── follows ──────────── keeps the cache

    /// <summary>The longest time for which either side of a handover waits for the other.</summary>
    public static readonly TimeSpan HandoverTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The time between two renewals of the lease, and between two checks by a waiting instance.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan HandoverPollInterval = TimeSpan.FromMilliseconds(50);

    private readonly ListenerLease _lease = new(group, database.LeaseKey);
    private readonly TimeProvider _time = group.Api.L2.TimeProvider;
    private string? _loggedProblem = "";

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        (ListenerStatus? holder, _) = await _lease.ReadAsync(cancellationToken);
        if (holder is null) return HealthCheckResult.Degraded($"No instance follows the database {database.Name} yet.");

        Dictionary<string, object> data = new(StringComparer.Ordinal) { ["lagBytes"] = holder.LagBytes };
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
                (ListenerStatus? holder, WriteCondition ifUnchanged) = await _lease.ReadAsync(stoppingToken);
                if (holder is null or { IsResigning: true }) await TryListenAsync(holder, ifUnchanged, stoppingToken);
            }
            catch (Exception exception) when (exception is CacheException or OperationCanceledException)
            {
                // The node reports its own failures, and the next round tries again.
            }

            await PauseAsync(PollInterval, stoppingToken);
        }
    }

    private static ListenerStatus GetStatus(LogFollower follower) =>
        new(follower.SlotName, follower.StartPosition, follower.LagBytes, follower.Problem);

    private async Task TryListenAsync(ListenerStatus? previous, WriteCondition ifUnchanged, CancellationToken stopping)
    {
        // 1. Take the lease. The health check shows the previous holder's state until the new follower knows its own.
        await using var inspector = new DatabaseInspector(database);
        var follower = new LogFollower(database, inspector, invalidator, _time);
        if (previous is not null) follower.Problem = previous.Problem;
        if (!await _lease.TryWriteAsync(GetStatus(follower), ifUnchanged, stopping)) return;

        using var cancellation = new CancellationTokenSource();
        bool expectsHandover = previous is { StartPosition: > 0 };
        Task following = follower.RunAsync(
            async token => expectsHandover && await WaitForHandoverAsync(follower, token), cancellation.Token);
        try
        {
            // 2. Renew the lease until the follower fails, the application stops, or another instance has the lease.
            while (!following.IsCompleted && !stopping.IsCancellationRequested)
            {
                if (await RenewAsync(GetStatus(follower)) is not null) break;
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
        }
    }

    /// <summary>Writes this instance's status to the lease, unless another instance holds the lease.</summary>
    /// <returns>The status of that other instance, or null if none is known.</returns>
    private async Task<ListenerStatus?> RenewAsync(ListenerStatus status)
    {
        try
        {
            (ListenerStatus? holder, WriteCondition ifUnchanged) = await _lease.ReadAsync(CancellationToken.None);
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
                await _lease.ConfirmHandoverAsync(next.SlotName, CancellationToken.None);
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
            if (await _lease.IsHandoverConfirmedAsync(follower.SlotName, token)) return true;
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
        if (problem is null) LogListening(logger, database.Name);
        else LogProblem(logger, database.Name, problem);
    }

    [LoggerMessage(810, LogLevel.Information, "This instance now follows the changes of the database {Database}.")]
    private static partial void LogListening(ILogger logger, string database);

    [LoggerMessage(811, LogLevel.Warning,
        "The cache can miss changes that other programs make to the database {Database}. {Problem}")]
    private static partial void LogProblem(ILogger logger, string database, string problem);
}
