using Pinyon.Placement;

namespace Pinyon.Migration;

/// <summary>
/// A scan or a flush that <see cref="SlotStateMachine"/> wants its driver to run. Requests are compared by reference,
/// so the completion of a replaced request is ignored.
/// </summary>
/// <param name="slots">The slots whose entries are sent.</param>
/// <param name="isMigration">Whether the receiver is about to become the owner of the slots.</param>
internal sealed class SyncRequest(SlotSet slots, bool isMigration)
{
    public SlotSet Slots => slots;

    public bool IsMigration => isMigration;
}
