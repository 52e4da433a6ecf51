namespace Pinyon.Membership;

/// <summary>
/// A membership provider that this node actively joins and leaves, such as gossip, DNS or etcd, as opposed to a plain
/// member list.
/// </summary>
/// <remarks>
/// The host calls <see cref="JoinAsync"/> after opening the peer port, and <see cref="LeaveAsync"/> before closing it.
/// A name conflict stops only a node that is still joining. If a provider finds the conflict later, and the other node
/// keeps the name, the provider must publish a member list that contains only this node.
/// </remarks>
public interface IJoinableMembershipProvider : IMembershipProvider
{
    /// <summary>
    /// Waits up to 5 seconds for the other members to be discovered. After that, this node continues with the members
    /// that it knows, and discovery goes on in the background.
    /// </summary>
    /// <exception cref="NameConflictException">Another running node has this node's name.</exception>
    Task JoinAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Removes this node from the membership. Afterwards the node is assigned no slots, but still forwards requests.
    /// </summary>
    Task LeaveAsync();
}
