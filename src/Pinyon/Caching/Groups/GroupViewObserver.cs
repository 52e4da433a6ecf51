using Pinyon.Operations;
using Pinyon.Views;

namespace Pinyon.Groups;

/// <summary>Passes the changes of the cluster view to the components of every group that this node stores.</summary>
internal sealed class GroupViewObserver(GroupRegistry groups, BackgroundTasks tasks) : IViewObserver
{
    private IEnumerable<IViewObserver> Invalidators => groups.All.Select(group => group.Invalidator);

    public void OnViewChanging(ClusterView before, ClusterView after)
    {
        groups.SetStoredSlots(after.States.Stored);
        foreach (LocalGroup group in groups.All)
        {
            group.Analyzer.Takeovers.Update(before.States, after.States, group.Options.ReplicaCount);
        }

        foreach (IViewObserver invalidator in Invalidators) invalidator.OnViewChanging(before, after);
    }

    public void DrainWrites()
    {
        foreach (LocalGroup group in groups.All) group.KeyLocks.Drain();
    }

    public void OnViewChanged(ClusterView before, ClusterView after)
    {
        foreach (IViewObserver invalidator in Invalidators) invalidator.OnViewChanged(before, after);
    }

    // The waiters of load leases and of locked keys resume on the waking thread, so this leaves the link's stack.
    public void OnMemberExited(MemberLink link) => tasks.Defer(() =>
    {
        foreach (LocalGroup group in groups.All)
        {
            group.LoadLeases.ExpireTokensOf(link.Member.Name);
            group.Atomic.AbortTransactionsOf(link.Member.Name);
        }
    });
}
