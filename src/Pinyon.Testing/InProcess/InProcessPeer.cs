using System.Buffers;
using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Peering;
using Pinyon.Peering.Codecs;
using Pinyon.Values;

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
    /// How long a request over a failed link waits without any reply from the member before it reports the member as
    /// unreachable. This imitates a real peer connection, which detects the failure with keep-alive pings.
    /// </summary>
    private static readonly TimeSpan KeepAliveTimeout = TimeSpan.FromSeconds(1.5);

    private long _closedAt = long.MinValue;
    private long _lastReplyTimestamp = time.GetTimestamp();
    private bool _isOpen;
    private (IPeerHandler? Receiver, GroupAnnouncement? Announcement, ulong ReceivedSequence) _announced;
    private (IPeerHandler Receiver, IClientNodeSession Session)? _client;

    private delegate Task<PeerReply> Exchange(CancellationToken cancellationToken);

    public int Version => _isOpen || Reverse is not null ? ProtocolVersions.Current : 0;

    /// <summary>For a member's requests to a client: the client's handler, and an action to disconnect it.</summary>
    private (IPeerHandler Handler, Action Close)? Reverse { get; init; }

    public void Dispose()
    {
        Reverse?.Close();
        EndSession();
    }

    public async Task<bool> TryEchoAsync()
    {
        if (transport.GetLinkState(sender, member) is InProcessLinkState.Refused) return false;

        await transport.TransmitAsync(sender, member, CancellationToken.None);
        await transport.TransmitAsync(member, sender, CancellationToken.None);
        return true;
    }

    public ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
        AwaitReplyAsync(request, timeout, token => DeliverAsync(request, token), cancellationToken);

    private async ValueTask<PeerReply> AwaitReplyAsync(
        PeerRequest request, TimeSpan timeout, Exchange exchange, CancellationToken cancellationToken)
    {
        try
        {
            PeerReply reply = await SendWithTimeoutAsync(request, timeout, exchange, cancellationToken);
            _lastReplyTimestamp = time.GetTimestamp();
            observer?.OnReply(reply);
            return reply;
        }
        catch (PeerException error)
        {
            _isOpen &= error.Failure is not (PeerFailure.Unreachable or PeerFailure.TimedOut);
            if (error.Failure is PeerFailure.Unreachable) EndSession();
            observer?.OnFailure(error, request);
            throw;
        }
    }

    private async ValueTask<PeerReply> SendWithTimeoutAsync(
        PeerRequest request, TimeSpan timeout, Exchange exchange, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var timedOut = new CancellationTokenSource(timeout, time);
        // Create the token source that the keep-alive timer cancels when the member is unreachable. Do not dispose it,
        // because a timer callback may still run and cancel it after this method has returned.
        var unreachable = new CancellationTokenSource();
        using var linked =
            CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timedOut.Token, unreachable.Token);
        long sentTimestamp = time.GetTimestamp();
        using ITimer keepAliveTimer =
            time.CreateTimer(_ => CheckKeepAlive(), state: null, KeepAliveTimeout, KeepAliveTimeout / 10);
        try
        {
            PeerReply reply = await exchange(linked.Token);
            return reply.Results.Length == request.Items.Length
                ? reply
                : throw PeerExceptionFactory.Create(PeerFailure.InvalidMessage, member, "the result count is wrong");
        }
        catch (Exception error) when (error is not PeerException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (unreachable.IsCancellationRequested)
            {
                throw PeerExceptionFactory.Create(
                    PeerFailure.Unreachable, member, "it does not respond", new TimeoutException());
            }

            if (timedOut.IsCancellationRequested)
            {
                throw PeerExceptionFactory.Create(PeerFailure.TimedOut, member, "", error);
            }

            throw PeerExceptionFactory.Create(PeerFailure.InvalidMessage, member, error.Message, error);
        }

        void CheckKeepAlive()
        {
            TimeSpan silence = time.GetElapsedTime(Math.Max(sentTimestamp, _lastReplyTimestamp));
            if (silence >= KeepAliveTimeout && !transport.IsReachable(sender, member)) _closedAt = time.GetTimestamp();

            // As on a real connection, that fails all earlier calls, even if the link has been restored since.
            if (sentTimestamp < _closedAt) unreachable.Cancel();
        }
    }

    private async Task<PeerReply> DeliverAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        transport.CountRequest(member, request.Operation);
        if (transport.GetLinkState(sender, member) is InProcessLinkState.Refused
            || (Reverse?.Handler ?? transport.GetHandler(member)) is not { } handler)
        {
            throw PeerExceptionFactory.Create(
                PeerFailure.Unreachable,
                member,
                "connection refused",
                new SocketException((int)SocketError.ConnectionRefused),
                wasNeverSent: true);
        }

        ValueStream? stream = request.Items is [{ Stream: { } valueStream }] ? valueStream : null;
        if (stream is not null)
        {
            byte[] value = new byte[stream.Length];
            await stream.ReadExactlyAsync(value, cancellationToken);
            request = request with { Items = [request.Items[0] with { Value = value, Stream = null }] };
        }

        ReadOnlyMemory<byte> message = PassThroughCodec(request, RequestCodec.Write);
        ThrowIfProtocolError(RequestCodec.Read(message, out PeerRequest? received));
        if (stream is not null)
        {
            PeerItem item = received!.Items[0]; // The sender streamed the value, so give the receiver a stream too.
            item = item with { Value = default, Stream = new MemoryValueStream(item.Value) };
            received = received with { Items = [item] };
        }

        return await ExchangeAsync(handler, received!, request.FrameSender, cancellationToken)
            .WaitAsync(cancellationToken);
    }

    private async Task<PeerReply> ExchangeAsync(
        IPeerHandler handler, PeerRequest request, IFrameSender? frame, CancellationToken cancellationToken)
    {
        await transport.TransmitAsync(sender, member, cancellationToken);
        if (transport.BeforeDelivery is { } hook)
        {
            await hook(member, request);
        }

        IPeerHandler receiver = GetSession(handler) ?? handler;
        ExchangeGroups(handler);
        if (!_isOpen) Open(handler);
        else if (request.NeedsWatermarks) SendWatermarks(handler);
        request.Detach = (position, detached) =>
        {
            Task<PeerReply> reply = ReplyAsync(receiver, detached, CancellationToken.None);
            frame!.OnDetached(position, (sent, time, token) => AwaitReplyAsync(sent, time, reply.WaitAsync, token));
        };
        return await ReplyAsync(receiver, request, cancellationToken);
    }

    private async Task<PeerReply> ReplyAsync(
        IPeerHandler receiver, PeerRequest request, CancellationToken cancellationToken)
    {
        PeerReply reply = await receiver.HandleAsync(request, cancellationToken);
        using BudgetReservation share = reply.Reservation;
        if (reply.IsStreamed) reply = await reply.ReadToEndAsync(cancellationToken);
        ReadOnlyMemory<byte> message = PassThroughCodec(reply, ReplyCodec.Write);
        ThrowIfProtocolError(ReplyCodec.Read(message, out PeerReply? decoded));
        if (transport.BeforeReply is { } replyHook)
        {
            await replyHook(member, request);
        }

        await transport.TransmitAsync(member, sender, cancellationToken);
        return decoded!;
    }

    /// <summary>
    /// Simulates the handshake of a new peer connection. Both members exchange their invalidation watermarks: the
    /// versions at or below which cleared or invalidated entries count as removed.
    /// </summary>
    private void Open(IPeerHandler handler)
    {
        _isOpen = true;
        GroupWatermarks[] remoteWatermarks = [.. handler.Watermarks.Select(PassThroughCodec)];
        SendWatermarks(handler);
        foreach (GroupWatermarks watermarks in remoteWatermarks) observer?.OnWatermarksReceived(watermarks);
    }

    // Registers a client with the member's current process. Returns null if the sender is no client.
    private IClientNodeSession? GetSession(IPeerHandler handler)
    {
        if (observer?.ClientHandler is not { } clientHandler) return null;
        if (_client?.Receiver == handler) return _client.Value.Session;

        EndSession();
        var back = new InProcessPeer(transport, sender!, transport.Time, member, observer: null)
        {
            Reverse = (clientHandler, EndSession),
        };
        _client = (handler, handler.AcceptClient(sender!.Name, back));
        return _client.Value.Session;
    }

    private void EndSession()
    {
        if (_client is not var (_, session)) return;
        _client = null;
        _isOpen = false;
        session.Dispose();
        observer!.OnDisconnected();
    }

    // Exchanges group definitions, as a peer connection does when it opens and when either side's change.
    private void ExchangeGroups(IPeerHandler handler)
    {
        if (observer?.Groups is not { } local || handler.Groups is not { } remote) return;
        GroupAnnouncement announcement = local.Announcement;
        bool isKnown = _announced.Receiver == handler && !announcement.IsDueAfter(_announced.Announcement);
        if (!_isOpen || !isKnown) remote.Receive(PassThroughCodec(announcement));
        else if (remote.Announcement.Sequence == _announced.ReceivedSequence) return;

        _announced = (handler, announcement, remote.Announcement.Sequence);
        local.Receive(PassThroughCodec(remote.Announcement));
    }

    private GroupAnnouncement PassThroughCodec(GroupAnnouncement announcement)
    {
        ReadOnlyMemory<byte> message = PassThroughCodec(announcement, AnnouncementCodec.Write);
        ThrowIfProtocolError(AnnouncementCodec.Read(message, out GroupAnnouncement? read));
        return read!;
    }

    private void SendWatermarks(IPeerHandler handler)
    {
        foreach (GroupWatermarks watermarks in observer?.Watermarks ?? [])
        {
            handler.OnWatermarksReceived(PassThroughCodec(watermarks));
        }
    }

    private GroupWatermarks PassThroughCodec(GroupWatermarks watermarks)
    {
        ThrowIfProtocolError(
            WatermarksCodec.Read(PassThroughCodec(watermarks, WatermarksCodec.Write), out GroupWatermarks? read));
        return read!;
    }

    private ReadOnlyMemory<byte> PassThroughCodec<T>(T value, Action<T, IBufferWriter<byte>> write)
    {
        var message = new ByteWriter();
        write(value, message);
        return message.WrittenCount <= transport.MaxMessageBytes
            ? message.WrittenMemory
            : throw PeerExceptionFactory.Create(
                PeerFailure.TooLarge, member, $"it is longer than {transport.MaxMessageBytes} bytes");
    }

    private void ThrowIfProtocolError(ProtocolError error)
    {
        if (error is not ProtocolError.None)
        {
            throw PeerExceptionFactory.CreateUndecodable(member, ProtocolErrorMessages.Describe(error));
        }
    }
}

/// <summary>Exposes a large value as a stream, which is how a real connection passes it to the receiver.</summary>
internal sealed class MemoryValueStream(ReadOnlyMemory<byte> value) : ValueStream(value.Length)
{
    protected override ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        value.Slice((int)Position, destination.Length).CopyTo(destination);
        return new(destination.Length);
    }
}
