using Pinyon.Server.Access;
using Pinyon.Server.Admin;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Telemetry;

namespace Pinyon.Server;

/// <summary>
/// The administrative HTTP routes: health, statistics, key explanation, graceful leave, metrics and the dashboard.
/// </summary>
/// <param name="node">The node that the routes report on.</param>
/// <param name="keyspaces">The node's cache groups by name.</param>
/// <param name="connections">The limiter that tracks client connections, for the statistics.</param>
/// <param name="bodies">The reader that tracks the memory of request bodies, for the statistics.</param>
/// <param name="access">Determines the permissions of each request.</param>
/// <param name="services">The server's services.</param>
internal sealed class OperatorRoutes(
    PinyonNode node,
    IReadOnlyDictionary<string, Keyspace> keyspaces,
    ConnectionQueue connections,
    RequestBodies bodies,
    ClientAccess access,
    IServiceProvider services)
{
    private const string OtherMembers =
        "Other nodes have used a different member list for 10 s. Reads can be stale: give every node the same list.";

    public HttpRoute[] All =>
    [
        new("healthz", new HealthApi(Health, access).AnswerAsync) { IsReadOnly = true, Audience = Audience.Everybody },
        new("statz", new StatisticsApi(Statistics).AnswerAsync) { IsReadOnly = true, Audience = Audience.Operators },
        new("explainz/", new ExplainApi(keyspaces).AnswerAsync) { IsReadOnly = true, Audience = Audience.Operators },
        new("leavez", new LeaveApi(access, Lifetime).AnswerAsync) { Audience = Audience.Operators },
        .. MonitorRoutes.Of(node, access, services),
    ];

    private IHostApplicationLifetime Lifetime => services.GetRequiredService<IHostApplicationLifetime>();

    private HealthReport Health() => new(
        "ready",
        node.Self.Name,
        node.Members.Length,
        $"{node.Ring:x16}",
        node.DisagreesOnMembers ? OtherMembers : null);

    private StatisticsReport Statistics() => new(
        node.Statistics,
        keyspaces.ToDictionary(group => group.Key, group => group.Value.Statistics, StringComparer.Ordinal),
        new ClientStatistics(connections.Count, connections.Ended, connections.Refused, bodies.Reserved));
}
