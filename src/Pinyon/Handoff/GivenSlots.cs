using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>
/// Tracks the slots that this node has migrated away, and changes them from <see cref="SlotState.Given"/> to
/// <see cref="SlotState.Others"/> once no earlier request can still be using them.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
internal sealed class GivenSlots(ViewPublisher views)
{
    /// <summary>
    /// For each slot, the number of the latest scheduled release. Only that release may change the slot's state.
    /// </summary>
    private readonly int[] _farewells = new int[KeySlot.Count];

    /// <summary>For each slot, the run ID of the process to which the slot was last migrated.</summary>
    private readonly ulong[] _givenTo = new ulong[KeySlot.Count];

    private readonly Lock _lock = new();
    private SlotSet _closing = SlotSet.Empty;
    private int _lastFarewell;

    /// <summary>
    /// The slots whose ownership is being transferred. This node no longer serves them, but resumes serving them unless
    /// the target confirms the transfer.
    /// </summary>
    public SlotSet Closing => Volatile.Read(ref _closing);

    public void BeginClosing(SlotSet slots)
    {
        // Cancel a release that is still scheduled from an earlier migration of this slot.
        foreach (int slot in slots) _farewells[slot] = 0;
        lock (_lock) Volatile.Write(ref _closing, _closing | slots);
    }

    /// <summary>Records that the ownership transfer of some slots has succeeded or been aborted.</summary>
    /// <param name="slots">The slots that were being transferred.</param>
    /// <param name="instance">The run ID of the new owner, or 0 if this node has resumed serving the slots.</param>
    public void EndClosing(SlotSet slots, ulong instance)
    {
        foreach (int slot in slots) _givenTo[slot] = instance;
        lock (_lock) Volatile.Write(ref _closing, _closing - slots);
    }

    /// <summary>
    /// Returns the subset of <paramref name="slots"/> that this node has not migrated to the process with the given run
    /// ID.
    /// </summary>
    public SlotSet NotGivenTo(ulong instance, SlotSet slots) => slots.Where(slot => _givenTo[slot] != instance);

    /// <summary>
    /// Pings all members to refresh their reachability, and then releases the migrated slots whose new owners are down.
    /// </summary>
    public async Task NoticeLostAsync()
    {
        await Task.WhenAll(
            views.Current.Links.Where(link => link.State is not LinkState.Down).Select(link => link.AnswersAsync()));
        await ForgetLostAsync();
    }

    /// <summary>
    /// Changes migrated slots to the remote state after a delay, when no request that started before the migration can
    /// still be running.
    /// </summary>
    public async Task ForgetAsync(SlotSet slots)
    {
        if (slots.IsEmpty) return;
        int farewell = Interlocked.Increment(ref _lastFarewell);
        foreach (int slot in slots) _farewells[slot] = farewell;
        do
        {
            await views.DelayAsync(views.LongestFarewell);
            await ForgetNowAsync(PastOf);
        }
        while (!views.IsEnded && !PastOf(views.Current).IsEmpty);

        SlotSet PastOf(ClusterView view) => (slots & GivenIn(view)).Where(slot => _farewells[slot] == farewell);
    }

    /// <summary>
    /// Immediately changes migrated slots to the remote state if their new owners are down, so that this node can act
    /// as a replica or fallback node for them.
    /// </summary>
    public async Task ForgetLostAsync()
    {
        if (LostOf(views.Current).IsEmpty) return;
        await Task.Yield(); // Leave the caller's stack, because the caller may be the connection that has just closed.
        await ForgetNowAsync(LostOf);

        SlotSet LostOf(ClusterView view) =>
            (GivenIn(view) & view.Lost).Where(slot => view.HolderOf(slot).Name == view.OwnerOf(slot).Name);
    }

    private SlotSet GivenIn(ClusterView view) => view.States.In(SlotState.Given) - view.Owned - Closing;

    private Task ForgetNowAsync(Func<ClusterView, SlotSet> slotsOf) =>
        views.ChangeAsync(view => view.States.With(view.NotBroughtBack(slotsOf(view)), SlotState.Others));
}
