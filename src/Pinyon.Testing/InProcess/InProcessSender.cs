using Pinyon.Messages;

namespace Pinyon.Testing.InProcess;

/// <summary>
/// The peer transport of one member on an <see cref="InProcessTransport"/>. It tags each request with its sender, so
/// that tests can inject faults between specific members.
/// </summary>
/// <param name="transport">The simulated network.</param>
/// <param name="sender">The member that sends the requests.</param>
/// <param name="time">The sender's clock, which measures the timeouts of its requests.</param>
internal sealed class InProcessSender(InProcessTransport transport, Member sender, TimeProvider time) : IPeerTransport
{
    /// <inheritdoc/>
    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        new InProcessPeer(transport, member, time, sender, observer);
}
