using Pinyon.Server.Access;
using Pinyon.Server.Admin;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Telemetry;

namespace Pinyon.Server;

/// <summary>The paths at which a node reports on itself, and is asked to leave.</summary>
/// <param name="node">The node.</param>
/// <param name="keyspaces">Its groups by name.</param>
/// <param name="connections">The connections of its clients.</param>
/// <param name="bodies">The bodies of their requests.</param>
/// <param name="access">Knows what each request may do.</param>
/// <param name="services">The services of the process.</param>
internal sealed class OperatorRoutes(
    PinyonNode node,
    IReadOnlyDictionary<string, Keyspace> keyspaces,
    ConnectionQueue connections,
    RequestBodies bodies,
    ClientAccess access,
    IServiceProvider services)
{
    private const string OtherMembers =
        "Other nodes have used another list of members for 10 s. Reads can be stale: give every node the same list.";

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
