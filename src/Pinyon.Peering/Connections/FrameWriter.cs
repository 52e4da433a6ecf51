using System.Buffers;
using System.Runtime.CompilerServices;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Peering.Transfers;

namespace Pinyon.Peering.Connections;

/// <summary>
/// Writes frames from many threads to one peer connection, batching them into few socket writes without ever waiting
/// for a batch to fill.
/// </summary>
/// <remarks>
/// A thread that finds the writer idle sends its frame immediately. Frames that are added during a write are sent
/// together in the next write. A thread that is about to add several frames can batch them with a
/// <see cref="WriteCoalescer"/>. Requests from separate thread-pool work items can be batched with
/// <see cref="TryQueueFlush"/>. Each write has all queued frames and then at most one data frame of a large message, so
/// a ping or an invalidation never waits for more than that one data frame.
/// </remarks>
/// <param name="onError">
/// Called once if a write fails. The exception is a <see cref="TimeoutException"/> if the other side has stopped
/// reading.
/// </param>
/// <param name="time">The clock for the write timeout.</param>
internal sealed class FrameWriter(Action<Exception> onError, TimeProvider time)
    : IFlushable, IThreadPoolWorkItem, IByteSink
{
    /// <summary>
    /// The timeout for one socket write of up to <see cref="MaxWriteBytes"/> bytes. It expires when the other side
    /// stops reading.
    /// </summary>
    public static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The maximum number of bytes in one socket write. Each write has its own timeout, so a large backlog does not
    /// time out as long as the other side keeps reading.
    /// </summary>
    private const int MaxWriteBytes = FrameBuffer.BlockSize;

    /// <summary>The length of a data frame. It shares one socket write with the small frames before it.</summary>
    public const int MaxDataBytes = MaxWriteBytes - FrameBuffer.FirstBlockSize;

    /// <summary>The number of writes after which a caller leaves the transfers to <see cref="IoThread"/>.</summary>
    private const int MaxWritesPerCaller = 8;

    /// <summary>
    /// The maximum number of frames that the writer delays in order to combine them into one socket write. Larger
    /// batches would gain little, because one socket write costs only about as much as processing ten frames.
    /// </summary>
    private const int MaxCoalescedFrames = 12;

    private readonly OrderedLock _lock = new(LockRank.FrameWriter);
    private readonly SendFlowControl _flow = new();
    private readonly Dictionary<uint, OutgoingTransfer> _transfers = [];
    private bool _isClosed;
    private long? _lastDataAt;
    private uint _dataId; // The ID of the transfer whose data frame is being added.
    private FrameBuffer _queued = new();
    private FrameBuffer _sending = new();
    private Stream? _stream;
    private int _coalescedFrames;
    private bool _isFlushQueued;

    // True while a socket write is in progress, during which new frames are only queued. It starts as true, so that
    // nothing is sent before the connection is opened.
    private bool _isSending = true;

    /// <summary>
    /// Queues a work item that flushes this writer, or returns false if a request should be sent immediately. Until the
    /// work item runs, requests are delayed so that they share one socket write. Null disables this delay.
    /// </summary>
    public Func<IThreadPoolWorkItem, bool>? TryQueueFlush { get; init; }

    /// <summary>The connection's thread, or null in virtual time.</summary>
    public IoThread? IoThread { get; set; }

    /// <summary>Called when <see cref="BufferedBytes"/> has decreased.</summary>
    public Action? OnSent { get; init; }

    /// <summary>The number of bytes that are queued behind the write in progress.</summary>
    public int QueuedBytes => Volatile.Read(ref _queued).Length;

    /// <summary>The memory in bytes that the buffered frames occupy, including the write in progress.</summary>
    public long BufferedBytes => (long)Volatile.Read(ref _queued).Size + Volatile.Read(ref _sending).Size;

    /// <summary>The number of bytes whose writing to the stream has begun.</summary>
    public long BytesSent { get; private set; }

    /// <summary>
    /// Queues <paramref name="flush"/> behind the thread pool's pending work, which may add more requests. Returns
    /// false if the caller is not on the thread pool or no work is pending, so an idle node delays nothing.
    /// </summary>
    public static bool TryQueueBehindPendingWork(IThreadPoolWorkItem flush) =>
        Thread.CurrentThread.IsThreadPoolThread
        && ThreadPool.PendingWorkItemCount > 0
        && ThreadPool.UnsafeQueueUserWorkItem(flush, preferLocal: false);

    /// <summary>
    /// Starts sending on <paramref name="stream"/>: first the hello message, then this node's invalidation watermarks,
    /// and then the frames that are already queued.
    /// </summary>
    /// <param name="stream">The connection.</param>
    /// <param name="hello">This side's encoded hello message, or empty if it has already been sent.</param>
    /// <param name="watermarks">For each group, the versions at or below which entries count as removed.</param>
    public void Open(Stream stream, ReadOnlySpan<byte> hello, IEnumerable<GroupWatermarks> watermarks)
    {
        _stream = stream;
        var first = new FrameBuffer();
        first.Write(hello);
        foreach (GroupWatermarks group in watermarks)
        {
            first.TryAdd(0, FrameType.Watermarks, group, WatermarksCodec.Write, FrameHeader.MaxMessageLength);
        }

        _ = SendAsync(first);
    }

    /// <summary>
    /// Queues one frame for each group's invalidation watermarks (the versions up to which it was cleared), so that the
    /// other side receives them before any later frame.
    /// </summary>
    public void Add(IEnumerable<GroupWatermarks> watermarks)
    {
        foreach (GroupWatermarks group in watermarks) TryAdd(0, FrameType.Watermarks, group, WatermarksCodec.Write);
    }

    /// <summary>Queues a frame that has only a header, such as a ping.</summary>
    public void Add(uint requestId, FrameType type) => TryAdd(requestId, type, 0, static (_, _) => { });

    /// <inheritdoc cref="FrameBuffer.TryAdd"/>
    public bool TryAdd<T>(
        uint requestId,
        FrameType type,
        T message,
        Action<T, IBufferWriter<byte>> encode,
        int maxLength = FrameHeader.MaxMessageLength)
    {
        using (_lock.Enter())
        {
            if (!_queued.TryAdd(requestId, type, message, encode, maxLength))
            {
                return false;
            }

            if (!TryBeginSendingLocked(type)) return true;
        }

        _ = SendAsync();
        return true;
    }

    /// <summary>Starts sending a large message. It ends at once if the writer is closed or the ID is taken.</summary>
    public void StartTransfer(uint requestId, FrameType type, OutgoingTransfer transfer)
    {
        bool isStarted;
        using (_lock.Enter())
        {
            isStarted = !_isClosed && requestId != SendFlowControl.ConnectionId && !_transfers.ContainsKey(requestId);
            if (isStarted)
            {
                // Queue the start frame first, because it may need a new block, whose allocation can fail.
                int length = (int)transfer.UnsentBytes;
                var start = new TransferStart(transfer.Head, length, _flow.GetEarlyBytes(length));
                _queued.TryAdd(requestId, type, start, TransferStart.Write, FrameHeader.MaxMessageLength);
                _transfers.Add(requestId, transfer);
                _flow.Open(requestId, length);
                if (!TryBeginSendingLocked(type)) return;
            }
        }

        if (isStarted) _ = SendAsync();
        else transfer.End();
    }

    /// <summary>Handles a credit frame from the other side.</summary>
    public void AddCredit(uint id, uint bytes)
    {
        using (_lock.Enter())
        {
            _flow.AddCredit(id, bytes);
            if (!_flow.CanSend || !TryBeginSendingLocked(FrameType.Data)) return;
        }

        _ = SendAsync();
    }

    /// <summary>Stops sending a request's large message, if any. Its values are not read after this call.</summary>
    public void EndTransfer(uint requestId)
    {
        OutgoingTransfer? transfer;
        using (_lock.Enter()) transfer = RemoveTransferLocked(requestId);
        transfer?.End();
    }

    /// <summary>Returns the large messages that are being sent.</summary>
    public OutgoingTransfer[] GetTransfers()
    {
        using (_lock.Enter()) return [.. _transfers.Values];
    }

    /// <summary>Returns whether a data frame was sent so recently that it may not have arrived yet.</summary>
    public bool MayHaveDataInFlight()
    {
        using (_lock.Enter()) return _lastDataAt is { } sentAt && time.GetElapsedTime(sentAt) < WriteTimeout;
    }

    /// <summary>Drops the queued frames, and ends all present and later transfers.</summary>
    public void Close()
    {
        uint[] ids;
        using (_lock.Enter())
        {
            _isClosed = true;
            _queued.Clear();
            ids = [.. _transfers.Keys];
        }

        Array.ForEach(ids, EndTransfer);
    }

    /// <summary>
    /// Starts sending the frames that were delayed to be combined into one socket write. Does nothing if a write is
    /// already in progress.
    /// </summary>
    public void Flush()
    {
        using (_lock.Enter())
        {
            if (_isSending) return;
            _isSending = true;
        }

        _ = SendAsync();
    }

    /// <summary>Sends the requests that have waited for other work items, which might have added more.</summary>
    void IThreadPoolWorkItem.Execute()
    {
        using (_lock.Enter()) _isFlushQueued = false;
        Flush();
    }

    /// <summary>Sends one data frame from the memory of its value. The transfer calls it under the lock.</summary>
    int IByteSink.Send(in ReadOnlySequence<byte> bytes)
    {
        var header = new FrameHeader((uint)bytes.Length, _dataId, FrameType.Data);
        BytesSent += _sending.AddAndSend(header, bytes, (PeerSocketStream)_stream!);
        return (int)bytes.Length;
    }

    // Returns whether the caller, which has just added a frame, must start sending.
    private bool TryBeginSendingLocked(FrameType type)
    {
        if (_isSending || ShouldCoalesceLocked(type)) return false;
        _isSending = true;
        return true;
    }

    // Returns whether to delay the frame that was just added, in order to send it in one socket write with the next
    // frames. Only a few frames are delayed, so that the other side can start processing them while more are added.
    private bool ShouldCoalesceLocked(FrameType type)
    {
        if (++_coalescedFrames >= MaxCoalescedFrames) return false;
        if (WriteCoalescer.TryDeferFlush(this)) return true;
        if (type is not FrameType.Request) return false;

        _isFlushQueued = _isFlushQueued
            || ContinuationBatch.TryAddToCurrent(this)
            || TryQueueFlush?.Invoke(this) is true;
        return _isFlushQueued;
    }

    private async Task SendAsync(FrameBuffer? first = null)
    {
        try
        {
            int writes = 0;
            for (FrameBuffer? buffer = first ?? SwapBuffers(); buffer is not null; buffer = SwapBuffers())
            {
                for (int i = 0; i < buffer.BlockCount; i++)
                {
                    ReadOnlyMemory<byte> block = buffer[i];
                    BytesSent += block.Length;
                    for (int offset = 0; offset < block.Length; offset += MaxWriteBytes)
                    {
                        await new InlineAwaiter(WriteWithTimeoutAsync(block[offset..]));
                    }
                }

                buffer.Clear();
                OnSent?.Invoke();

                // Credit can keep arriving for seconds, and the caller has work of its own.
                bool isLongTransfer = ++writes >= MaxWritesPerCaller && _flow.CanSend;
                if (!isLongTransfer || IoThread is null) continue;
                IoThread.Post(static writer => _ = ((FrameWriter)writer!).SendAsync(), this);
                return;
            }
        }
        catch (Exception exception)
        {
            // Reuse the blocks, unless the write has timed out and is still reading one.
            if (exception is not TimeoutException) _sending.Clear();

            // Report the failed write, which closes the connection and thereby fails the pending requests. _isSending
            // stays true, so no later frame is written to the broken stream.
            onError(exception);
        }
    }

    /// <summary>
    /// Writes up to <see cref="MaxWriteBytes"/> bytes from the start of <paramref name="bytes"/>. Starts a timeout only
    /// if the write does not complete synchronously.
    /// </summary>
    private Task WriteWithTimeoutAsync(ReadOnlyMemory<byte> bytes) =>
        _stream!.WriteAsync(bytes[..Math.Min(bytes.Length, MaxWriteBytes)]).AsTask().WaitAsync(WriteTimeout, time);

    // Returns the frames for the next write, or ends the sending if there are none.
    private FrameBuffer? SwapBuffers()
    {
        OutgoingTransfer? ended;
        using (_lock.Enter())
        {
            _coalescedFrames = 0;
            _isSending = _queued.Length > 0 || _flow.CanSend;
            if (!_isSending) return null;

            Invariant.Assert(_sending.Length == 0, "One thread at a time writes to a connection.");
            (_queued, _sending) = (_sending, _queued);
            ended = AddDataFrameLocked();
        }

        ended?.End();
        return _sending;
    }

    // Returns the data frame's transfer if that has now been sent or has failed.
    private OutgoingTransfer? AddDataFrameLocked()
    {
        if (!_flow.TryTake(MaxDataBytes, out uint id, out int count)) return null;
        _dataId = id;
        OutgoingTransfer transfer = _transfers[id];
        _lastDataAt = time.GetTimestamp();
        try
        {
            bool isSent = _stream is PeerSocketStream && transfer.TrySendTo(this, count);
            if (!isSent) _sending.TryAdd(id, FrameType.Data, (transfer, count), CopyData, MaxDataBytes);
            return transfer.UnsentBytes == 0 ? RemoveTransferLocked(id) : null;
        }
        catch (Exception error)
        {
            // The value belongs to one caller or to the store, so its failure must not close the shared connection.
            transfer.Error = error;
            return RemoveTransferLocked(id);
        }

        static void CopyData((OutgoingTransfer Transfer, int Count) data, IBufferWriter<byte> frame) =>
            data.Transfer.CopyTo(frame, data.Count);
    }

    private OutgoingTransfer? RemoveTransferLocked(uint id)
    {
        _flow.Close(id);
        return _transfers.Remove(id, out OutgoingTransfer? transfer) ? transfer : null;
    }
}

/// <summary>
/// Awaits a task without the thread pool. An ordinary await queues its continuation to the pool if the task completes
/// while the continuation is being registered, and the pool may be blocked.
/// </summary>
internal readonly struct InlineAwaiter(Task task) : INotifyCompletion
{
    public bool IsCompleted => task.IsCompleted;

    public InlineAwaiter GetAwaiter() => this;

    public void GetResult() => task.GetAwaiter().GetResult();

    public void OnCompleted(Action continuation) => _ = task.ContinueWith(
        _ => continuation(),
        CancellationToken.None,
        TaskContinuationOptions.ExecuteSynchronously,
        TaskScheduler.Default);
}
