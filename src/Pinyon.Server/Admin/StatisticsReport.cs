namespace Pinyon.Server.Admin;

/// <summary>The JSON response of <c>/statz</c>, with all counters of this node.</summary>
/// <param name="Node">Statistics about the node's traffic with other members.</param>
/// <param name="Groups">The statistics of each cache group, by group name.</param>
/// <param name="Clients">Statistics about the connections and memory that HTTP clients use.</param>
internal sealed record StatisticsReport(
    NodeStatistics Node, IReadOnlyDictionary<string, GroupStatistics> Groups, ClientStatistics Clients);
