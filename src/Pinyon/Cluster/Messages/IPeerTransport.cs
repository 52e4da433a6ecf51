namespace Pinyon.Messages;

/// <summary>
/// Carries requests between cluster members. The implementation for real networks is <c>PeerTransport</c> in
/// Pinyon.Peering.
/// </summary>
internal interface IPeerTransport
{
    /// <summary>
    /// Creates a client for a member. The client connects on its first request, and the caller must dispose it.
    /// </summary>
    /// <param name="member">The member to connect to.</param>
    /// <param name="observer">Notified when connections open and requests complete.</param>
    internal IPeer Connect(Member member, IPeerObserver? observer = null);

    /// <summary>The limits on the memory that this transport's large messages may use.</summary>
    internal MessageBudgets Budgets => MessageBudgets.Unbounded;
}

/// <summary>The transport of a node that is the only member of its cluster, and so never opens a connection.</summary>
internal sealed class NullPeerTransport : IPeerTransport
{
    /// <inheritdoc/>
    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        throw new InvalidOperationException($"The node has no peer transport and cannot connect to {member.Name}.");
}
