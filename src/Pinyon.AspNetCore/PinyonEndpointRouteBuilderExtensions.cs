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
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Monitoring;

namespace Pinyon;

/// <summary>
/// Extension methods that add a node's health check, and map its health probes, Prometheus metrics and dashboard. The
/// mapped endpoints do no work until they receive a request.
/// </summary>
public static class PinyonEndpointRouteBuilderExtensions
{
    private const string MetricsRefusal =
        "The metrics show the names of groups and members. Except on localhost in Development, call "
        + "RequireAuthorization() or AllowAnonymous() on the result of MapPinyonMetrics().";

    private static readonly string[] ReadMethods = [HttpMethods.Get, HttpMethods.Head];

    /// <summary>
    /// Registers a health check for the node, with the tag <c>ready</c>. The check is named <c>pinyon</c>, or
    /// <c>pinyon/KEY</c> for a keyed node.
    /// </summary>
    /// <param name="builder">The builder of the node.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <remarks>
    /// The check is unhealthy while the node is joining or draining, and while another node has taken its name. It is
    /// degraded while another member is unreachable or uses a different member list, while discovery fails, and while
    /// a node that has joined reaches fewer than <see cref="PinyonOptions.MinMembers"/>.
    /// </remarks>
    public static PinyonBuilder AddHealthCheck(this PinyonBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        string? key = builder.Key;
        builder.Services.TryAddKeyedSingleton(key, (services, _) => CreateHealthCheck(services, key));
        builder.Services.AddHealthChecks().Add(new HealthCheckRegistration(
            key is null ? "pinyon" : $"pinyon/{key}", services => GetHealthCheck(services, key), null, ["ready"]));
        return builder;
    }

    /// <summary>
    /// Maps a liveness probe and a readiness probe. <c>PREFIX/live</c> always responds with 200. <c>PREFIX/ready</c>
    /// responds with 503 while the node is joining or draining or has lost its name to another node, and with 200
    /// otherwise.
    /// </summary>
    /// <param name="endpoints">The application's route builder.</param>
    /// <param name="prefix">The path under which both probes are mapped.</param>
    /// <param name="key">The node's service key, or null for the default node.</param>
    /// <returns>A builder for adding conventions to both endpoints.</returns>
    /// <exception cref="InvalidOperationException">No node is registered with <paramref name="key"/>.</exception>
    public static IEndpointConventionBuilder MapPinyonHealth(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string prefix = "/healthz", string? key = null)
    {
        RouteGroupBuilder probes = endpoints.MapGroup(prefix);
        probes.MapMethods("live", ReadMethods, NodeHealthCheck.HandleLivenessAsync);
        probes.MapMethods("ready", ReadMethods, GetHealthCheck(endpoints.ServiceProvider, key).HandleReadinessAsync);
        return probes;
    }

    /// <summary>
    /// Maps an endpoint that serves the metrics of all nodes of the application in the Prometheus text format.
    /// </summary>
    /// <param name="endpoints">The application's route builder.</param>
    /// <param name="pattern">The path of the endpoint.</param>
    /// <returns>A builder for adding conventions to the endpoint.</returns>
    /// <remarks>
    /// The endpoint responds with 403 until you call <c>RequireAuthorization</c> or <c>AllowAnonymous</c> on the
    /// result, except to clients on the same machine in the Development environment. Request durations are measured
    /// only after the first scrape. An application that uses OpenTelemetry can add the meter <c>Pinyon</c> there
    /// instead, and gets the same metric names.
    /// </remarks>
    public static IEndpointConventionBuilder MapPinyonMetrics(
        this IEndpointRouteBuilder endpoints, [StringSyntax("Route")] string pattern = "/metrics")
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        IServiceProvider services = endpoints.ServiceProvider;
        var endpoint = new PrometheusEndpoint(
            services.GetRequiredService<IMeterFactory>(),
            services.GetTimeProvider(),
            services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopped);
        return endpoints.MapMethods(
            pattern, ReadMethods, DashboardAccess.RequireAccess(endpoint.HandleAsync, MetricsRefusal));
    }

    /// <summary>
    /// Maps the web dashboard, which shows the cluster's findings, hit ratio, misses, key patterns and members.
    /// </summary>
    /// <param name="endpoints">The application's route builder.</param>
    /// <param name="prefix">The path of the dashboard.</param>
    /// <param name="removePolicy">
    /// The name of the authorization policy that a user must satisfy to remove keys, or null to make the dashboard
    /// read-only.
    /// </param>
    /// <param name="key">The node's service key, or null for the default node.</param>
    /// <returns>A builder for adding conventions, such as authorization, to the dashboard's endpoints.</returns>
    /// <remarks>
    /// The dashboard shows keys but never values. It responds with 403 until you call <c>RequireAuthorization</c> or
    /// <c>AllowAnonymous</c> on the result, except to clients on the same machine in the Development environment.
    /// </remarks>
    /// <exception cref="InvalidOperationException">No node is registered with <paramref name="key"/>.</exception>
    /// <example>
    /// <code>
    /// app.MapPinyonDashboard().RequireAuthorization("operators");
    /// </code>
    /// </example>
    public static IEndpointConventionBuilder MapPinyonDashboard(
        this IEndpointRouteBuilder endpoints,
        [StringSyntax("Route")] string prefix = "/ui",
        string? removePolicy = null,
        string? key = null)
    {
        RouteGroupBuilder ui = endpoints.MapGroup(prefix);
        IServiceProvider services = endpoints.ServiceProvider;
        PinyonNode node = services.GetPinyonNode(key);
        TimeProvider time = services.GetTimeProvider();
        var api = new DashboardApi(node, GetHealthCheck(services, key), time, DashboardKeyApi.BaseUrl)
        {
            Notices = services.GetService<DependencyReporter>(),
        };
        var keys = new DashboardKeyApi(node);

        // Other applications can share the cluster, and their keys may be secret, like the IDs of sessions.
        Task AnalyzeAsync(HttpContext context, DashboardPermissions user) =>
            api.HandleAnalysisAsync(context, user with { SeesGroup = node.Api.Groups.IsDeclared });

        ui.MapMethods("api/state", ReadMethods, DashboardAccess.RequireApiAccess(api.HandleStateAsync, removePolicy));
        ui.MapMethods("api/analysis", ReadMethods, DashboardAccess.RequireApiAccess(AnalyzeAsync, removePolicy: null));
        ui.MapMethods(
            DashboardKeyApi.ExplainPattern,
            ReadMethods,
            DashboardAccess.RequireApiAccess((context, _) => keys.ExplainAsync(context), removePolicy: null));
        ui.MapDelete(DashboardKeyApi.RemovePattern, DashboardAccess.RequireApiAccess(keys.RemoveAsync, removePolicy));
        foreach (string name in DashboardFiles.Names)
        {
            ui.MapMethods(
                name, ReadMethods, DashboardAccess.RequireAccess(context => DashboardFiles.SendAsync(context, name)));
        }

        return ui;
    }

    private static NodeHealthCheck GetHealthCheck(IServiceProvider services, string? key) =>
        services.GetKeyedService<NodeHealthCheck>(key) ?? CreateHealthCheck(services, key);

    private static NodeHealthCheck CreateHealthCheck(IServiceProvider services, string? key) =>
        new(services.GetPinyonNode(key), services.GetService<IHostApplicationLifetime>());
}
