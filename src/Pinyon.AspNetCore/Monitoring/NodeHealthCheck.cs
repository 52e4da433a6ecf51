using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Pinyon.Reports;
using static Pinyon.Reports.MemberReport;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>
/// Reports whether a node should receive traffic, for health checks and for liveness and readiness probes. The status
/// changes from joining to ready to draining. It is separated while another node has taken this node's name.
/// </summary>
/// <remarks>
/// A node reports waiting while it cannot join its cluster. It reports joining until it has received its slots and
/// replicas for the first time, which makes a rolling upgrade wait. Later, only a server that is cut off from most of
/// its cluster becomes unready. An application then stays ready, because it works without its cache.
/// </remarks>
internal sealed class NodeHealthCheck(PinyonNode node, IHostApplicationLifetime? lifetime) : IHealthCheck
{
    /// <summary>The status of a node with a stalled thread. A server exits instead of showing it.</summary>
    public const string Stalled = "stalled";

    public string Status
    {
        get
        {
            if (Stall is not null) return Stalled;
            bool isHostStopping = lifetime is { ApplicationStopping.IsCancellationRequested: true };
            if (node.Api.Health.IsLeaving || isHostStopping) return Draining;
            if (node.Api.Health.IsSeparated) return Separated;
            if (node.Api.Health is { IsCutOff: true, IsServer: true }) return CutOff;
            bool runsUncached = node.Api.Health is { IsCutOff: true } or { IsJoinOverdue: true, IsServer: false };
            if (runsUncached && !IsHostStarting) return Ready;
            if (node.Api.Health.JoinObstacle is not null) return Waiting;
            return !IsHostStarting && node.Api.Health.HasFinishedJoining() ? Ready : Joining;
        }
    }

    /// <summary>
    /// A message that describes a degraded state that an operator should investigate, or null if there is none.
    /// Applications may publish it anonymously, so it quotes no error of a loader.
    /// </summary>
    public string? Problem
    {
        get
        {
            if (Stall is { } stall) return stall;

            // Mention only the first problem with members, because several can describe the same unreachable member.
            string[] messages = [.. FindProblems(quotesLoaders: false)
                .DistinctBy(problem => IsAboutMembers(problem) ? "" : problem.Message)
                .Select(problem => problem.Message)];
            return messages.Length == 0 ? null : string.Join(' ', messages);
        }
    }

    /// <summary>The degraded states that an operator should investigate, the worst first.</summary>
    public IEnumerable<HealthProblem> Problems => FindProblems(quotesLoaders: true);

    // A stalled thread may hold any lock, so nothing else about the node is read while there is one.
    private string? Stall =>
        node.Api.Health.Threads.Watchdog.Problem is { } problem ? $"{problem} Restart this process." : null;

    private bool IsHostStarting => lifetime is { ApplicationStarted.IsCancellationRequested: false };

    /// <summary>Returns why the node has the given <see cref="Status"/>, or null if the status is ready.</summary>
    public string? ExplainStatus(string status)
    {
        if (status is Stalled) return Stall;
        MigrationStatistics migration = node.Statistics.Migration;
        return status switch
        {
            Ready => null,
            Waiting or CutOff => node.Api.Health.JoinObstacle,
            Separated => "Another node has taken this node's name, so this node has separated from the cluster.",
            Draining when migration.SlotsMigrating > 0 =>
                $"The node is leaving the cluster, and is migrating its slots ({migration.SlotsMigrating:N0} left).",
            Draining => "The node is leaving the cluster or shutting down.",
            _ when migration.SlotsImporting > 0 =>
                $"The node is still importing slots from their previous owners ({migration.SlotsImporting:N0} left).",
            _ when node.Api.Health.MissingReplicaSlots is > 0 and var slots =>
                $"The node is still receiving its replicas ({slots:N0} slots left).",
            _ when IsHostStarting => "The node's application has not finished starting.",
            _ when Problems.Any(problem => problem.Code is HealthProblem.PendingRemovals) =>
                "The node is replaying the removals that its application made before the join.",
            _ => "The node is waiting for the other members to confirm which slots they serve.",
        };
    }

    public static Task HandleLivenessAsync(HttpContext context) => WriteStatusAsync(context, "live", isHealthy: true);

    public Task HandleReadinessAsync(HttpContext context)
    {
        string status = Status;
        return WriteStatusAsync(context, status, status is Ready);
    }

    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult((Status, Problem) switch
        {
            (Ready, null) => HealthCheckResult.Healthy(),
            (Ready, var problem) => HealthCheckResult.Degraded(problem),
            (Separated or Waiting or CutOff or Stalled, var problem) =>
                new HealthCheckResult(context.Registration.FailureStatus, problem),
            (var status, _) => new HealthCheckResult(context.Registration.FailureStatus, $"The node is {status}."),
        });

    private IEnumerable<HealthProblem> FindProblems(bool quotesLoaders) => node.Api.Health.FindProblems(quotesLoaders)
        .OrderByDescending(problem => (HealthProblem.GetSeverity(problem.Code), problem.FailsRequests));

    private static bool IsAboutMembers(HealthProblem problem) =>
        problem.Code is HealthProblem.ForeignNode or HealthProblem.Membership or HealthProblem.RingMismatch
            or HealthProblem.UnreachableMembers or HealthProblem.IncompatibleMember or HealthProblem.CutOff;

    private static Task WriteStatusAsync(HttpContext context, string status, bool isHealthy)
    {
        context.Response.StatusCode = isHealthy ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        context.Response.ContentType = "application/json";
        context.Response.Headers.CacheControl = "no-store";
        return context.Response.WriteAsync($"{{\"status\":\"{status}\"}}\n", context.RequestAborted);
    }
}
