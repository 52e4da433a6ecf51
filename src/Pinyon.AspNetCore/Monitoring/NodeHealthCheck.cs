using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>
/// Reports whether a node should receive traffic, for health checks and for liveness and readiness probes. The status
/// changes from joining to ready to draining. It is separated while another node has taken this node's name.
/// </summary>
/// <remarks>
/// A node serves every key in every state. It reports joining until it has imported its slots for the first time,
/// which makes a rolling upgrade wait for the import. Problems with other members never make a node unready, because
/// all nodes would then leave the load balancer at the same time.
/// </remarks>
internal sealed class NodeHealthCheck(PinyonNode node, IHostApplicationLifetime? lifetime) : IHealthCheck
{
    private const string Ready = "ready";
    private const string Separated = "separated";

    private bool _hasJoined;

    public string Status
    {
        get
        {
            bool isHostStopping = lifetime is { ApplicationStopping.IsCancellationRequested: true };
            if (node.IsLeaving || isHostStopping) return "draining";
            if (node.IsSeparated) return Separated;
            return HasJoined() ? Ready : "joining";
        }
    }

    /// <summary>
    /// A message that describes a degraded state that an operator should investigate, or null if there is none.
    /// </summary>
    public string? Problem
    {
        get
        {
            // The first three can describe the same unreachable member. A problem with groups is independent of them.
            string? members = node.ForeignNodeProblem ?? node.MembershipProblem ?? MemberProblem;
            if (node.GroupProblem is not { } groups) return members;
            return members is null ? groups : $"{members} {groups}";
        }
    }

    private string? MemberProblem => node.HasRingMismatch
        ? "Other nodes use a different member list, so reads can be stale. Give every node the same list."
        : node.Statistics.LinksDown switch
        {
            0 => null,
            1 => "One member cannot be reached. Fallback nodes serve its keys.",
            var count => $"{count} members cannot be reached. Fallback nodes serve their keys.",
        };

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
            (Separated, var problem) => new HealthCheckResult(context.Registration.FailureStatus, problem),
            (var status, _) => new HealthCheckResult(context.Registration.FailureStatus, $"The node is {status}."),
        });

    private bool HasJoined()
    {
        if (_hasJoined) return true;
        if (lifetime is { ApplicationStarted.IsCancellationRequested: false }) return false;
        if (node.Statistics.Migration.SlotsImporting == 0) _hasJoined = true;
        return _hasJoined;
    }

    private static Task WriteStatusAsync(HttpContext context, string status, bool isHealthy)
    {
        context.Response.StatusCode = isHealthy ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        context.Response.ContentType = "application/json";
        context.Response.Headers.CacheControl = "no-store";
        return context.Response.WriteAsync($"{{\"status\":\"{status}\"}}\n", context.RequestAborted);
    }
}
