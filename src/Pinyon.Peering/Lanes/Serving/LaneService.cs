using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Text;
using Pinyon.Peering.Frames;
using Pinyon.Peers;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Lanes.Serving;

/// <summary>
/// The server side of the protocol on one peer connection: performs the handshake, decodes requests and sends replies.
/// A driver reads the socket and calls <see cref="Receive"/>.
/// </summary>
/// <remarks>
/// Most requests complete synchronously on the reading thread. The others are answered when they complete, without
/// delaying later requests. The reading thread never blocks: a request that exceeds a limit is rejected.
/// </remarks>
internal sealed class LaneService : IDisposable
{
    /// <summary>
    /// The number of queued reply bytes above which the client counts as slow. Only replies of up to
    /// <see cref="ShortReply"/> bytes are then sent directly, and larger ones are deferred.
    /// </summary>
    /// <remarks>
    /// Such a reply has at most 64 bytes with its header, and a client has at most 65,536 pending requests. Only a
    /// client that ignores that limit can reach twice this size, which closes its connection.
    /// </remarks>
    public const int MaxUnread = 4 << 20;

    /// <summary>How long the server waits for the client's hello message before it closes the connection.</summary>
    public static readonly TimeSpan HelloTime = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The maximum length in bytes of a reply that is sent directly to a slow client. It is enough for a rejection, or
    /// to acknowledge a write or an invalidation.
    /// </summary>
    private const int ShortReply = 64 - LaneFrame.HeaderLength;

    /// <summary>How long a reply may wait for the message budget if the request does not specify a wait time.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    private readonly LanePort _port;
    private readonly Stream _stream;
    private readonly ITimer _helloTimer;
    private readonly LaneInput _input = new();
    private readonly LaneOutput _output;
    private readonly LaneCork _cork = new();
    private readonly LanePlaces _places = new();
    // Identifies this connection to deferred replies, which can outlive it and must not keep its buffers alive.
    private readonly object _name = new();
    private readonly ConcurrentDictionary<uint, CancellationTokenSource> _waiting = [];
    private readonly CancellationTokenSource _closing = new();
    private CancellationTokenSource? _next;
    private long _counted;
    private int _isOver;

    /// <summary>Creates the protocol state for an accepted connection, and starts the handshake timeout.</summary>
    /// <param name="port">The services that all connections of the peer port share.</param>
    /// <param name="stream">The connection's stream, which is disposed with this object.</param>
    public LaneService(LanePort port, Stream stream)
    {
        _port = port;
        _stream = stream;
        _output = new LaneOutput(EndOutput, port.Time);
        _helloTimer = port.Time.CreateTimer(
            static lane =>
                ((LaneService)lane!).Refuse($"The client's hello took more than {HelloTime.TotalSeconds} s."),
            this,
            HelloTime,
            Timeout.InfiniteTimeSpan);
    }

    /// <summary>The negotiated protocol version, or zero until the client's hello has arrived.</summary>
    public int Version { get; private set; }

    /// <summary>
    /// The buffer into which the driver must receive the next bytes from the connection. Never empty.
    /// </summary>
    public Memory<byte> Free => _input.Free;

    /// <summary>
    /// Processes <paramref name="count"/> bytes that the driver has received into <see cref="Free"/>, and handles each
    /// complete request.
    /// </summary>
    /// <returns>False if the connection has closed.</returns>
    public bool Receive(int count)
    {
        _input.Advance(count);
        if (count == 0)
        {
            Dispose();
        }
        else if (Version > 0 || TryBegin())
        {
            LaneRead read = AnswerAll();
            if (Volatile.Read(ref _isOver) != 0) return false;
            if (read is LaneRead.Invalid) End("The client sent a frame that exceeds the maximum size.");
            CountMemory();
        }

        return Volatile.Read(ref _isOver) == 0;
    }

