namespace Pinyon.Cluster;

/// <summary>Has a part in every change of the cluster's view. One change at a time.</summary>
internal interface IViewObserver
{
    /// <summary>The new view is about to be published: no request is served by it yet.</summary>
    void Changing(ClusterView before, ClusterView after)
    {
    }

    /// <summary>
    /// The new view is published, and no write that began in the old one is under way in a slot that moved away.
    /// </summary>
    void Changed(ClusterView before, ClusterView after)
    {
    }

    /// <summary>A member is up, down or behind. Called by the thread that noticed; must not block or throw.</summary>
    void Noticed(MemberLink link)
    {
    }

    /// <summary>
    /// What this node had more than a moment ago in place of a member is out of date: the member is back, or it was and
    /// is lost again (R6). Called by the thread that noticed; must not block or throw.
    /// </summary>
    void Outdated(ClusterView view, MemberLink link)
    {
    }
}
