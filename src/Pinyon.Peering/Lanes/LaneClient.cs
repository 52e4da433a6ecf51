using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Pinyon.Blocking;
using Pinyon.Peering.Frames;
using Pinyon.Peers;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Lanes;

/// <summary>
/// The client side of the protocol on one peer connection: performs the handshake, sends requests and matches replies
/// to them.
/// </summary>
/// <remarks>
/// This class writes to a stream but never reads from it. A driver receives bytes into <see cref="Free"/> and calls
/// <see cref="Receive"/>. The driver is a dedicated thread (<see cref="Sockets.LaneReader"/>) in production, and a loop
/// in virtual time in tests.
/// </remarks>
internal sealed class LaneClient
{
    // Requests from many callers are multiplexed on the connection. A request is sent immediately, or with the next
    // write if a write is in progress. Replies carry the request ID and may arrive in any order, so a slow or cancelled
    // request does not affect the others:
    //
    //   k1 ──► [k1] ───────────────────►        callers      any thread
    //   k2 k3 k4  queue during the write        writing      the thread that found the writer idle
    //         [k2 k3 k4] ──────────────►
    //         ◄──────── [k1] [k3 k2 k4]         reading      one thread, which completes the requests
    //
    // Requests are queued until the member's hello arrives. If the connection fails before that, no request has been
    // sent.

    /// <summary>
    /// The maximum number of bytes that may be queued for sending. Beyond this limit, new requests fail as busy.
    /// </summary>
    private const int MaxBacklog = 16 << 20;

    private readonly Member _member;
    private readonly LaneOptions _options;
    private readonly IPeerObserver? _observer;
    private readonly ParkedFetch _fetch;
    private readonly LaneCalls _calls;
    private readonly LaneInput _input = new();
    private readonly LanePulse _pulse;
    private Stream? _stream;
    private PeerHello _self = PeerHello.Unknown;
    private PeerException? _end;
    private volatile int _version;

    /// <summary>Creates the protocol state for a connection that is not open yet.</summary>
    /// <param name="member">The member to send requests to.</param>
    /// <param name="options">The connection's limits, timeouts and clock.</param>
    /// <param name="observer">Notified when the connection opens and when requests complete.</param>
    /// <param name="fetch">Fetches replies that are too large for the peer connection.</param>
    public LaneClient(Member member, LaneOptions options, IPeerObserver? observer, ParkedFetch fetch)
    {
        _member = member;
        _options = options;
        _observer = observer;
        _fetch = fetch;
        Output = new LaneOutput(End, options.Time);
        _calls = new LaneCalls(TimedOut, observer, options.Time)
        {
            Left = number => Output.Add(number, LaneKind.Cancel),
        };
        _pulse = new LanePulse(this, options);
    }

    /// <summary>Fetches a reply that the member deferred because it was too large for the peer connection.</summary>
    /// <param name="ticket">The ID under which the member stores the reply.</param>
    /// <param name="request">The request that the reply belongs to.</param>
    /// <param name="timeout">The time left until the request's deadline.</param>
    /// <param name="cancellationToken">The caller's cancellation token.</param>
    /// <exception cref="PeerException">
    /// The reply could not be fetched. The member may have executed the request.
    /// </exception>
    public delegate ValueTask<PeerReply> ParkedFetch(
        ulong ticket, PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken);

    public bool IsOver => Volatile.Read(ref _end) is not null;

    /// <summary>The negotiated protocol version, or zero until the member's hello has arrived.</summary>
    public int Version => _version;

    /// <summary>Whether any request is waiting for a reply.</summary>
    public bool IsAwaited => !_calls.IsEmpty;

    public LaneOutput Output { get; }

    /// <summary>
    /// The buffer into which the driver must receive the next bytes from the connection. Never empty.
    /// </summary>
    public Memory<byte> Free => _input.Free;

