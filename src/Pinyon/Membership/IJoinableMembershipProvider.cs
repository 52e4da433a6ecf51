namespace Pinyon;

/// <summary>
/// A membership provider that this node actively joins and leaves, such as gossip, DNS or etcd, as opposed to a plain
/// member list.
/// </summary>
/// <remarks>
/// The host calls <see cref="JoinAsync"/> after opening the peer port, and <see cref="LeaveAsync"/> before closing it.
/// </remarks>
public interface IJoinableMembershipProvider : IMembershipProvider
{
    /// <summary>
    /// A token that is cancelled when another running node is found to have this node's name. This node must then stop.
    /// </summary>
    CancellationToken NameConflict { get; }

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
