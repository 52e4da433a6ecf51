using Microsoft.Extensions.Logging;
using Pinyon.Configuration;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Peering.Transfers;
using Pinyon.Reports;

namespace Pinyon.Peering.Connections.Serving;

/// <summary>The services and counters that all incoming connections of one peer port share.</summary>
/// <param name="Handler">Executes the requests.</param>
/// <param name="Logger">Receives log messages about closed connections and failed requests.</param>
/// <param name="Time">The clock for all timeouts.</param>
internal sealed record PeerPortContext(IPeerHandler Handler, ILogger Logger, TimeProvider Time)
{
    /// <summary>
    /// Handles incoming gossip messages, or null if the node does not use gossip. The message's memory is valid only
    /// during the call.
    /// </summary>
    public Action<ReadOnlyMemory<byte>>? Gossip { get; init; }

    /// <summary>Verifies that each client means to reach this node.</summary>
    public ClusterVerifier Verifier { get; init; } = new();

    /// <summary>Tracks and limits the memory that all incoming peer connections use for buffers.</summary>
    public ConnectionMemoryLimiter Memory { get; init; } = new(MemoryPlan.Largest.PeerBufferBytes);

    /// <inheritdoc cref="MemoryPlan.WaitingRequestBytes"/>
    public long MaxWaitingRequestBytes { get; init; } = MemoryPlan.Largest.WaitingRequestBytes;

    /// <inheritdoc cref="PeerRequestLimiter.Totals"/>
    public PeerRequestLimiter.Totals WaitingRequests { get; } = new();

    /// <summary>One permit for each application that may be connected as a client.</summary>
    public MemoryBudget ClientPermits { get; init; } = new(int.MaxValue);

    /// <summary>Called when a client is refused because <see cref="ClientPermits"/> are used up.</summary>
    public Action? OnClientRefused { get; set; }

    /// <summary>Counts the requests of clients, or null if the port belongs to no node.</summary>
    public ClientLoadTable? ClientLoads { get; set; }

    /// <summary>Logs the failures of the tasks that no caller awaits.</summary>
    public BackgroundTasks Tasks { get; } = new(Logger);

    /// <summary>The limits on large messages.</summary>
    public TransferLimits Limits { get; init; } = TransferLimits.Largest;

    /// <inheritdoc cref="PeerPortStatistics.Closed"/>
    public StripedCounter Closed { get; } = new();

    /// <inheritdoc cref="PeerPortStatistics.Rejected"/>
    public StripedCounter Rejected { get; } = new();
}
