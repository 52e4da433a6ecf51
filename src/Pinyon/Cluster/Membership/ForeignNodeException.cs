namespace Pinyon.Membership;

/// <summary>
/// The exception that is thrown when the node at an address is not the member that this node meant to reach. No data
/// has been exchanged with that node.
/// </summary>
/// <param name="reason">How the node differs, as a phrase that is appended to another message.</param>
internal sealed class ForeignNodeException(string reason) : IOException(reason)
{
    /// <summary>Whether the node belongs to this cluster, but shares no protocol version with this node.</summary>
    public bool IsIncompatible { get; init; }

    public bool HasOtherClusterName { get; init; }
}
