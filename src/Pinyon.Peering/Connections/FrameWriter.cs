using System.Buffers;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Connections;

/// <summary>
/// Writes frames from many threads to one peer connection, batching them into few socket writes without ever waiting
/// for a batch to fill.
/// </summary>
/// <remarks>
/// A thread that finds the writer idle sends its frame immediately. Frames that are added during a write are sent
/// together in the next write. A thread that is about to add several frames can batch them with a
/// <see cref="WriteCoalescer"/>. Requests from separate thread-pool work items can be batched with
/// <see cref="TryQueueFlush"/>.
/// </remarks>
/// <param name="onError">
/// Called once if a write fails. The exception is a <see cref="TimeoutException"/> if the other side has stopped
/// reading.
/// </param>
/// <param name="time">The clock for the write timeout.</param>
internal sealed class FrameWriter(Action<Exception> onError, TimeProvider time) : IFlushable, IThreadPoolWorkItem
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
    private const int MaxWriteBytes = 64 << 10;

    /// <summary>
    /// The maximum number of frames that the writer delays in order to combine them into one socket write. Larger
    /// batches would gain little, because one socket write costs only about as much as processing ten frames.
    /// </summary>
    private const int MaxCoalescedFrames = 12;

    private readonly Lock _lock = new();
    private FrameBuffer _queued = new();
    private FrameBuffer _sending = new();
    private Stream? _stream;
    private int _coalescingThreadId;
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

    /// <summary>The number of bytes that are queued behind the write in progress.</summary>
    public int QueuedBytes => Volatile.Read(ref _queued).Length;

    /// <summary>The total size in bytes of the buffered frames, including the write in progress.</summary>
    public long BufferedBytes => (long)QueuedBytes + Volatile.Read(ref _sending).Length;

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
        lock (_lock)
        {
            if (!_queued.TryAdd(requestId, type, message, encode, maxLength))
            {
                return false;
            }

            if (_isSending || ShouldCoalesceLocked(type))
            {
                return true;
            }

            _isSending = true;
        }

        _ = SendAsync(SwapBuffers());
        return true;
    }

    /// <summary>
    /// Starts sending the frames that were delayed to be combined into one socket write. Does nothing if a write is
    /// already in progress.
    /// </summary>
    public void Flush()
    {
        lock (_lock)
        {
            _coalescingThreadId = 0;
            if (_isSending || _queued.Length == 0)
            {
                return;
            }

            _isSending = true;
        }

        _ = SendAsync(SwapBuffers());
    }

    /// <summary>
    /// Delays the frames that the current thread adds from now on, so that they are sent in one socket write. The write
    /// happens in a task that this method queues on <paramref name="scheduler"/>.
    /// </summary>
    /// <param name="scheduler">
    /// The current thread's scheduler. If this thread blocks, another of the scheduler's threads sends the frames.
    /// </param>
    public void CoalesceUntilNextTask(TaskScheduler scheduler)
    {
        lock (_lock)
        {
            if (_isSending || _coalescingThreadId != 0) return;
            _coalescingThreadId = Environment.CurrentManagedThreadId;
        }

        // Queue the flush on the scheduler. HideScheduler keeps the continuations of the socket write from being queued
        // on that scheduler too.
        new Task(static writer => ((FrameWriter)writer!).Flush(), this, TaskCreationOptions.HideScheduler)
            .Start(scheduler);
    }

    /// <summary>Sends the requests that were delayed because of <see cref="TryQueueFlush"/>.</summary>
    void IThreadPoolWorkItem.Execute()
    {
        lock (_lock) _isFlushQueued = false;
        Flush();
    }

    // Returns whether to delay the frame that was just added, in order to send it in one socket write with the next
    // frames. Only a few frames are delayed, so that the other side can start processing them while more are added.
    private bool ShouldCoalesceLocked(FrameType type)
    {
        if (++_coalescedFrames >= MaxCoalescedFrames) return false;
        if (WriteCoalescer.TryDeferFlush(this)) return true;
        if (Environment.CurrentManagedThreadId == _coalescingThreadId) return true;
        if (type is not FrameType.Request || TryQueueFlush is null) return false;

        _isFlushQueued = _isFlushQueued || TryQueueFlush(this);
        return _isFlushQueued;
    }

    private async Task SendAsync(FrameBuffer? buffer)
    {
        try
        {
            for (; buffer is not null; buffer = SwapBuffers())
            {
                for (int i = 0; i < buffer.BlockCount; i++)
                {
                    ReadOnlyMemory<byte> block = buffer[i];
                    for (int offset = 0; offset < block.Length; offset += MaxWriteBytes)
                    {
                        await WriteWithTimeoutAsync(block[offset..]);
                    }
                }

                buffer.Clear();
            }
        }
        catch (Exception exception)
        {
            // Report the failed write, which closes the connection and thereby fails the pending requests. _isSending
            // stays true, so no later frame is written to the broken stream.
            onError(exception);
        }
    }

    /// <summary>
    /// Writes up to <see cref="MaxWriteBytes"/> bytes from the start of <paramref name="bytes"/>. Starts a timeout only
    /// if the write does not complete synchronously.
    /// </summary>
    private ValueTask WriteWithTimeoutAsync(ReadOnlyMemory<byte> bytes)
    {
        ValueTask write = _stream!.WriteAsync(bytes[..Math.Min(bytes.Length, MaxWriteBytes)]);
        return write.IsCompleted ? write : new ValueTask(write.AsTask().WaitAsync(WriteTimeout, time));
    }

    private FrameBuffer? SwapBuffers()
    {
        lock (_lock)
        {
            _coalescedFrames = 0;
            _isSending = _queued.Length > 0;
            if (!_isSending)
            {
                return null;
            }

            (_queued, _sending) = (_sending, _queued);
            return _sending;
        }
    }
}
