using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;
using Pinyon.Analysis;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Reports;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// The JSON endpoints that the dashboard's JavaScript polls. They are not a public API, and may change together with
/// the dashboard.
/// </summary>
/// <param name="node">The node that the dashboard shows.</param>
/// <param name="health">Provides the node's health status.</param>
/// <param name="time">The clock that timestamps the counters. The dashboard computes rates from the timestamps.</param>
/// <param name="restApiUrl">
/// The URL, relative to the dashboard, under which the dashboard looks up and removes keys: that of the server's REST
/// API, or of a <see cref="DashboardKeyApi"/>.
/// </param>
internal sealed class DashboardApi(PinyonNode node, NodeHealthCheck health, TimeProvider time, string restApiUrl)
{
    private const string JsonContentType = "application/json";

    private readonly ReportLimiter _stateLimiter = new(time);

    // An analysis can wait seconds for a slow member, and must not use up the permits of the node's own state.
    private readonly ReportLimiter _analysisLimiter = new(time);
    private readonly long _startTimestamp = time.GetTimestamp();

    /// <summary>A warning about the configuration, which the banner shows while the node has no problem.</summary>
    public string? Warning { get; init; }

    /// <summary>The notices of the application's dependency tracking, or null in a server.</summary>
    public DependencyReporter? Notices { get; init; }

    /// <summary>
    /// Handles <c>GET api/state?ring=</c>. Responds with the node's members, its counters, and the owners of the hash
    /// slots. The <c>ring</c> parameter is the checksum of the member list that the dashboard last saw. If that
    /// checksum is still current, the owners have not changed and are omitted.
    /// </summary>
    public Task HandleStateAsync(HttpContext context, DashboardPermissions user) =>
        _stateLimiter.SendAsync(context, JsonContentType, () =>
        {
            JsonObject state = DashboardReports.ToJson(node, context.Request.Query["ring"], user);
            state["seconds"] = time.GetElapsedTime(_startTimestamp).TotalSeconds;
            state["restApi"] = restApiUrl;
            state["status"] = health.Status;
            HealthProblem[] problems = [.. health.Problems];
            state["problem"] = user.SeesNode ? problems.FirstOrDefault()?.Message ?? Warning : null;
            state["isFailing"] = problems is [var worst, ..] && worst.IsSevere();
            state["notices"] = DashboardReports.ToJson(user.SeesNode ? Notices?.Counts ?? [] : []);
            state["shortLives"] = DashboardReports.ListShortLives(user.SeesNode ? Notices?.ShortLives ?? [] : []);
            return state.ToJsonString();
        });

    /// <summary>Handles <c>GET api/analysis</c>. Responds with the analysis and the hot keys of the cluster.</summary>
    public Task HandleAnalysisAsync(HttpContext context, DashboardPermissions user) =>
        _analysisLimiter.SendAsync(context, JsonContentType, async aborted =>
        {
            ClusterReport cluster = await node.Api.Reports.CollectObservationsAsync(aborted);
            AnalysisReport analysis = cluster.Analyze(user.SeesGroup, user.SeesNode);
            return DashboardReports.ToJson(analysis, cluster, user).ToJsonString();
        });

    public static Task WriteErrorAsync(HttpContext context, int status, string reason)
    {
        context.Response.StatusCode = status;
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        return context.Response.WriteAsync($"{reason}\n", context.RequestAborted);
    }
}
