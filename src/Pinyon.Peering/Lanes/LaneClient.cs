using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Pinyon.Blocking;
using Pinyon.Peering.Frames;
using Pinyon.Peers;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Lanes;

/// <summary>The client side of a lane, from its hello until it breaks: a protocol that others carry.</summary>
/// <remarks>
/// It sends by the stream that it is given. Received bytes are put into <see cref="Free"/> by its carrier: a thread
/// that blocks (<see cref="Sockets.LaneReader"/>), or a loop in virtual time.
/// </remarks>
internal sealed class LaneClient
{
    // Requests of many callers are sent as they arrive; those that arrive during a write leave with the next one. The
    // number of a reply finds its request, so a caller that gives up disturbs no other, and no request waits for the
    // reply of another:
    //
    //   k1 ──► [k1] ───────────────────►        callers            any thread
    //   k2 k3 k4  wait during the write          output             the thread that found it idle
    //         [k2 k3 k4] ──────────────►
    //         ◄──────── [k1] [k3 k2 k4]          input              one thread, which completes the calls
    //
    // Until the member has answered the hello, requests wait, so a lane that ends before has sent none.

    /// <summary>With more bytes than this waiting to be sent, new requests fail as busy.</summary>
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

    /// <param name="member">The member.</param>
    /// <param name="options">Limits and clock.</param>
    /// <param name="observer">Learns how the lane opens and how requests end.</param>
    /// <param name="fetch">Fetches replies that are too long for a lane.</param>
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

    /// <summary>Fetches the reply to a request that was too long for its lane.</summary>
    /// <param name="ticket">What the member keeps it under.</param>
    /// <param name="request">The request that it answers.</param>
    /// <param name="timeout">The time that the request has left.</param>
    /// <param name="cancellationToken">Cancelled when its caller leaves.</param>
    /// <exception cref="PeerException">The reply did not come. The request may have been carried out.</exception>
    public delegate ValueTask<PeerReply> ParkedFetch(
        ulong ticket, PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken);

    public bool IsOver => Volatile.Read(ref _end) is not null;

    /// <summary>The version that both sides speak; 0 before the member has answered the hello.</summary>
    public int Version => _version;

    /// <summary>Whether a caller waits for the member.</summary>
    public bool IsAwaited => !_calls.IsEmpty;

    public LaneOutput Output { get; }

    /// <summary>Where to receive the next bytes; never empty.</summary>
    public Memory<byte> Free => _input.Free;

    /// <exception cref="PeerException">There is no usable reply, or too many requests wait for this peer.</exception>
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
                PeerFailure.Busy, $"{LaneCalls.MaxOpen} requests, or {MaxBacklog >> 20} MB, wait for it"));
        }

        call.Leaving = cancellationToken;
        bool isBlocking = call.IsBlocking = SynchronizationContext.Current is BlockingCall;
        ValueTask<PeerReply> answer = call.Answer;
        if (request.Operation is PeerOperation.Give) Output.Add(_observer?.Floors ?? []);
        if (!Output.TryAdd(call.Number, LaneKind.Request, request, RequestCodec.Write))
        {
            string words = $"the request is longer than the {LaneFrame.MaxLength} bytes of a lane";
            _calls.Leave(call, Fault(PeerFailure.TooLarge, words));
            return answer;
        }

        if (isBlocking) Output.Flush();   // its thread may be corked, and is about to wait
        call.Watch();
        return answer;
    }

    /// <summary>Sends gossip. It gets no answer, and is lost if the lane ends before.</summary>
    public void Tell(ReadOnlyMemory<byte> message)
    {
        if (Output.Backlog > MaxBacklog) return;
        Output.TryAdd(0, LaneKind.Gossip, message, static (bytes, writer) => writer.Write(bytes.Span));
    }

    /// <summary>Begins the lane on a new connection, which ends with it.</summary>
    public void Open(Stream stream)
    {
        Volatile.Write(ref _stream, stream);
        _self = _observer?.Hello ?? _self;
        if (IsOver) stream.Dispose();
        _ = GreetAsync(stream);
        _pulse.Begin();
    }

    /// <summary>Takes bytes that were received into <see cref="Free"/>.</summary>
    /// <param name="count">Their number; 0 = the member has closed the connection, which ends the lane.</param>
    /// <param name="answered">Called with each call that can be completed.</param>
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

        if (read is LaneRead.Invalid) End(PeerFailure.Broken, "it sent a frame that is longer than any of a lane");
    }

    /// <summary>Closes the lane and fails every open call, as unreachable unless the exception says more.</summary>
    public void End(Exception fault) => End(PeerFailure.Unreachable, PeerFailureText.Describe(fault), fault);

    /// <summary>Closes the lane and fails every open call.</summary>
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

    /// <summary>Reads the member's hello, and sends the requests that waited for it.</summary>
    private bool TryBegin()
    {
        LaneRead read = _input.ReadHello(out LaneHello? hello);
        if (read is LaneRead.Invalid) End(PeerFailure.Broken, "it does not speak the protocol of members");
        if (read is not LaneRead.Complete) return false;

        PeerHello peer = hello!.Peer;
        if (hello.Refusal.Length > 0)
        {
            End(PeerFailure.Broken, $"it refused the connection: {hello.Refusal}");
        }
        else if (LaneHello.CommonVersion(_self, peer) is not { } version)
        {
            End(PeerFailure.Broken, $"it speaks the versions {peer.Oldest} to {peer.Newest} of the protocol");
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
        else End(PeerFailure.Broken, $"what it has cleared cannot be read: {WireFaultText.Describe(fault)}");
    }

    /// <returns>False: the reply has to be fetched first.</returns>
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
                string words = $"its reply is longer than the {_options.MaxMessageBytes} bytes that this node takes";
                call.Settle(null, Fault(PeerFailure.Broken, words, wasOfReply: true));
                return true;
            default:
                call.Settle(null, Fault(PeerFailure.Broken, $"it answered with a frame of kind {(byte)frame.Kind}"));
                return true;
        }
    }

    private void SettleReply(LaneCall call, ReadOnlyMemory<byte> message)
    {
        // The results keep slices of the message, and the input's buffer is used again.
        WireFault fault = ReplyCodec.Read(message.ToArray(), out PeerReply? reply);
        int items = call.Request!.Items.Length;
        PeerException? end = fault is not WireFault.None
            ? Fault(PeerFailure.Broken, $"its answer cannot be read: {WireFaultText.Describe(fault)}")
            : reply!.Results.Length != items
                ? PeerFailureText.WrongCount(_member, reply.Results.Length, items)
                : null;
        call.Settle(reply, end);
    }

    /// <summary>Fetches a parked reply; its caller's time and token go on.</summary>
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
