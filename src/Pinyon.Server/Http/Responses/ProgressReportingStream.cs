using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Http.Responses;

/// <summary>
/// Writes a response body in chunks, and reports each chunk that the client has accepted to the response's memory
/// reservation. Without chunks, a client that steadily reads one large value would appear to be stalled.
/// </summary>
/// <param name="body">The response body.</param>
/// <param name="memory">The memory that the response holds.</param>
internal sealed class ProgressReportingStream(Stream body, BatchReservation memory) : Stream
{
    public override bool CanRead => false;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (!buffer.IsEmpty)
        {
            int count = Math.Min(buffer.Length, BatchReservation.MinProgressBytes);
            await body.WriteAsync(buffer[..count], cancellationToken);
            memory.OnSent(count);
            buffer = buffer[count..];
        }
    }

    public override Task FlushAsync(CancellationToken cancellationToken) => body.FlushAsync(cancellationToken);

    public override void Flush() => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();
}
