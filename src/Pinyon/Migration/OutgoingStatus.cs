using Pinyon.Messages;

namespace Pinyon.Migration;

/// <summary>
/// The parts of a <see cref="SlotStatusMessage"/> that follow from the state machine. <see cref="PeerSession"/> adds
/// the other parts each time it sends the status.
/// </summary>
internal sealed record OutgoingStatus(SlotStatus Status, ulong Sequence, Member[] Introductions);
