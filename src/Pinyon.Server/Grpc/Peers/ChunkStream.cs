using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;

namespace Pinyon.Server.Grpc.Peers;

/// <summary>Presents the messages of a bidirectional gRPC call as an asynchronous byte stream.</summary>
/// <remarks>
/// A short queue in each direction separates the stream from the call. Any thread can therefore use or dispose the
/// stream, even before the call has started or after it has ended.
/// </remarks>
internal sealed class ChunkStream : Stream
{
    /// <summary>The maximum number of bytes in <see cref="Chunk.Data"/>.</summary>
    public const int MaxChunkBytes = 32 << 10;

    /// <summary>The maximum size of an encoded <see cref="Chunk"/>: its data, a tag and a length.</summary>
    public const int MaxMessageBytes = MaxChunkBytes + 4;

    /// <summary>The number of chunks that the queue of each direction holds.</summary>
    private const int MaxQueuedChunks = 2;

    private ReadOnlyMemory<byte> _unread;
    private bool _isDisposed;

    /// <summary>Called once, when the stream is disposed.</summary>
    public Action? OnDisposed { get; init; }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    private Channel<Chunk> Incoming { get; init; } = Channel.CreateBounded<Chunk>(MaxQueuedChunks);

    private Channel<Chunk> Outgoing { get; init; } = Channel.CreateBounded<Chunk>(MaxQueuedChunks);

    /// <summary>Returns a stream that exchanges bytes with this stream in memory, in place of a call.</summary>
    public ChunkStream CreateOtherEnd() => new() { Incoming = Outgoing, Outgoing = Incoming };

    /// <summary>
    /// Moves chunks between this stream and a call, until the call fails, or the stream has been disposed and its last
    /// chunk has been sent. Never throws: after a failure, the stream behaves like a closed connection.
    /// </summary>
    public async Task RelayAsync(IAsyncStreamReader<Chunk> reader, IAsyncStreamWriter<Chunk> writer)
    {
        using var finished = new CancellationTokenSource();
        Task receiving = ReceiveAsync(reader, finished.Token);
        Task sending = SendAsync(writer);
        await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Outgoing.Writer.TryComplete();
        if (sending.IsCompletedSuccessfully) await finished.CancelAsync();
        await receiving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (_unread.IsEmpty && await Incoming.Reader.WaitToReadAsync(cancellationToken))
        {
            if (Incoming.Reader.TryRead(out Chunk? chunk)) _unread = chunk.Data.Memory;
        }

        int count = Math.Min(buffer.Length, _unread.Length);
        _unread[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (!buffer.IsEmpty)
        {
            // The caller's context may continue inline, and a channel must not be used from within its own wake-up.
            bool isOpen = await Outgoing.Writer.WaitToWriteAsync(cancellationToken).ConfigureAwait(false);
            if (!isOpen) throw new IOException("The gRPC call has ended.");
            var data = ByteString.CopyFrom(buffer.Span[..Math.Min(buffer.Length, MaxChunkBytes)]);
            if (Outgoing.Writer.TryWrite(new Chunk { Data = data })) buffer = buffer[data.Length..];
        }
    }

    /// <summary>Does nothing, because written bytes are sent without a flush.</summary>
    public override void Flush()
    {
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        Incoming.Writer.TryComplete();
        Outgoing.Writer.TryComplete();
        if (!Interlocked.Exchange(ref _isDisposed, true)) OnDisposed?.Invoke();
        base.Dispose(disposing);
    }

    private async Task SendAsync(IAsyncStreamWriter<Chunk> writer)
    {
        await foreach (Chunk chunk in Outgoing.Reader.ReadAllAsync()) await writer.WriteAsync(chunk);
    }

    private async Task ReceiveAsync(IAsyncStreamReader<Chunk> reader, CancellationToken cancellationToken)
    {
        try
        {
            while (await reader.MoveNext(cancellationToken))
            {
                await Incoming.Writer.WriteAsync(reader.Current, cancellationToken);
            }
        }
        finally
        {
            Incoming.Writer.TryComplete();
        }
    }
}
