using System.Diagnostics.Metrics;
using Pinyon.AspNetCore.Dashboard;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration;
using Pinyon.Server.Http;

namespace Pinyon.Server.Telemetry;

/// <summary>
/// The server's HTTP routes for health probes, Prometheus metrics and the dashboard. They use the same handlers that an
/// ASP.NET Core application maps with the <c>MapPinyon</c> methods.
/// </summary>
internal static class MonitoringRoutes
{
    public static HttpRoute[] Create(
        PinyonNode node, NodeHealthCheck health, TokenAuthenticator access, IServiceProvider services)
    {
        var lifetime = services.GetRequiredService<IHostApplicationLifetime>();
        var time = services.GetRequiredService<TimeProvider>();
        var metrics =
            new PrometheusEndpoint(services.GetRequiredService<IMeterFactory>(), time, lifetime.ApplicationStopped);
        var dashboard = new DashboardApi(node, health, time, restApiUrl: "../v1/")
        {
            Warning = services.GetRequiredService<ServerOptions>().OpenAccessWarning,
        };
        return
        [
            new("healthz/live", NodeHealthCheck.HandleLivenessAsync)
            {
                IsReadOnly = true,
                Access = RouteAccess.Anonymous,
            },
            new("healthz/ready", health.HandleReadinessAsync) { IsReadOnly = true, Access = RouteAccess.Anonymous },
            new("metrics", metrics.HandleAsync) { IsReadOnly = true, Access = RouteAccess.Admin },
            CreateDashboardRoute("ui/api/state", dashboard.HandleStateAsync),
            CreateDashboardRoute("ui/api/analysis", dashboard.HandleAnalysisAsync),
            new("ui", SendFileAsync) { IsReadOnly = true, Access = RouteAccess.Anonymous },
            new("ui/", SendFileAsync) { IsReadOnly = true, Access = RouteAccess.Anonymous },
        ];

        HttpRoute CreateDashboardRoute(string path, Func<HttpContext, DashboardPermissions, Task> handler) =>
            new(path, (context, _, grant) => handler(context, GetPermissions(grant)))
            {
                IsReadOnly = true,
                Access = RouteAccess.Admin,
                IsPerGroup = true,
            };

        DashboardPermissions GetPermissions(ClientGrant grant) => new(
            SeesNode: grant.AllowsNode(ClientPermissions.Admin),
            SeesGroup: group => grant.AllowsGroup(group, ClientPermissions.Admin),
            MayRemove: group => access.IsEnabled && grant.AllowsGroup(group, ClientPermissions.Write));
    }

    private static Task SendFileAsync(HttpContext context, ReadOnlySpan<char> path, ClientGrant grant)
    {
        string name = path.ToString();
        return DashboardFiles.Names.Contains(name)
            ? DashboardFiles.SendAsync(context, name)
            : DashboardApi.WriteErrorAsync(context, StatusCodes.Status404NotFound, "The dashboard has no such file.");
    }
}
