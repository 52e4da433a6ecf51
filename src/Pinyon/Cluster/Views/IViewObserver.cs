namespace Pinyon.Views;

/// <summary>
/// Receives notifications from the <see cref="ViewPublisher"/> when the cluster view or a member's reachability
/// changes. View changes are delivered one at a time.
/// </summary>
internal interface IViewObserver
{
    /// <summary>Called before the new view is published, while all requests still use the old view.</summary>
    void OnViewChanging(ClusterView before, ClusterView after)
    {
    }

    /// <summary>
    /// Blocks until the writes that hold a key's lock have ended. Called after a view with fewer slots is published.
    /// </summary>
    void DrainWrites()
    {
    }

    /// <summary>
    /// Called after the new view is published, once all in-flight writes to the slots that this node no longer serves
    /// have finished.
    /// </summary>
    void OnViewChanged(ClusterView before, ClusterView after)
    {
    }

    /// <summary>
    /// Called when a member becomes reachable or unreachable. Runs on the thread that detected the change, and must not
    /// block or throw.
    /// </summary>
    void OnLinkChanged(MemberLink link)
    {
    }

    /// <inheritdoc cref="ILinkObserver.OnMemberExited"/>
    void OnMemberExited(MemberLink link)
    {
    }
}