    /// <summary>Closes the connection and cancels its in-progress requests.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isOver, 1) == 0)
        {
            _helloTimer.Dispose();
            _port.Memory.Set(this, 0);
            _closing.Cancel();
            _stream.Dispose();
        }
    }

    /// <summary>
    /// Releases the receive buffer. Only the reading thread may call this method, after its last read.
    /// </summary>
    public void Release() => _input.Release();

    private bool TryBegin()
    {
        LaneRead read = _input.ReadHello(out LaneHello? hello);
        if (read is LaneRead.Invalid) End("The client does not speak the peer protocol.");
        if (read is not LaneRead.Complete) return false;

        PeerHello self = _port.Handler.Hello;
        if (LaneHello.CommonVersion(self, hello!.Peer) is { } version)
        {
            _helloTimer.Dispose();
            Version = version;
            _output.Open(_stream, new LaneHello(self).ToBytes(), _port.Handler.Floors);
            return true;
        }

        Refuse($"The client speaks versions {hello.Peer.Oldest} to {hello.Peer.Newest} of the protocol, "
            + $"the server {self.Oldest} to {self.Newest}.");
        return false;
    }

    private LaneRead AnswerAll()
    {
        _cork.Hold();
        try
        {
            while (true)
            {
                LaneRead read = _input.Read(out LaneFrame frame, out ReadOnlyMemory<byte> message);
                if (read is not LaneRead.Complete || Volatile.Read(ref _isOver) != 0) return read;
                Answer(frame, message);
            }
        }
        finally
        {
            _cork.Release();
        }
    }

    private void Answer(LaneFrame frame, ReadOnlyMemory<byte> message)
    {
        switch (frame.Kind)
        {
            case LaneKind.Request:
                AnswerRequest(frame.Call, message);
                break;
            case LaneKind.Ping:
                _output.Add(frame.Call, LaneKind.Pong);
                break;
            case LaneKind.Cancel:
                _ = CancelAsync(frame.Call);
                break;
            case LaneKind.Floors when FloorsCodec.Read(message, out PeerFloors? floors) is WireFault.None:
                _port.Handler.Cleared(floors!);
                break;
            case LaneKind.Gossip:
                _port.Gossip?.Invoke(message);
                break;
            default:
                string words = $"A frame of type {(byte)frame.Kind} is unsupported or malformed.";
                Refuse(frame.Call, LaneRefusal.Unsupported, words);
                break;
        }

        if (_output.Backlog > 2 * MaxUnread) End("The client does not read its replies.");
    }

    private void AnswerRequest(uint call, ReadOnlyMemory<byte> message)
    {
        // 1. Decode the request. The message is copied, because the request holds slices of it and the receive buffer
        //    is reused.
        WireFault fault = RequestCodec.Read(message.ToArray(), out PeerRequest? request);
        if (fault is not WireFault.None)
        {
            Refuse(call, LaneRefusal.Invalid, WireFaultText.Describe(fault));
            return;
        }

        // 2. Reject the request before it has any effect if too many requests of its category are in progress.
        PeerOperation operation = request!.Operation;
        if (!_places.IsFree(operation))
        {
            _port.Refused.Add(1);
            Refuse(call, LaneRefusal.Busy, "Too many requests of this kind are in progress.");
            return;
        }

        // 3. Run the handler. Most requests complete synchronously and are answered here.
        long wait = request.Header.Wait;
        request.Patience = wait > 0 ? TimeSpan.FromMilliseconds(Math.Min(wait, int.MaxValue)) : Patience;
        CancellationTokenSource? load = operation.WaitsForLoads() ? TakeSource() : null;
        ValueTask<PeerReply> answer = AskHandler(request, load?.Token ?? _closing.Token);
        if (answer.IsCompletedSuccessfully)
        {
            Reply(call, answer.Result);
            if (load is not null) GiveBack(load);
            return;
        }

        // 4. Otherwise acquire a permit and reply asynchronously, so that this thread can continue reading.
        _places.Take(operation);
        if (load is not null && !_waiting.TryAdd(call, load)) End("The peer sent a duplicate request ID.");
        _ = AnswerLaterAsync(call, operation, answer, load);
    }

    /// <summary>
    /// Invokes the request handler. A synchronous exception becomes a failed task, so that it fails only this request
    /// and not the connection.
    /// </summary>
    private ValueTask<PeerReply> AskHandler(PeerRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return _port.Handler.AnswerAsync(request, cancellationToken);
        }
        catch (Exception fault)
        {
            return ValueTask.FromException<PeerReply>(fault);
        }
    }

    /// <summary>
    /// Returns a token source with which the client can cancel one load. Reuses the source of an earlier load that was
    /// not cancelled, if there is one.
    /// </summary>
    private CancellationTokenSource TakeSource() =>
        Interlocked.Exchange(ref _next, null) ?? CancellationTokenSource.CreateLinkedTokenSource(_closing.Token);

    private void GiveBack(CancellationTokenSource load) => Interlocked.Exchange(ref _next, load)?.Dispose();

    private async Task AnswerLaterAsync(
        uint call, PeerOperation operation, ValueTask<PeerReply> answer, CancellationTokenSource? load)
    {
        try
        {
            PeerReply reply = await answer;
            if (reply.Threads is { } threads && _places.IsShared(operation)) _output.CorkUntilNext(threads);
            Reply(call, reply);
        }
        catch (Exception fault)
        {
            if (!_closing.IsCancellationRequested && load is not { IsCancellationRequested: true })
            {
                LaneLog.HandlerFailed(_port.Logger, operation, fault);
                Refuse(call, LaneRefusal.Failed, "The member failed to handle the request; see its log.");
            }
        }
        finally
        {
            _places.GiveBack(operation);
            if (load is not null && _waiting.TryRemove(new(call, load))) GiveBack(load);
        }
    }

    /// <summary>
    /// Cancels the in-progress load request with the given ID, after the client has sent a cancel frame.
    /// </summary>
    private async Task CancelAsync(uint call)
    {
        if (!_waiting.TryRemove(call, out CancellationTokenSource? load)) return;
        await Task.Yield(); // Cancellation callbacks may block, so they must not run on the reading thread.
        try
        {
            load.Cancel();
            load.Dispose();
        }
        catch (AggregateException fault)
        {
            LaneLog.HandlerFailed(_port.Logger, PeerOperation.Load, fault);
        }
    }

    private void Reply(uint call, PeerReply reply)
    {
        int most = _output.Backlog > MaxUnread ? ShortReply : LaneFrame.LongestReply;
        long length = LengthOf(reply);
        if (length <= most && !reply.IsStreamed && _output.TryAdd(call, LaneKind.Reply, reply, ReplyCodec.Write, most))
        {
            reply.Dispose();
            CountMemory();
            return;
        }

        // The reply is too large for this connection, or the client reads too slowly. Store the reply and send only its
        // ID, with which the client fetches it over the bulk connection.
        ulong ticket = _port.Parked.Park(reply, _name);
        if (ticket == 0)
        {
            Refuse(call, LaneRefusal.ReplyLost, "Too many deferred replies are waiting to be fetched.");
            return;
        }

        _output.TryAdd(call, LaneKind.Parked, (Id: ticket, Length: length), static (parked, writer) =>
        {
            Span<byte> bytes = writer.GetSpan(2 * sizeof(ulong));
            BinaryPrimitives.WriteUInt64LittleEndian(bytes, parked.Id);
            BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(ulong)..], parked.Length);
            writer.Advance(2 * sizeof(ulong));
        });
    }

    /// <summary>
    /// Returns the total length of a reply's values in bytes, which is a lower bound for the reply's encoded size.
    /// </summary>
    private static long LengthOf(PeerReply reply)
    {
        long bytes = 0;
        for (int i = 0; i < reply.Results.Length; i++) bytes += reply.Results[i].Length;
        return bytes;
    }

    private void Refuse(uint call, LaneRefusal refusal, string words) => _output.TryAdd(
        call, LaneKind.Refusal, (Code: refusal, Text: words), static (message, writer) =>
        {
            writer.Write([(byte)message.Code]);
            Encoding.UTF8.GetBytes(message.Text, writer);
        });

    /// <summary>
    /// Rejects the handshake by sending a hello message with the reason, and then closes the connection. Does nothing
    /// if the handshake has already completed.
    /// </summary>
    private void Refuse(string words)
    {
        if (Version == 0) _ = RefuseAsync(words);
    }

    private async Task RefuseAsync(string words)
    {
        try
        {
            await _stream.WriteAsync(new LaneHello(_port.Handler.Hello, words).ToBytes());
        }
        catch (Exception fault) when (fault is IOException or ObjectDisposedException)
        {
            // The client has already disconnected.
        }

        End(words);
    }

    private void EndOutput(Exception fault)
    {
        if (fault is TimeoutException) End("The client does not read its replies.");
        else Dispose();
    }

    /// <summary>
    /// Reports this connection's buffer usage to the port's memory limiter if it has changed by at least 64 KB. If the
    /// total exceeds the limit, closes the connection that uses the most.
    /// </summary>
    private void CountMemory()
    {
        long bytes = _input.Size + _output.Size;
        if (Math.Abs(bytes - Volatile.Read(ref _counted)) < LaneMemory.Step) return;
        Volatile.Write(ref _counted, bytes);
        LaneService? largest = _port.Memory.Set(this, bytes);
        largest?.End("Peer connections exceeded their total buffer limit, and this one used the most memory.");
        if (Volatile.Read(ref _isOver) != 0) _port.Memory.Set(this, 0);
    }

    private void End(string reason)
    {
        if (Volatile.Read(ref _isOver) == 0)
        {
            LaneLog.Refused(_port.Logger, reason);
            _port.Closed.Add(1);
        }

        Dispose();
    }
}
