using System.Diagnostics.Metrics;
using Pinyon.AspNetCore.Dashboard;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Server.Access;
using Pinyon.Server.Http;

namespace Pinyon.Server.Telemetry;

/// <summary>
/// The server's HTTP routes for health probes, Prometheus metrics and the dashboard. They use the same handlers that an
/// ASP.NET Core application maps with the <c>MapPinyon</c> methods.
/// </summary>
internal static class MonitorRoutes
{
    public static HttpRoute[] Of(PinyonNode node, ClientAccess access, IServiceProvider services)
    {
        var lifetime = services.GetRequiredService<IHostApplicationLifetime>();
        var time = services.GetRequiredService<TimeProvider>();
        var health = new NodeHealth(node, lifetime);
        var metrics = new MetricsPage(services.GetRequiredService<IMeterFactory>(), time, lifetime.ApplicationStopped);
        var dashboard = new DashboardApi(node, health, time, MayRemove);
        return
        [
            new("healthz/live", NodeHealth.AnswerLiveAsync) { IsReadOnly = true, Audience = Audience.Everybody },
            new("healthz/ready", health.AnswerReadyAsync) { IsReadOnly = true, Audience = Audience.Everybody },
            new("metrics", metrics.AnswerAsync) { IsReadOnly = true, Audience = Audience.Operators },
            new("ui/api/state", dashboard.StateAsync) { IsReadOnly = true, Audience = Audience.Operators },
            new("ui/api/key", dashboard.KeyAsync) { Audience = Audience.Operators },
            new("ui", SendFileAsync) { IsReadOnly = true, Audience = Audience.Everybody },
            new("ui/", SendFileAsync) { IsReadOnly = true, Audience = Audience.Everybody },
        ];

        ValueTask<bool> MayRemove(HttpContext context) => new(
            access.HasTokens && access.RightsOf(context.Request.Headers.Authorization)?.HasFlag(Rights.Write) is true);
    }

    private static Task SendFileAsync(HttpContext context, ReadOnlySpan<char> path)
    {
        string name = path.ToString();
        return DashboardFiles.Names.Contains(name)
            ? DashboardFiles.SendAsync(context, name)
            : DashboardApi.RefuseAsync(context, StatusCodes.Status404NotFound, "The dashboard has no such file.");
    }
}
