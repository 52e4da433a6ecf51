using Pinyon.Routing;

namespace Pinyon.Messages;

/// <summary>Passes the ownership of slots to a member that has received all of their entries.</summary>
/// <param name="Id">A number that increases with each transfer from one process, so that none is applied twice.</param>
/// <param name="Slots">The slots, which the sender no longer serves.</param>
internal sealed record SlotTransfer(long Id, SlotSet Slots);
