using System.Buffers;
using System.IO.Pipelines;

namespace Pinyon.Server.Http.Transport;

/// <summary>
/// The output of an <see cref="EpollSocket"/>. A flush sends on its caller's thread, and the I/O thread sends what the
/// socket has not accepted then. A flush waits while <paramref name="maxBytes"/> or more are unsent.
/// </summary>
/// <param name="socket">The socket.</param>
/// <param name="pool">The pool of small buffers.</param>
/// <param name="maxBytes">The connection's share of the memory for unsent bytes.</param>
/// <param name="onEnded">
/// Called with null when the completed output has been sent or the client can receive no more, or else with a failure.
/// </param>
internal sealed class SocketPipeWriter(
    EpollSocket socket, MemoryPool<byte> pool, long maxBytes, Action<Exception?> onEnded)
    : PipeWriter, IFlushable, IByteSink
{
    private readonly Pipe _pipe =
        new(new PipeOptions(pool, pauseWriterThreshold: maxBytes, resumeWriterThreshold: maxBytes / 2));

    /// <summary>Guards the reader of the pipe. Its holder never waits, because the socket does not block.</summary>
    private readonly OrderedLock _lock = new(LockRank.Connection);
    private volatile bool _isBlocked;
    private bool _hasEnded;
    private bool _isReportingSent;

    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => _pipe.Writer.UnflushedBytes;

    public override Memory<byte> GetMemory(int sizeHint = 0) =>
        _isReportingSent ? default : _pipe.Writer.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => _pipe.Writer.GetSpan(sizeHint);

    public override void Advance(int bytes)
    {
        if (!_isReportingSent) _pipe.Writer.Advance(bytes);
    }

    /// <inheritdoc/>
    /// <remarks>Flush before this call, and pass its result to <see cref="ReportSent"/>.</remarks>
    public int Send(in ReadOnlySequence<byte> bytes)
    {
        // Kestrel skips the flushes of an aborted response.
        if (UnflushedBytes > 0) return 0;
        using (_lock.Enter())
        {
            if (_hasEnded || _isBlocked) return 0;
            if (!_pipe.Reader.TryRead(out ReadResult read)) return Math.Max(socket.SendSegments([], bytes), 0);

            // The pipe normally has only the response's head. After a failure, a later flush fails too.
            ReadOnlySequence<byte> unsent = read.Buffer;
            int sent = unsent.IsSingleSegment
                ? socket.SendSegments(unsent.FirstSpan, bytes)
                : socket.SendSegments([], unsent);
            long unsentLength = unsent.Length;
            _pipe.Reader.AdvanceTo(unsent.GetPosition(Math.Clamp(sent, 0, unsentLength)));
            return (int)Math.Max(sent - unsentLength, 0);
        }
    }

    /// <summary>
    /// Lets the writers above this one count bytes that <see cref="Send(in ReadOnlySequence{byte})"/> has sent. Kestrel
    /// compares its count with Content-Length, and passes the two calls down without looking at the memory.
    /// </summary>
    /// <param name="body">The response's writer.</param>
    /// <param name="bytes">The number of bytes.</param>
    public void ReportSent(PipeWriter body, int bytes)
    {
        _isReportingSent = true;
        try
        {
            body.GetMemory();
            body.Advance(bytes);
        }
        finally
        {
            _isReportingSent = false;
        }
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        // An I/O thread sends its small responses at the end of its turn. Such a burst costs less than scattered
        // responses, because their receivers are woken less often.
        ValueTask<FlushResult> flush = _pipe.Writer.FlushAsync(cancellationToken);
        if (!flush.IsCompleted || !WriteCoalescer.TryDeferFlush(this)) Send();
        return flush;
    }

    public override void CancelPendingFlush() => _pipe.Writer.CancelPendingFlush();

    public override void Complete(Exception? exception = null)
    {
        _pipe.Writer.Complete();
        Send();
    }

    void IFlushable.Flush() => Send();

    /// <summary>Continues to send if the socket was full.</summary>
    public void OnWritable()
    {
        if (_isBlocked) Send();
    }

    /// <summary>Discards the unsent bytes, and makes every flush report that the output has ended.</summary>
    public void End()
    {
        using (_lock.Enter())
        {
            _hasEnded = true;
            _pipe.Reader.Complete();
        }
    }

    private void Send()
    {
        Exception? failure = null;
        try
        {
            using (_lock.Enter())
            {
                if (_hasEnded || SendLocked()) return;
            }
        }
        catch (Exception exception)
        {
            // On an I/O thread, an exception would end the process. Sending allocates, so a full heap can cause one.
            failure = exception;
        }

        onEnded(failure);
    }

    // Sends until the pipe is empty or the socket is full. Returns false if no later bytes can follow.
    private bool SendLocked()
    {
        while (_pipe.Reader.TryRead(out ReadResult read))
        {
            long length = read.Buffer.Length;
            int sent = length == 0 ? 0 : socket.SendSegments([], read.Buffer);
            _pipe.Reader.AdvanceTo(read.Buffer.GetPosition(Math.Max(sent, 0)));
            if (sent == EpollSocket.Ended) return false;
            if (sent == length)
            {
                _isBlocked = false;
                return !read.IsCompleted;
            }

            // The socket can become writable before the flag is set, so it must refuse once more after that.
            if (_isBlocked && sent == 0) break;
            _isBlocked = true;
        }

        return true;
    }
}
