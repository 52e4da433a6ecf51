using System.Text;

namespace Pinyon.Messages;

/// <summary>
/// The error that accompanies <see cref="PeerStatus.LoadFailed"/> and <see cref="PeerStatus.ProcedureFailed"/>.
/// </summary>
/// <param name="Message">The error message. It is truncated to <see cref="MaxMessageLength"/> characters.</param>
internal sealed record PeerError(string Message) : PeerDetail
{
    /// <summary>The maximum length of an error message, in characters.</summary>
    public const int MaxMessageLength = 1000;

    public string Message { get; } = Message[..Math.Min(Message.Length, MaxMessageLength)];

    /// <summary>The cause, if it was thrown in this process. It is not sent to other members.</summary>
    public Exception? Exception { get; init; }

    public override long Bytes => Encoding.UTF8.GetByteCount(Message);
}

/// <summary>Accompanies the status <see cref="PeerStatus.DeadlineExceeded"/>.</summary>
/// <param name="Clock">
/// The receiver's hybrid logical clock when it rejected the write. The sender derives the retry's deadline from it.
/// </param>
internal sealed record ClockRejection(ulong Clock) : PeerDetail;

/// <summary>
/// Accompanies a <see cref="PeerStatus.Moved"/> or <see cref="PeerStatus.TryAgain"/> result that names a fallback node
/// instead of the key's owner.
/// </summary>
/// <param name="Rank">The <see cref="PeerHeader.FallbackRank"/> for the repeated request.</param>
internal sealed record FallbackRedirect(int Rank) : PeerDetail;
