using System.Buffers.Binary;
using System.IO.Pipelines;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>
/// Wraps the output of an HTTP/2 connection, and reports the last frame of each stream (RFC 9113). Kestrel reports a
/// response as complete as soon as it is buffered, although a client that does not read keeps it in memory. See
/// docs/internals/decisions.md#kestrel-limits.
/// </summary>
/// <param name="transport">The underlying connection.</param>
/// <param name="onStreamEnded">Receives the ID of a stream that has ended or was reset. It must not block.</param>
/// <param name="onDataSent">Receives the stream ID and the length of each large DATA frame. It must not block.</param>
internal sealed class Http2OutputMonitor(IDuplexPipe transport, Action<int> onStreamEnded, Action<int, int> onDataSent)
    : PipeWriter, IDuplexPipe
{
    // A frame has this format:
    //   length u24 | type u8 | flags u8 | stream ID u32 | payload …

    private const int HeaderLength = 9;
    private const byte DataFrame = 0;
    private const byte HeadersFrame = 1;
    private const byte ResetFrame = 3;
    private const byte EndStreamFlag = 1;

    /// <summary>Smaller DATA frames are not reported, which saves small responses a lookup of their stream.</summary>
    private const int MinReportedDataBytes = 4 << 10;

    private readonly PipeWriter _output = transport.Output;
    private readonly byte[] _header = new byte[HeaderLength];
    private Memory<byte> _buffer;
    private int _headerBytes;
    private int _payloadBytesLeft;
    private volatile Task _flush = Task.CompletedTask;

    /// <summary>A task that is incomplete while the connection cannot send, because its client does not read.</summary>
    public Task Flush => _flush;

    PipeReader IDuplexPipe.Input => transport.Input;

    PipeWriter IDuplexPipe.Output => this;

    public override bool CanGetUnflushedBytes => _output.CanGetUnflushedBytes;

    public override long UnflushedBytes => _output.UnflushedBytes;

    public override Memory<byte> GetMemory(int sizeHint = 0) => _buffer = _output.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        Scan(_buffer.Span[..bytes]);
        _buffer = _buffer[bytes..];
        _output.Advance(bytes);
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        ValueTask<FlushResult> flush = _output.FlushAsync(cancellationToken);
        if (flush.IsCompleted) return flush;

        Task<FlushResult> pending = flush.AsTask();
        _flush = pending;
        return new ValueTask<FlushResult>(pending);
    }

    public override void CancelPendingFlush() => _output.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => _output.Complete(exception);

    public override ValueTask CompleteAsync(Exception? exception = null) => _output.CompleteAsync(exception);

    private void Scan(ReadOnlySpan<byte> bytes)
    {
        while (bytes.Length > _payloadBytesLeft)
        {
            bytes = bytes[_payloadBytesLeft..];
            _payloadBytesLeft = 0;
            int count = Math.Min(HeaderLength - _headerBytes, bytes.Length);
            bytes[..count].CopyTo(_header.AsSpan(_headerBytes));
            bytes = bytes[count..];
            _headerBytes += count;
            if (_headerBytes == HeaderLength) OnFrameHeader();
        }

        _payloadBytesLeft -= bytes.Length;
    }

    private void OnFrameHeader()
    {
        _headerBytes = 0;
        _payloadBytesLeft = BinaryPrimitives.ReadInt32BigEndian(_header) >>> 8;
        byte type = _header[3];
        bool endsStream = type is DataFrame or HeadersFrame && (_header[4] & EndStreamFlag) != 0;
        int streamId = BinaryPrimitives.ReadInt32BigEndian(_header.AsSpan(5));
        if (type is DataFrame && _payloadBytesLeft >= MinReportedDataBytes) onDataSent(streamId, _payloadBytesLeft);
        if (endsStream || type is ResetFrame) onStreamEnded(streamId);
    }
}
