using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Pinyon.AspNetCore.Dashboard;
using Pinyon.AspNetCore.Hosting;
using Pinyon.AspNetCore.Monitoring;

namespace Pinyon;

/// <summary>Health, metrics and the dashboard of a node. None of them does any work until it is asked.</summary>
public static class PinyonMonitoring
{
    private static readonly string[] ReadMethods = [HttpMethods.Get, HttpMethods.Head];

    /// <summary>Adds the health check <c>pinyon</c> (<c>pinyon/KEY</c> for a keyed node), tagged <c>ready</c>.
    /// </summary>
    /// <remarks>It is unhealthy while the node joins or drains, and degraded while a member cannot be reached or has
    /// another list of members.</remarks>
    public static PinyonBuilder AddHealthCheck(this PinyonBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        string? key = builder.Key;
        builder.Services.TryAddKeyedSingleton(key, (services, _) => NewHealth(services, key));
        builder.Services.AddHealthChecks().Add(new HealthCheckRegistration(
            key is null ? "pinyon" : $"pinyon/{key}", services => HealthOf(services, key), null, ["ready"]));
        return builder;
    }

    /// <summary>Maps two probes: <c>live</c> always answers 200, <c>ready</c> 503 while the node joins or drains.
    /// </summary>
    /// <param name="endpoints">The application.</param>
    /// <param name="prefix">The path below which they are.</param>
    /// <param name="key">The node's key, if there are several.</param>
    /// <exception cref="InvalidOperationException">There is no such node.</exception>
    public static IEndpointConventionBuilder MapPinyonHealth(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string prefix = "/healthz", string? key = null)
    {
        RouteGroupBuilder probes = endpoints.MapGroup(prefix);
        probes.MapMethods("live", ReadMethods, NodeHealth.AnswerLiveAsync);
        probes.MapMethods("ready", ReadMethods, HealthOf(endpoints.ServiceProvider, key).AnswerReadyAsync);
        return probes;
    }

    /// <summary>Maps the metrics of the application's nodes, in the text format of Prometheus.</summary>
    /// <remarks>Requests are timed from the first scrape on. An application that uses OpenTelemetry adds the meter
    /// <c>Pinyon</c> there instead, and gets the same names.</remarks>
    public static IEndpointConventionBuilder MapPinyonMetrics(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern = "/metrics")
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        IServiceProvider services = endpoints.ServiceProvider;
        var page = new MetricsPage(
            services.GetRequiredService<IMeterFactory>(),
            services.Time(),
            services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopped);
        return endpoints.MapMethods(pattern, ReadMethods, page.AnswerAsync);
    }

    /// <summary>Maps the dashboard: members and slots, traffic, memory, hot keys, and one key explained.</summary>
    /// <remarks>It shows keys, but never values. It answers 403 until you call <c>RequireAuthorization</c> or
    /// <c>AllowAnonymous</c> on the result, except in Development for clients on the same machine.</remarks>
    /// <param name="endpoints">The application.</param>
    /// <param name="prefix">Its path.</param>
    /// <param name="removePolicy">The authorization policy of users who may remove a key; null: it is read-only.
    /// </param>
    /// <param name="key">The node's key, if there are several.</param>
    /// <exception cref="InvalidOperationException">There is no such node.</exception>
    public static IEndpointConventionBuilder MapPinyonDashboard(
        this IEndpointRouteBuilder endpoints,
        [StringSyntax("Route")] string prefix = "/ui",
        string? removePolicy = null,
        string? key = null)
    {
        RouteGroupBuilder ui = endpoints.MapGroup(prefix);
        IServiceProvider services = endpoints.ServiceProvider;
        var api = new DashboardApi(
            services.Node(key),
            HealthOf(services, key),
            services.Time(),
            context => DashboardAccess.MeetsAsync(context, removePolicy));
        ui.MapMethods("api/state", ReadMethods, DashboardAccess.Guard(api.StateAsync));
        ui.MapMethods("api/key", [.. ReadMethods, HttpMethods.Delete], DashboardAccess.Guard(api.KeyAsync));
        foreach (string name in DashboardFiles.Names)
        {
            ui.MapMethods(name, ReadMethods, DashboardAccess.Guard(context => DashboardFiles.SendAsync(context, name)));
        }

        return ui;
    }

    private static NodeHealth HealthOf(IServiceProvider services, string? key) =>
        services.GetKeyedService<NodeHealth>(key) ?? NewHealth(services, key);

    private static NodeHealth NewHealth(IServiceProvider services, string? key) =>
        new(services.Node(key), services.GetRequiredService<IHostApplicationLifetime>());
}