    /// <summary>Sends a request on this connection and waits up to <paramref name="timeout"/> for the reply.</summary>
    /// <exception cref="PeerException">
    /// No valid reply arrived, or too many requests are queued for this member.
    /// </exception>
    /// <exception cref="OperationCanceledException">The caller cancelled the request.</exception>
    public ValueTask<PeerReply> AskAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<PeerReply>(cancellationToken);
        }

        if (timeout <= TimeSpan.Zero) return Refuse(TimedOut());
        if (Output.Backlog > MaxBacklog || !_calls.TryOpen(request, timeout, out LaneCall? call))
        {
            return Refuse(_end ?? Fault(
                PeerFailure.Busy, $"{LaneCalls.MaxOpen} requests, or {MaxBacklog >> 20} MB, are already queued"));
        }

        call.Leaving = cancellationToken;
        bool isBlocking = call.IsBlocking = SynchronizationContext.Current is BlockingCall;
        ValueTask<PeerReply> answer = call.Answer;
        if (request.Operation is PeerOperation.Give) Output.Add(_observer?.Floors ?? []);
        if (!Output.TryAdd(call.Number, LaneKind.Request, request, RequestCodec.Write))
        {
            string words = $"the request is longer than the frame limit of {LaneFrame.MaxLength} bytes";
            _calls.Leave(call, Fault(PeerFailure.TooLarge, words));
            return answer;
        }

        // The caller is about to block this thread, so send any frames that write coalescing has held back.
        if (isBlocking) Output.Flush();
        call.Watch();
        return answer;
    }

    /// <summary>
    /// Sends a gossip message, which has no reply. The message is dropped if the send queue is full or the connection
    /// closes first.
    /// </summary>
    public void Tell(ReadOnlyMemory<byte> message)
    {
        if (Output.Backlog > MaxBacklog) return;
        Output.TryAdd(0, LaneKind.Gossip, message, static (bytes, writer) => writer.Write(bytes.Span));
    }

    /// <summary>
    /// Takes ownership of a connected stream, sends the hello message and starts the keep-alive timer.
    /// </summary>
    public void Open(Stream stream)
    {
        Volatile.Write(ref _stream, stream);
        _self = _observer?.Hello ?? _self;
        if (IsOver) stream.Dispose();
        _ = GreetAsync(stream);
        _pulse.Begin();
    }

    /// <summary>Processes bytes that the driver has received into <see cref="Free"/>.</summary>
    /// <param name="count">The number of bytes. Zero means that the member has closed the connection.</param>
    /// <param name="answered">
    /// Called for each request whose reply has arrived. The callback is responsible for completing the request.
    /// </param>
    public void Receive(int count, Action<LaneCall> answered)
    {
        if (count == 0)
        {
            End(PeerFailure.Unreachable, "it has closed the connection");
            return;
        }

        _pulse.Heard();
        _input.Advance(count);
        if (Version == 0 && !TryBegin()) return;

        LaneRead read;
        while ((read = _input.Read(out LaneFrame frame, out ReadOnlyMemory<byte> message)) is LaneRead.Complete)
        {
            if (frame.Kind is LaneKind.Floors) TakeFloors(message);
            else if (_calls.Take(frame.Call) is { } call && Settle(call, frame, message)) answered(call);
        }

        if (read is LaneRead.Invalid) End(PeerFailure.Broken, "it sent a frame that exceeds the maximum size");
    }

    /// <summary>
    /// Closes the connection because of a transport error, and fails all pending requests as unreachable.
    /// </summary>
    public void End(Exception fault) => End(PeerFailure.Unreachable, PeerFailureText.Describe(fault), fault);

    /// <summary>
    /// Closes the connection and fails all pending requests with the given failure. Later calls have no effect.
    /// </summary>
    public void End(PeerFailure failure, string reason, Exception? inner = null)
    {
        PeerException end = PeerFailureText.Make(failure, _member, reason, inner, wasNeverSent: Version == 0);
        if (Interlocked.CompareExchange(ref _end, end, null) is null)
        {
            _pulse.End();
            Volatile.Read(ref _stream)?.Dispose();
            _calls.Close(end);
        }
    }

    private ValueTask<PeerReply> Refuse(PeerException fault)
    {
        _observer?.Failed(fault);
        return ValueTask.FromException<PeerReply>(fault);
    }

    private async Task GreetAsync(Stream stream)
    {
        try
        {
            await stream.WriteAsync(new LaneHello(_self).ToBytes());
        }
        catch (Exception fault)
        {
            End(fault);
        }
    }

    /// <summary>
    /// Reads the member's hello, negotiates the protocol version and starts sending the queued requests. Returns false
    /// if the hello is incomplete or the handshake failed.
    /// </summary>
    private bool TryBegin()
    {
        LaneRead read = _input.ReadHello(out LaneHello? hello);
        if (read is LaneRead.Invalid) End(PeerFailure.Broken, "it does not speak the peer protocol");
        if (read is not LaneRead.Complete) return false;

        PeerHello peer = hello!.Peer;
        if (hello.Refusal.Length > 0)
        {
            End(PeerFailure.Broken, $"it refused the connection: {hello.Refusal}");
        }
        else if (LaneHello.CommonVersion(_self, peer) is not { } version)
        {
            End(PeerFailure.Broken, $"it supports only versions {peer.Oldest} to {peer.Newest} of the protocol");
        }
        else
        {
            _observer?.Opened(peer);
            _version = version;
            Output.Open(_stream!, hello: default, _observer?.Floors ?? []);
        }

        return Version > 0;
    }

    private void TakeFloors(ReadOnlyMemory<byte> message)
    {
        WireFault fault = FloorsCodec.Read(message, out PeerFloors? floors);
        if (fault is WireFault.None) _observer?.Cleared(floors!);
        else End(PeerFailure.Broken, $"its invalidation watermarks cannot be read: {WireFaultText.Describe(fault)}");
    }

    /// <summary>
    /// Decodes a reply, rejection or deferred-reply frame and stores the outcome in <paramref name="call"/>.
    /// </summary>
    /// <returns>True if the request can be completed now; false if its deferred reply is being fetched.</returns>
    private bool Settle(LaneCall call, LaneFrame frame, ReadOnlyMemory<byte> message)
    {
        switch (frame.Kind)
        {
            case LaneKind.Reply when message.Length <= _options.MaxMessageBytes:
                SettleReply(call, message);
                return true;
            case LaneKind.Refusal when message.Length > 0:
                call.Settle(null, Refused((LaneRefusal)message.Span[0], Encoding.UTF8.GetString(message.Span[1..])));
                return true;
            case LaneKind.Parked when message.Length >= 2 * sizeof(ulong):
                ulong length = BinaryPrimitives.ReadUInt64LittleEndian(message.Span[sizeof(ulong)..]);
                if (length > (ulong)_options.MaxMessageBytes) goto case LaneKind.Reply;
                _ = FetchAsync(call, BinaryPrimitives.ReadUInt64LittleEndian(message.Span));
                return false;
            case LaneKind.Reply:
                string words = $"its reply is longer than this node's limit of {_options.MaxMessageBytes} bytes";
                call.Settle(null, Fault(PeerFailure.Broken, words, wasOfReply: true));
                return true;
            default:
                call.Settle(null, Fault(PeerFailure.Broken, $"it replied with a frame of type {(byte)frame.Kind}"));
                return true;
        }
    }

    private void SettleReply(LaneCall call, ReadOnlyMemory<byte> message)
    {
        // Copy the message, because the decoded results are slices of it and the receive buffer is reused.
        WireFault fault = ReplyCodec.Read(message.ToArray(), out PeerReply? reply);
        int items = call.Request!.Items.Length;
        PeerException? end = null;
        if (fault is not WireFault.None)
        {
            end = Fault(PeerFailure.Broken, $"its reply cannot be read: {WireFaultText.Describe(fault)}");
        }
        else if (reply!.Results.Length != items)
        {
            end = PeerFailureText.WrongCount(_member, reply.Results.Length, items);
        }

        call.Settle(reply, end);
    }

    /// <summary>Fetches a deferred reply within the request's remaining time, and then completes the request.</summary>
    private async Task FetchAsync(LaneCall call, ulong ticket)
    {
        try
        {
            PeerReply reply = await _fetch(ticket, call.Request!, _calls.TimeLeft(call), call.Leaving);
            call.Settle(reply, null);
        }
        catch (Exception fault)
        {
            call.Settle(null, fault);
        }

        call.CompleteElsewhere();
    }

    private PeerException Refused(LaneRefusal refusal, string words) => refusal switch
    {
        LaneRefusal.Busy => Fault(PeerFailure.Busy, words),
        LaneRefusal.ReplyLost => Fault(PeerFailure.Busy, words, wasOfReply: true),
        _ => Fault(PeerFailure.Broken, words),
    };

    private PeerException TimedOut() => Fault(PeerFailure.TimedOut, "");

    private PeerException Fault(PeerFailure failure, string reason, bool wasOfReply = false) =>
        PeerFailureText.Make(failure, _member, reason, wasOfReply: wasOfReply);
}
