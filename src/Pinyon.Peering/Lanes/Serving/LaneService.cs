using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Text;
using Pinyon.Peering.Frames;
using Pinyon.Peers;
using Pinyon.Peers.Details;

namespace Pinyon.Peering.Lanes.Serving;

/// <summary>The server side of a lane: a protocol that others carry, as <see cref="LaneClient"/> is.</summary>
/// <remarks>
/// Most requests are answered by the thread that read them. Those that wait are answered when they complete, and delay
/// no others. Nothing here blocks that thread: what finds no place is refused.
/// </remarks>
internal sealed class LaneService : IDisposable
{
    /// <summary>With more bytes than this unread by the client, only short replies are sent.</summary>
    /// <remarks>
    /// Short ones with their headers have 64 bytes, and a client has at most 65,536 calls open. So only one that
    /// ignores that limit comes to twice as much, which ends its lane.
    /// </remarks>
    public const int MaxUnread = 4 << 20;

    /// <summary>How long a client may take for its hello.</summary>
    public static readonly TimeSpan HelloTime = TimeSpan.FromSeconds(5);

    /// <summary>Enough for a refusal, and for the acknowledgement of a write or a revocation.</summary>
    private const int ShortReply = 64 - LaneFrame.HeaderLength;

    /// <summary>How long a reply may wait for the message budget if its request does not say.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    private readonly LanePort _port;
    private readonly Stream _stream;
    private readonly ITimer _helloTimer;
    private readonly LaneInput _input = new();
    private readonly LaneOutput _output;
    private readonly LaneCork _cork = new();
    private readonly LanePlaces _places = new();
    private readonly object _name = new();   // parked replies outlive the lane, and must not keep its buffers
    private readonly ConcurrentDictionary<uint, CancellationTokenSource> _waiting = [];
    private readonly CancellationTokenSource _closing = new();
    private CancellationTokenSource? _next;
    private long _counted;
    private int _isOver;

    /// <param name="port">What the lanes of a port share.</param>
    /// <param name="stream">The connection; it ends with the lane.</param>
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

    /// <summary>The version of the protocol that both sides speak; 0 before the hello.</summary>
    public int Version { get; private set; }

    /// <summary>Where to receive the next bytes; never empty.</summary>
    public Memory<byte> Free => _input.Free;

    /// <summary>Takes bytes that were received into <see cref="Free"/>, and answers the requests in them.</summary>
    /// <returns>False: the lane has ended.</returns>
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
            if (read is LaneRead.Invalid) End("The client sent a frame that is longer than any of a lane.");
            CountMemory();
        }

        return Volatile.Read(ref _isOver) == 0;
    }

    /// <summary>Closes the lane and cancels what its requests wait for.</summary>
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

    /// <summary>Gives the memory for what is received back; only for the thread that receives, at its end.</summary>
    public void Release() => _input.Release();

    private bool TryBegin()
    {
        LaneRead read = _input.ReadHello(out LaneHello? hello);
        if (read is LaneRead.Invalid) End("The first bytes are not those of a lane.");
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
                string words = $"Such a frame of kind {(byte)frame.Kind} is not known here.";
                Refuse(frame.Call, LaneRefusal.Unsupported, words);
                break;
        }

        if (_output.Backlog > 2 * MaxUnread) End("The client does not read its replies.");
    }

    private void AnswerRequest(uint call, ReadOnlyMemory<byte> message)
    {
        // 1  What is read keeps slices of the message, and the input's buffer is used again.
        WireFault fault = RequestCodec.Read(message.ToArray(), out PeerRequest? request);
        if (fault is not WireFault.None)
        {
            Refuse(call, LaneRefusal.Invalid, WireFaultText.Describe(fault));
            return;
        }

        // 2  A place must be free before anything is changed.
        PeerOperation operation = request!.Operation;
        if (!_places.IsFree(operation))
        {
            _port.Refused.Add(1);
            Refuse(call, LaneRefusal.Busy, "Too many requests of this kind wait here.");
            return;
        }

        // 3  Most answers are there at once.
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

        // 4  The others are waited for, without this thread.
        _places.Take(operation);
        if (load is not null && !_waiting.TryAdd(call, load)) End("The client gave two loads one number.");
        _ = AnswerLaterAsync(call, operation, answer, load);
    }

    /// <summary>A handler that throws at once fails its request, and not the lane.</summary>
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

    /// <summary>What cancels a load when its caller leaves. One that did not leaves it to the next load.</summary>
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
                Refuse(call, LaneRefusal.Failed, "The member failed to answer.");
            }
        }
        finally
        {
            _places.GiveBack(operation);
            if (load is not null && _waiting.TryRemove(new(call, load))) GiveBack(load);
        }
    }

    /// <summary>Ends the wait of a load whose caller has left.</summary>
    private async Task CancelAsync(uint call)
    {
        if (!_waiting.TryRemove(call, out CancellationTokenSource? load)) return;
        await Task.Yield();   // what is cancelled may block, and this thread must not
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

        // Too long for a lane, or for a client that is slow to read: it is fetched by its ticket.
        ulong ticket = _port.Parked.Park(reply, _name);
        if (ticket == 0)
        {
            Refuse(call, LaneRefusal.ReplyLost, "Too many replies wait here to be fetched.");
            return;
        }

        _output.TryAdd(call, LaneKind.Parked, (ticket, length), static (parked, writer) =>
        {
            Span<byte> bytes = writer.GetSpan(2 * sizeof(ulong));
            BinaryPrimitives.WriteUInt64LittleEndian(bytes, parked.ticket);
            BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(ulong)..], parked.length);
            writer.Advance(2 * sizeof(ulong));
        });
    }

    /// <summary>The bytes of its values, without copying them: the least that the reply has.</summary>
    private static long LengthOf(PeerReply reply)
    {
        long bytes = 0;
        for (int i = 0; i < reply.Results.Length; i++) bytes += reply.Results[i].Length;
        return bytes;
    }

    private void Refuse(uint call, LaneRefusal refusal, string words) => _output.TryAdd(
        call, LaneKind.Refusal, (refusal, words), static (message, writer) =>
        {
            writer.Write([(byte)message.refusal]);
            Encoding.UTF8.GetBytes(message.words, writer);
        });

    /// <summary>Answers a hello with a sentence instead of a version, and closes the connection.</summary>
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
            // The client has left already.
        }

        End(words);
    }

    private void EndOutput(Exception fault)
    {
        if (fault is TimeoutException) End("The client does not read its replies.");
        else Dispose();
    }

    /// <summary>Tells the port what this lane has in memory, if that has changed by much.</summary>
    private void CountMemory()
    {
        long bytes = _input.Size + _output.Size;
        if (Math.Abs(bytes - Volatile.Read(ref _counted)) < LaneMemory.Step) return;
        Volatile.Write(ref _counted, bytes);
        _port.Memory.Set(this, bytes)?.End("All lanes together have too much in memory, and this one has most of it.");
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
