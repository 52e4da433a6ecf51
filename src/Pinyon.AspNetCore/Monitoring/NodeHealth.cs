using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>Whether a node should get traffic. It goes from joining to ready to draining, and never back.</summary>
/// <remarks>
/// A node answers every key in all three states. It is joining until it has its slots for the first time, so a rolling
/// upgrade waits for that. Trouble with other members never makes it unready: all nodes would drop out together.
/// </remarks>
internal sealed class NodeHealth(PinyonNode node, IHostApplicationLifetime lifetime) : IHealthCheck
{
    private const string Ready = "ready";

    private bool _hasJoined;

    public string Status =>
        node.IsLeaving || lifetime.ApplicationStopping.IsCancellationRequested ? "draining"
        : HasJoined() ? Ready
        : "joining";

    /// <summary>What an operator should look into; null: nothing.</summary>
    public string? Problem => node.DisagreesOnMembers
        ? "Other nodes use another list of members, so reads can be stale."
        : node.Statistics.LinksDown switch
        {
            0 => null,
            1 => "One member cannot be reached. Others answer in its place.",
            var count => $"{count} members cannot be reached. Others answer in their place.",
        };

    public static Task AnswerLiveAsync(HttpContext context) => AnswerAsync(context, "live", isGood: true);

    public Task AnswerReadyAsync(HttpContext context)
    {
        string status = Status;
        return AnswerAsync(context, status, status is Ready);
    }

    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default) =>
        Task.FromResult((Status, Problem) switch
        {
            (Ready, null) => HealthCheckResult.Healthy(),
            (Ready, var problem) => HealthCheckResult.Degraded(problem),
            (var status, _) => new HealthCheckResult(context.Registration.FailureStatus, $"The node is {status}."),
        });

    private bool HasJoined()
    {
        if (_hasJoined) return true;
        if (!lifetime.ApplicationStarted.IsCancellationRequested) return false;
        if (node.Statistics.Handoff.SlotsAwaited == 0) _hasJoined = true;
        return _hasJoined;
    }

    private static Task AnswerAsync(HttpContext context, string status, bool isGood)
    {
        context.Response.StatusCode = isGood ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        context.Response.ContentType = "application/json";
        context.Response.Headers.CacheControl = "no-store";
        return context.Response.WriteAsync($"{{\"status\":\"{status}\"}}\n", context.RequestAborted);
    }
}
