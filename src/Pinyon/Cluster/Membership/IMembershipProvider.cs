namespace Pinyon.Membership;

/// <summary>Provides the list of cluster members as a sequence of complete, immutable snapshots.</summary>
/// <remarks>
/// <para>
/// Applications can implement their own provider. The first snapshot must already include the local node. Providers do
/// not need consensus: members may see different snapshots for a while, and none of the cache's guarantees requires the
/// snapshots to be identical.
/// </para>
/// <para>
/// A provider that cannot determine the members should retain its last snapshot. Every removal migrates slots, so a
/// provider should remove a member only after it has left or is confirmed dead, and report it as
/// <see cref="MemberState.Suspect"/> until then.
/// </para>
/// <para>
/// A provider must never modify a snapshot that it has published, and must stop watching when its token is cancelled.
/// It implements <see cref="IJoinableMembershipProvider"/> if the node must register at startup and deregister at
/// shutdown.
/// </para>
/// </remarks>
public interface IMembershipProvider
{
    /// <summary>The latest snapshot of the members. Must be safe to read from any thread.</summary>
    /// <remarks>
    /// The node reads this property whenever <see cref="WatchAsync"/> yields, so update it before yielding.
    /// </remarks>
    MembershipSnapshot Current { get; }

    /// <summary>
    /// Yields the current snapshot, and then a newer snapshot whenever the members change. Intermediate snapshots may
    /// be skipped.
    /// </summary>
    /// <remarks>
    /// If the sequence completes, the node assumes that the members will not change again. If it throws, the node
    /// retains its current view and calls this method again one second later.
    /// </remarks>
    /// <param name="cancellationToken">A token that is cancelled when the node shuts down.</param>
    IAsyncEnumerable<MembershipSnapshot> WatchAsync(CancellationToken cancellationToken);
}
