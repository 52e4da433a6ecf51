using Pinyon.AspNetCore.Monitoring;
using Pinyon.Server.Access;
using Pinyon.Server.Admin;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Resp;
using Pinyon.Server.Telemetry;

namespace Pinyon.Server;

/// <summary>The administrative HTTP routes: health, statistics, leaving, metrics and the dashboard.</summary>
/// <param name="node">The node that the routes report on.</param>
/// <param name="groups">The node's cache groups.</param>
/// <param name="connections">The limiter that tracks client connections, for the statistics.</param>
/// <param name="bodies">The reader that tracks the memory of request bodies, for the statistics.</param>
/// <param name="access">Determines the permissions of each request.</param>
/// <param name="services">The server's services.</param>
internal sealed class AdminRoutes(
    PinyonNode node,
    ServedGroupDirectory groups,
    ClientConnectionLimiter connections,
    RequestBodyReader bodies,
    TokenAuthenticator access,
    IServiceProvider services)
{
    private readonly NodeHealthCheck _health = new(node, services.GetRequiredService<IHostApplicationLifetime>());

    public HttpRoute[] All =>
    [
        new("healthz", new HealthApi(CreateHealthReport).HandleAsync)
        {
            IsReadOnly = true,
            Access = RouteAccess.Anonymous,
        },
        new("statz", new StatisticsApi(CreateStatisticsReport).HandleAsync)
        {
            IsReadOnly = true,
            Access = RouteAccess.Admin,
        },
        new("leavez", new LeaveApi(Leaver).HandleAsync) { Access = RouteAccess.Admin },
        .. MonitoringRoutes.Create(node, _health, access, services),
    ];

    private NodeLeaver Leaver => services.GetRequiredService<NodeLeaver>();

    private HealthReport CreateHealthReport()
    {
        IEnumerable<string> files = services.GetRequiredService<ReloadMonitor>().Problems.Select(each => each.Message);
        string problem = string.Join(' ', files.Prepend(_health.Problem).OfType<string>());
        string ring = $"{node.RingChecksum:x16}";
        return new(_health.Status, node.Self.Name, node.Members.Length, ring, problem is "" ? null : problem);
    }

    private StatisticsReport CreateStatisticsReport() => new(
        node.Statistics,
        groups.GetVisible(ClientGrant.Unlimited)
            .ToDictionary(group => group.Key, group => group.Value.Statistics, StringComparer.Ordinal),
        new ClientStatistics(connections.Count, connections.Evicted, connections.Rejected, bodies.ReservedBytes))
    {
        Resp = services.GetService<RespHost>()?.Server.Statistics,
    };
}
