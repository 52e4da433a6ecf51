using Pinyon.Placement;

namespace Pinyon.Messages;

/// <summary>
/// The request of <see cref="PeerOperation.DropEntries"/>: the receiver may have missed removals, and the sender no
/// longer knows which keys they removed.
/// </summary>
/// <param name="Slots">The slots of the removed keys.</param>
/// <param name="Version">The highest version among the removals.</param>
internal sealed record ForgottenRemovals(SlotSet Slots, ulong Version) : PeerDetail;
