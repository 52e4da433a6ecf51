using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Routing;

namespace Pinyon.Migration;

/// <summary>
/// Tracks the slots that this node has migrated away, and changes them from <see cref="SlotState.Migrated"/> to
/// <see cref="SlotState.Remote"/> once no earlier request can still be using them.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
internal sealed class MigratedSlotTracker(ViewPublisher views)
{
    /// <summary>
    /// For each slot, the number of the latest scheduled release. Only that release may change the slot's state.
    /// </summary>
    private readonly int[] _releaseNumbers = new int[KeySlot.Count];

    /// <summary>For each slot, the run ID of the process to which the slot was last migrated.</summary>
    private readonly ulong[] _targetRunIds = new ulong[KeySlot.Count];

    private readonly Lock _lock = new();
    private SlotSet _transferring = SlotSet.Empty;
    private int _lastReleaseNumber;

    /// <summary>
    /// The slots whose ownership is being transferred. This node no longer serves them, but resumes serving them unless
    /// the target confirms the transfer.
    /// </summary>
    public SlotSet Transferring => Volatile.Read(ref _transferring);

    public void BeginTransfer(SlotSet slots)
    {
        // Cancel a release that is still scheduled from an earlier migration of this slot.
        foreach (int slot in slots) _releaseNumbers[slot] = 0;
        lock (_lock) Volatile.Write(ref _transferring, _transferring | slots);
    }

    /// <summary>Records that the ownership transfer of some slots has succeeded or been aborted.</summary>
    /// <param name="slots">The slots that were being transferred.</param>
    /// <param name="runId">The run ID of the new owner, or 0 if this node has resumed serving the slots.</param>
    public void EndTransfer(SlotSet slots, ulong runId)
    {
        foreach (int slot in slots) _targetRunIds[slot] = runId;
        lock (_lock) Volatile.Write(ref _transferring, _transferring - slots);
    }

    /// <summary>
    /// Returns the subset of <paramref name="slots"/> that this node has not migrated to the process with the given run
    /// ID.
    /// </summary>
    public SlotSet ExceptMigratedTo(ulong runId, SlotSet slots) => slots.Where(slot => _targetRunIds[slot] != runId);

    /// <summary>
    /// Pings all members to refresh their reachability, and then releases the migrated slots whose new owners are down.
    /// </summary>
    public async Task ProbeMembersAndReleaseAsync()
    {
        await Task.WhenAll(
            views.Current.Links.Where(link => link.State is not LinkState.Down).Select(link => link.ProbeAsync()));
        await ReleaseSlotsOfDownOwnersAsync();
    }

    /// <summary>
    /// Changes migrated slots to the remote state after a delay, when no request that started before the migration can
    /// still be running.
    /// </summary>
    public async Task ReleaseLaterAsync(SlotSet slots)
    {
        if (slots.IsEmpty) return;
        int releaseNumber = Interlocked.Increment(ref _lastReleaseNumber);
        foreach (int slot in slots) _releaseNumbers[slot] = releaseNumber;
        do
        {
            await views.DelayAsync(views.OldViewTimeout);
            await ReleaseAsync(GetDueSlots);
        }
        while (!views.IsDisposed && !GetDueSlots(views.Current).IsEmpty);

        SlotSet GetDueSlots(ClusterView view) =>
            (slots & GetReleasableSlots(view)).Where(slot => _releaseNumbers[slot] == releaseNumber);
    }

    /// <summary>
    /// Immediately changes migrated slots to the remote state if their new owners are down, so that this node can act
    /// as a replica or fallback node for them.
    /// </summary>
    public async Task ReleaseSlotsOfDownOwnersAsync()
    {
        if (GetSlotsOfDownOwners(views.Current).IsEmpty) return;
        await Task.Yield(); // Leave the caller's stack, because the caller may be the connection that has just closed.
        await ReleaseAsync(GetSlotsOfDownOwners);

        SlotSet GetSlotsOfDownOwners(ClusterView view) =>
            (GetReleasableSlots(view) & view.SlotsWithOwnerDown)
                .Where(slot => view.GetCurrentOwner(slot).Name == view.GetAssignedOwner(slot).Name);
    }

    private SlotSet GetReleasableSlots(ClusterView view) =>
        view.States.GetSlots(SlotState.Migrated) - view.AssignedSlots - Transferring;

    private Task ReleaseAsync(Func<ClusterView, SlotSet> selectSlots) =>
        views.UpdateSlotStatesAsync(
            view => view.States.With(view.ExceptImportsFromLeavingMembers(selectSlots(view)), SlotState.Remote));
}
