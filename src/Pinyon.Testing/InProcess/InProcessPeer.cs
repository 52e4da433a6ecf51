using System.Buffers;
using System.Net.Sockets;
using Pinyon.Peering;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Frames;
using Pinyon.Peers;
using Pinyon.Peers.Budget;
using Pinyon.Peers.Details;

namespace Pinyon.Testing.InProcess;

/// <summary>
/// A simulated connection to one member, which sends requests through an <see cref="InProcessTransport"/>.
/// </summary>
/// <remarks>
/// A request in flight is still delivered, and a delivered write is still applied, even if the sender has stopped
/// waiting. After a request times out or finds the member unreachable, the next request reopens the connection.
/// </remarks>
internal sealed class InProcessPeer(
    InProcessTransport transport, Member member, TimeProvider time, Member? sender, IPeerObserver? observer) : IPeer
{
    /// <summary>
    /// How long a request waits without any reply from the member before it fails, provided that the link is down so
    /// that a ping would fail too. This imitates the keep-alive of a real peer connection.
    /// </summary>
    private static readonly TimeSpan LongestSilence = TimeSpan.FromSeconds(1.5);

    private long _heard = time.GetTimestamp();
    private bool _isOpen;

    public async ValueTask<PeerReply> AskAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            PeerReply reply = await SendWithTimeoutAsync(request, timeout, cancellationToken);
            _heard = time.GetTimestamp();
            observer?.Replied(reply);
            return reply;
        }
        catch (PeerException fault)
        {
            _isOpen &= fault.Failure is not (PeerFailure.Unreachable or PeerFailure.TimedOut);
            observer?.Failed(fault);
            throw;
        }
    }

    private async ValueTask<PeerReply> SendWithTimeoutAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        transport.Count(member, request.Operation);
        using var late = new CancellationTokenSource(timeout, time);
        // Not disposed, because a late keep-alive timer callback may still cancel it.
        var silent = new CancellationTokenSource();
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, late.Token, silent.Token);
        long sent = time.GetTimestamp();
        using ITimer pulse = time.CreateTimer(_ => Check(), state: null, LongestSilence, LongestSilence / 10);
        try
        {
            PeerReply reply = await DeliverAsync(request, end.Token);
            return reply.Results.Length == request.Items.Length
                ? reply
                : throw PeerFailureText.WrongCount(member, reply.Results.Length, request.Items.Length);
        }
        catch (Exception fault) when (fault is not PeerException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (silent.IsCancellationRequested)
            {
                throw PeerFailureText.Make(
                    PeerFailure.Unreachable, member, "it does not respond", new TimeoutException());
            }

            if (late.IsCancellationRequested) throw PeerFailureText.Make(PeerFailure.TimedOut, member, "", fault);
            throw PeerFailureText.Make(PeerFailure.Broken, member, fault.Message, fault);
        }

        void Check()
        {
            TimeSpan silence = time.GetElapsedTime(Math.Max(sent, _heard));
            if (silence >= LongestSilence && !transport.Connects(sender, member)) silent.Cancel();
        }
    }

    private async ValueTask<PeerReply> DeliverAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        if (transport.LinkBetween(sender, member) is InProcessLink.Refused
            || transport.HandlerAt(member) is not { } handler)
        {
            throw PeerFailureText.Make(
                PeerFailure.Unreachable,
                member,
                "connection refused",
                new SocketException((int)SocketError.ConnectionRefused),
                wasNeverSent: true);
        }

        ValueStream? stream = request.Items is [{ Stream: { } lent }] ? lent : null;
        if (stream is not null)
        {
            byte[] value = new byte[stream.Length];
            await stream.ReadExactlyAsync(value, cancellationToken);
            request = request with { Items = [request.Items[0] with { Value = value, Stream = null }] };
        }

        ReadOnlyMemory<byte> message = ThroughTheWire(request, RequestCodec.Write);
        ThrowIfFault(RequestCodec.Read(message, out PeerRequest? arriving));
        if (stream is not null)
        {
            PeerItem item = arriving!.Items[0]; // The sender streamed the value, so give the receiver a stream too.
            item = item with { Value = default, Stream = new ValueInMemory(item.Value) };
            arriving = arriving with { Items = [item] };
        }

        return await TravelAsync(handler, arriving!, cancellationToken).WaitAsync(cancellationToken);
    }

    private async Task<PeerReply> TravelAsync(
        IPeerHandler handler, PeerRequest request, CancellationToken cancellationToken)
    {
        await transport.CarryAsync(sender, member);
        if (transport.BeforeDelivery is { } hook)
        {
            await hook(member, request);
        }

        if (!_isOpen) Open(handler);
        else if (request.Operation is PeerOperation.Give) Tell(handler);
        PeerReply reply = await handler.AnswerAsync(request, cancellationToken);
        using BudgetShare share = reply.Share;
        if (reply.IsStreamed) reply = await reply.ReadToEndAsync(cancellationToken);
        ReadOnlyMemory<byte> message = ThroughTheWire(reply, ReplyCodec.Write);
        ThrowIfFault(ReplyCodec.Read(message, out PeerReply? returning));
        if (transport.BeforeReply is { } replyHook)
        {
            await replyHook(member, request);
        }

        await transport.CarryAsync(member, sender);
        return returning!;
    }

    /// <summary>
    /// Simulates the handshake of a new peer connection, in which both members exchange their invalidation watermarks.
    /// </summary>
    private void Open(IPeerHandler handler)
    {
        _isOpen = true;
        PeerFloors[] theirs = [.. handler.Floors.Select(ThroughTheWire)];
        Tell(handler);
        foreach (PeerFloors floors in theirs) observer?.Cleared(floors);
    }

    private void Tell(IPeerHandler handler)
    {
        foreach (PeerFloors floors in observer?.Floors ?? []) handler.Cleared(ThroughTheWire(floors));
    }

    private PeerFloors ThroughTheWire(PeerFloors floors)
    {
        ThrowIfFault(FloorsCodec.Read(ThroughTheWire(floors, FloorsCodec.Write), out PeerFloors? read));
        return read!;
    }

    private ReadOnlyMemory<byte> ThroughTheWire<T>(T value, Action<T, IBufferWriter<byte>> write)
    {
        var message = new ArrayBufferWriter<byte>();
        write(value, message);
        return message.WrittenCount <= transport.MaxMessageBytes
            ? message.WrittenMemory
            : throw PeerFailureText.Make(
                PeerFailure.TooLarge, member, $"it is longer than {transport.MaxMessageBytes} bytes");
    }

    private void ThrowIfFault(WireFault fault)
    {
        if (fault is not WireFault.None)
        {
            throw PeerFailureText.Make(PeerFailure.Broken, member, WireFaultText.Describe(fault));
        }
    }
}
