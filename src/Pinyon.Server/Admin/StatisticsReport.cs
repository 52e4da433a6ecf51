using System.Text.Json.Serialization;
using Pinyon.Resp.Connections;

namespace Pinyon.Server.Admin;

/// <summary>The JSON response of <c>/statz</c>, with all counters of this node.</summary>
/// <param name="Node">Statistics about the node's traffic with other members.</param>
/// <param name="Groups">The statistics of each cache group, by group name.</param>
/// <param name="Clients">Statistics about the connections and memory that HTTP clients use.</param>
internal sealed record StatisticsReport(
    NodeStatistics Node, IReadOnlyDictionary<string, GroupStatistics> Groups, ClientStatistics Clients)
{
    /// <summary>Statistics about Redis clients, or null if the node has no Redis port.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RespStatistics? Resp { get; init; }
}
