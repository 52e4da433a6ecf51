namespace Pinyon.Messages;

/// <summary>Accompanies the status <see cref="PeerStatus.DeadlineExceeded"/>.</summary>
/// <param name="Clock">
/// The receiver's hybrid logical clock when it rejected the write. The sender derives the retry's deadline from it.
/// </param>
internal sealed record ClockRejection(ulong Clock) : PeerDetail;
