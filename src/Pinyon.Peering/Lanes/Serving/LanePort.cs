using Microsoft.Extensions.Logging;
using Pinyon.Observation;
using Pinyon.Peers;

namespace Pinyon.Peering.Lanes.Serving;

/// <summary>The services and counters that all incoming connections of one peer port share.</summary>
/// <param name="Handler">Executes the requests.</param>
/// <param name="Parked">Stores replies that are too large for a peer connection until they are fetched.</param>
/// <param name="Logger">Receives log messages about closed connections and failed requests.</param>
/// <param name="Time">The clock for all timeouts.</param>
internal sealed record LanePort(IPeerHandler Handler, ParkedReplies Parked, ILogger Logger, TimeProvider Time)
{
    /// <summary>
    /// Handles incoming gossip messages, or null if the node does not use gossip. The message's memory is valid only
    /// during the call.
    /// </summary>
    public Action<ReadOnlyMemory<byte>>? Gossip { get; init; }

    /// <summary>Tracks and limits the memory that all incoming peer connections use for buffers.</summary>
    public LaneMemory Memory { get; } = new();

    /// <inheritdoc cref="PortStatistics.Closed"/>
    public Counter Closed { get; } = new();

    /// <inheritdoc cref="PortStatistics.Refused"/>
    public Counter Refused { get; } = new();
}
