using System.Buffers;
using System.IO.Pipelines;
using System.Numerics;
using System.Runtime.CompilerServices;

namespace Pinyon.Server.Http.Transport;

/// <summary>
/// The input of an <see cref="EpollSocket"/>. A read receives on its caller's thread, and only when the caller has
/// examined all earlier bytes, so an idle connection has no buffer.
/// </summary>
/// <remarks>
/// A read that must wait continues where it started: on the socket's I/O thread, or else on the thread pool.
/// </remarks>
/// <param name="socket">The socket.</param>
/// <param name="pool">The pool of small buffers.</param>
/// <param name="maxBytes">The connection's share of the memory for received bytes.</param>
internal sealed class SocketPipeReader(EpollSocket socket, MemoryPool<byte> pool, long maxBytes) : PipeReader
{
    /// <summary>The least free space for a receive. Few bytes therefore fill the last buffer, not a new one.</summary>
    private const int MinReceiveBytes = 512;

    private const int MaxReceiveBytes = 64 << 10;

    private static readonly TimeSpan Slice = TimeSpan.FromMilliseconds(TimeSlice.Milliseconds);

    /// <summary>Stands for the bytes that have gone to <see cref="Destination"/>. Nobody reads it.</summary>
    private static readonly byte[] Placeholder = ByteArrays.Allocate(256 << 10);

    private readonly Pipe _pipe = new(new PipeOptions(pool, pauseWriterThreshold: 0, resumeWriterThreshold: 0));
    private readonly ConnectionSignal _signal = new();
    private readonly int _largeReceiveBytes =
        1 << BitOperations.Log2((ulong)Math.Clamp(maxBytes, MinReceiveBytes, MaxReceiveBytes));

    private bool _hasFilledBuffer;
    private volatile bool _waitsOnIoThread;
    private volatile bool _isClosed;
    private Exception? _abortReason;

    /// <summary>
    /// The writable memory into which a read receives, if the pipe is empty. That read returns a placeholder of the
    /// same length, because Kestrel only counts a body of known length. It must not extend beyond that body.
    /// </summary>
    public ReadOnlySequence<byte> Destination { get; set; }

    /// <summary>Whether the current read has received into <see cref="Destination"/>.</summary>
    public bool IsInDestination { get; private set; }

    /// <summary>The number of bytes that have arrived at the socket, and have not been received yet.</summary>
    public int Available => socket.Available;

    // A client that keeps sending must not keep the thread from its other connections.
    private bool MustYield => socket.Thread.IsCurrent && socket.Thread.TurnDuration > Slice;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (MustYield) PostResume();
        else if (!cancellationToken.IsCancellationRequested && TryReadNow(out ReadResult result)) return new(result);
        return WaitAsync(cancellationToken);
    }

    public override bool TryRead(out ReadResult result) =>
        _pipe.Reader.TryRead(out result) || (!MustYield && TryReadNow(out result));

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (!IsInDestination) _pipe.Reader.AdvanceTo(consumed, examined);
        IsInDestination = false;
    }

    public override void CancelPendingRead()
    {
        _pipe.Reader.CancelPendingRead();
        PostResume();
    }

    public override void Complete(Exception? exception = null) => _pipe.Reader.Complete(exception);

    /// <summary>Lets a waiting read try again. Only the socket's I/O thread calls this method.</summary>
    public void Resume()
    {
        if (!_waitsOnIoThread)
        {
            _signal.Set();
            return;
        }

        // On a synchronization context, the runtime would move the continuations of a TLS stream to the thread pool.
        SynchronizationContext.SetSynchronizationContext(null);
        _signal.SetAndRun();
        SynchronizationContext.SetSynchronizationContext(socket.Thread);
    }

    /// <summary>Ends the input after the socket has been closed. Reads throw the reason, if there is one.</summary>
    public void End(Exception? abortReason)
    {
        _abortReason = abortReason;
        _isClosed = true;
        PostResume();
    }

    /// <summary>Returns the buffers to their pool, after <see cref="End"/>.</summary>
    public void ReleaseBuffers()
    {
        _pipe.Reader.Complete();
        _pipe.Writer.Complete();
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> WaitAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenRegistration registration =
            cancellationToken.UnsafeRegister(static reader => ((SocketPipeReader)reader!).PostResume(), this);
        while (true)
        {
            _waitsOnIoThread = socket.Thread.IsCurrent;
            await _signal.WaitAsync();
            _waitsOnIoThread = false;
            cancellationToken.ThrowIfCancellationRequested();
            if (TryReadNow(out ReadResult result)) return result;
        }
    }

    private void PostResume() => socket.Thread.Post(static reader => ((SocketPipeReader)reader!).Resume(), this);

    private bool TryReadNow(out ReadResult result) => _pipe.Reader.TryRead(out result)
        || TryReceiveInDestination(out result)
        || (TryReceive() && _pipe.Reader.TryRead(out result));

    private bool TryReceiveInDestination(out ReadResult result)
    {
        result = default;
        if (Destination.IsEmpty || !socket.CanReceive || _isClosed) return false;
        int count = socket.ReceiveSegments(Destination.Slice(0, Math.Min(Destination.Length, Placeholder.Length)));
        if (count <= 0) return false; // TryReceive finds the end of the input again.

        _hasFilledBuffer = false;
        IsInDestination = true;
        result = new ReadResult(new(Placeholder, 0, count), isCanceled: false, isCompleted: false);
        return true;
    }

    // Returns whether the pipe has received bytes, or has ended.
    private bool TryReceive()
    {
        if (!socket.CanReceive && !_isClosed) return false;

        // Only a client that has just filled a buffer gets a large one.
        Span<byte> buffer = _pipe.Writer.GetSpan(_hasFilledBuffer ? _largeReceiveBytes : MinReceiveBytes);
        int count = _isClosed ? EpollSocket.Ended : socket.Receive(buffer);
        _hasFilledBuffer = count == buffer.Length;
        if (count == EpollSocket.Ended)
        {
            _pipe.Writer.Complete(_abortReason);
            return true;
        }

        _pipe.Writer.Advance(count);
        ValueTask<FlushResult> flush = _pipe.Writer.FlushAsync(CancellationToken.None);
        Invariant.Assert(flush.IsCompleted, "A pipe without a threshold never pauses its writer.");
        return count > 0;
    }
}
