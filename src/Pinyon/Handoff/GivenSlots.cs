using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Routing;

namespace Pinyon.Handoff;

/// <summary>Decides when a slot that this node has given away becomes like any other member's.</summary>
/// <param name="views">The cluster.</param>
internal sealed class GivenSlots(ViewPublisher views)
{
    /// <summary>By slot: after which farewell it is forgotten.</summary>
    private readonly int[] _farewells = new int[KeySlot.Count];

    /// <summary>By slot: the instance that it was given to last.</summary>
    private readonly ulong[] _givenTo = new ulong[KeySlot.Count];

    private readonly Lock _lock = new();
    private SlotSet _closing = SlotSet.Empty;
    private int _lastFarewell;

    /// <summary>Slots that this node no longer answers for, and takes back unless their next holder confirms them.
    /// </summary>
    public SlotSet Closing => Volatile.Read(ref _closing);

    public void BeginClosing(SlotSet slots)
    {
        foreach (int slot in slots) _farewells[slot] = 0;   // it was given before, and came back
        lock (_lock) Volatile.Write(ref _closing, _closing | slots);
    }

    /// <param name="slots">The slots.</param>
    /// <param name="instance">The instance that has them now; 0 if this node has taken them back.</param>
    public void EndClosing(SlotSet slots, ulong instance)
    {
        foreach (int slot in slots) _givenTo[slot] = instance;
        lock (_lock) Volatile.Write(ref _closing, _closing - slots);
    }

    /// <summary>Those of some slots that an instance has not got from this node.</summary>
    public SlotSet NotGivenTo(ulong instance, SlotSet slots) => slots.Where(slot => _givenTo[slot] != instance);

    /// <summary>Pings all members, since none may have been asked lately, and forgets the slots of lost ones.</summary>
    public async Task NoticeLostAsync()
    {
        await Task.WhenAll(
            views.Current.Links.Where(link => link.State is not LinkState.Down).Select(link => link.AnswersAsync()));
        await ForgetLostAsync();
    }

    /// <summary>Forgets slots when no earlier request can be under way.</summary>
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

    /// <summary>Forgets slots whose owners have taken them and are lost. This node may have to save what it keeps of
    /// them, like any replica or stand-in.</summary>
    public async Task ForgetLostAsync()
    {
        if (LostOf(views.Current).IsEmpty) return;
        await Task.Yield();   // the caller may be the connection that has just ended
        await ForgetNowAsync(LostOf);

        SlotSet LostOf(ClusterView view) =>
            (GivenIn(view) & view.Lost).Where(slot => view.HolderOf(slot).Name == view.OwnerOf(slot).Name);
    }

    private SlotSet GivenIn(ClusterView view) => view.States.In(SlotState.Given) - view.Owned - Closing;

    private Task ForgetNowAsync(Func<ClusterView, SlotSet> slotsOf) =>
        views.ChangeAsync(view => view.States.With(view.NotBroughtBack(slotsOf(view)), SlotState.Others));
}
