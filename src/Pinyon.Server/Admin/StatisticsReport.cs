using System.Runtime.InteropServices;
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

/// <summary>
/// Statistics about the connections and memory that HTTP clients use on this node. This memory is not part of the
/// budget for cache entries.
/// </summary>
/// <param name="Connections">The number of open client connections.</param>
/// <param name="ConnectionsEvicted">
/// The number of idle connections that were closed to admit a new connection at the connection limit.
/// </param>
/// <param name="ConnectionsRejected">
/// The number of new connections that were rejected because the limit was reached and every open connection was
/// serving a request.
/// </param>
/// <param name="BodyBytes">The memory used by in-flight request bodies, in bytes.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ClientStatistics(
    int Connections, long ConnectionsEvicted, long ConnectionsRejected, long BodyBytes);

/// <summary>
/// The source-generated JSON serializer context for the <c>/statz</c> response. Writes camelCase names, and indents the
/// output so that each counter is on its own line.
/// </summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(StatisticsReport))]
internal sealed partial class StatisticsJsonContext : JsonSerializerContext;
