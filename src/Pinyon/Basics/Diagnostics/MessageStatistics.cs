using System.Runtime.InteropServices;

namespace Pinyon.Diagnostics;

/// <summary>
/// Statistics of the memory that a node uses for large messages (above 64 KB) between members, by direction and message
/// type.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct MessageStatistics
{
    /// <summary>The memory used by large replication and invalidation requests of other members.</summary>
    public BudgetStatistics UrgentRequests { get; init; }

    /// <summary>The memory used by large requests that this node is receiving or executing for other members.</summary>
    public BudgetStatistics RequestsReceived { get; init; }

    /// <summary>The memory used by large replies that this node is building or sending.</summary>
    public BudgetStatistics RepliesSent { get; init; }

    /// <summary>
    /// The memory used by large replies that this node is receiving, or that its clients have not read yet.
    /// </summary>
    public BudgetStatistics RepliesReceived { get; init; }

    /// <summary>The total number of messages of all four kinds that timed out waiting for the message budget.</summary>
    public long Rejected =>
        UrgentRequests.Rejected + RequestsReceived.Rejected + RepliesSent.Rejected + RepliesReceived.Rejected;
}
