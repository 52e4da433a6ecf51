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

    public override long Bytes => Encoding.UTF8.GetByteCount(Message);
}
