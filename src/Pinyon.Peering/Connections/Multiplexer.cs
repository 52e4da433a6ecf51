using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Pinyon.Messages;
using Pinyon.Peering.Transfers;

namespace Pinyon.Peering.Connections;

/// <summary>
/// The part of the peer protocol that is the same on both sides of a connection: passes each received frame to the
/// request or transfer that it belongs to. Either side can have a <see cref="Requester"/>, a <see cref="Responder"/> or
/// both.
/// </summary>
/// <param name="writer">Sends the connection's frames.</param>
/// <param name="windowBytes">The connection's window: the early credit that the other side may use at one time.</param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class Multiplexer(FrameWriter writer, int windowBytes, TimeProvider time)
{
    /// <summary>The ID of the pings of <see cref="WhenReadAsync"/>. Keep-alive pings have the ID zero.</summary>
    private const uint BarrierPingId = 1;

    private static readonly TimeSpan DataPongInterval = TimeSpan.FromMilliseconds(250);

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<uint, IncomingTransfer> _transfers = [];
    private readonly ReceiveFlowControl _window = new(long.MaxValue, earlyBytes: 0);
    private bool _isWindowOpen;
    private long _lastDataPongAt;
    private volatile List<TaskCompletionSource>? _pongWaiters;
    private PeerException? _closeException;

    public FrameWriter Writer => writer;

    public TimeProvider Time => time;

    /// <summary>Whether the handshake has ended, and both sides speak the current protocol.</summary>
    public bool IsCurrentProtocol { get; set; }

    /// <summary>Sends this side's requests, or null if it sends none.</summary>
    public Requester? Requester { get; set; }

    /// <summary>Answers the other side's requests, or null to reject them.</summary>
    public IResponder? Responder { get; set; }

    /// <summary>Whether a large message is being received.</summary>
    public bool IsReceiving => _transfers.Count > 0;

    /// <summary>Whether a task of <see cref="WhenReadAsync"/> is incomplete.</summary>
    public bool IsAwaitingReader => _pongWaiters is not null;

    /// <summary>The bytes of unsent frames, and of transfers that wait for the message budget.</summary>
    public long BufferedBytes => writer.BufferedBytes + _window.BufferedBytes;

    /// <summary>Handles one frame on the connection's I/O thread.</summary>
    /// <param name="frame">The frame's header.</param>
    /// <param name="message">The frame's content, which is valid only during the call.</param>
    /// <returns>False if the frame violates flow control, so that the connection must be closed.</returns>
    public bool Dispatch(FrameHeader frame, ReadOnlyMemory<byte> message)
    {
        uint id = frame.RequestId;
        switch (frame.Type)
        {
            case FrameType.Request when Responder is not null:
                Responder.OnRequest(id, message);
                return true;
            case FrameType.Cancel:
                Responder?.OnCancel(id);
                return true;
            case FrameType.LargeRequest or FrameType.LargeReply:
                return TryStartTransfer(frame, message.Span);
            case FrameType.Data:
                SendPongIfDue();
                return FindTransfer(id)?.TryAppend(message.Span) ?? true;
            case FrameType.Credit:
                if (!BinaryPrimitives.TryReadUInt32LittleEndian(message.Span, out uint credit)) return false;
                writer.AddCredit(id, credit);
                return true;
            case FrameType.Ping:
                writer.Add(id, FrameType.Pong);
                return true;
            case FrameType.Pong:
                if (id == BarrierPingId) TakePongWaiters()?.ForEach(static waiter => waiter.SetResult());
                return true;
            case FrameType.Detached when message.Span is [var position]:
                Requester?.OnDetached(id, position);
                return true;
            case > FrameType.Pong:
                Requester?.OnResponse(frame, message);
                return true;
            default:
                RejectUnsupported(frame);
                return true;
        }
    }

    /// <summary>Answers a request with an error, which also ends the request's transfers at the other side.</summary>
    public void Reject(uint requestId, RejectionCode code, string reason) => writer.TryAdd(
        requestId, FrameType.Rejection, (Code: code, Text: reason), static (rejection, frame) =>
        {
            frame.Write([(byte)rejection.Code]);
            Encoding.UTF8.GetBytes(rejection.Text, frame);
        });

    /// <summary>
    /// Completes when the other side has answered a ping, and has therefore read the frames before that ping.
    /// Concurrent callers share one ping, and resume in order. The task is cancelled when the connection closes.
    /// </summary>
    public Task WhenReadAsync()
    {
        var waiter = new TaskCompletionSource();
        bool isFirst;
        using (_lock.Enter())
        {
            if (_closeException is not null) return Task.FromCanceled(new CancellationToken(canceled: true));
            isFirst = _pongWaiters is null;
            (_pongWaiters ??= []).Add(waiter);
        }

        if (isFirst) writer.Add(BarrierPingId, FrameType.Ping);
        return waiter.Task;
    }

    /// <summary>Ends all requests and transfers. A body that has arrived completely stays readable.</summary>
    public void Close(PeerException reason)
    {
        IncomingTransfer[] transfers;
        using (_lock.Enter())
        {
            _closeException = reason;
            transfers = [.. _transfers.Values];
        }

        writer.Close();
        Requester?.Close(reason);
        foreach (IncomingTransfer transfer in transfers.Where(static each => !each.IsComplete)) transfer.Abort(reason);
        TakePongWaiters()?.ForEach(static waiter => waiter.SetCanceled());
    }

    /// <summary>Returns the large message that is being received for a request, or null.</summary>
    public IncomingTransfer? FindTransfer(uint requestId)
    {
        using (_lock.Enter()) return _transfers.GetValueOrDefault(requestId);
    }

    /// <summary>Forgets a transfer that has ended. Data frames that still arrive for it are dropped.</summary>
    public void Remove(IncomingTransfer transfer)
    {
        using (_lock.Enter()) _transfers.Remove(transfer.Id);
    }

    /// <summary>Returns bytes to the connection's window, after their transfer has reserved memory or ended.</summary>
    public void ReturnEarlyCredit(int bytes)
    {
        int credit;
        using (_lock.Enter())
        {
            // Only the first transfer opens the window, so most connections of a large cluster promise no memory.
            credit = _isWindowOpen ? _window.Consume(bytes) : _window.Open(windowBytes);
            _isWindowOpen = true;
        }

        if (credit > 0) SendCredit(SendFlowControl.ConnectionId, credit);
    }

    /// <summary>Allows the other side to send more bytes of a transfer, or to take more early credit.</summary>
    public void SendCredit(uint id, int bytes) => writer.TryAdd(id, FrameType.Credit, bytes, static (credit, frame) =>
    {
        BinaryPrimitives.WriteInt32LittleEndian(frame.GetSpan(sizeof(int)), credit);
        frame.Advance(sizeof(int));
    });

    // On a slow link, the sender's keep-alive ping can wait for seconds behind the data that the network has buffered.
    private void SendPongIfDue()
    {
        if (time.GetElapsedTime(_lastDataPongAt) < DataPongInterval) return;
        _lastDataPongAt = time.GetTimestamp();
        writer.Add(0, FrameType.Pong);
    }

    private bool TryStartTransfer(FrameHeader frame, ReadOnlySpan<byte> message)
    {
        if (frame.RequestId == SendFlowControl.ConnectionId) return false;
        if (!TransferStart.TryRead(message, out TransferStart start)) return false;

        IncomingTransfer transfer;
        using (_lock.Enter())
        {
            if (_closeException is not null) return true;
            if (_transfers.ContainsKey(frame.RequestId) || !_window.TryReceive(start.EarlyBytes)) return false;
            transfer = _transfers[frame.RequestId] = new IncomingTransfer(this, frame.RequestId, start);
        }

        if (frame.Type is FrameType.LargeRequest && Responder is not null)
        {
            Responder.OnLargeRequest(transfer);
        }
        else if (frame.Type is FrameType.LargeReply && Requester is not null)
        {
            Requester.OnLargeReply(transfer);
        }
        else
        {
            transfer.Dispose();
            RejectUnsupported(frame);
        }

        return true;
    }

    private void RejectUnsupported(FrameHeader frame) => Reject(
        frame.RequestId, RejectionCode.Unsupported, $"A frame of type {(byte)frame.Type} is unsupported or malformed.");

    private List<TaskCompletionSource>? TakePongWaiters()
    {
        using (_lock.Enter())
        {
            List<TaskCompletionSource>? waiters = _pongWaiters;
            _pongWaiters = null;
            return waiters;
        }
    }
}

/// <summary>Answers the requests that arrive on one peer connection. Only its I/O thread calls it.</summary>
internal interface IResponder
{
    /// <summary>Starts a request. The memory of <paramref name="message"/> is valid only during the call.</summary>
    void OnRequest(uint requestId, ReadOnlyMemory<byte> message);

    /// <summary>Starts a request whose body is still arriving, and takes ownership of the transfer.</summary>
    void OnLargeRequest(IncomingTransfer transfer);

    /// <summary>Stops receiving, executing or answering a request that its sender has abandoned.</summary>
    void OnCancel(uint requestId);
}
