using System.Net;

namespace Pinyon.Cli.Client;

/// <summary>Sends a body in chunks, and restarts the timeout as long as the upload makes progress.</summary>
internal sealed class UploadContent(ReplayableBody body, RequestTimer timer) : HttpContent
{
    private const int ChunkBytes = 256 << 10;

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, timer.Token);

    protected override async Task SerializeToStreamAsync(
        Stream stream, TransportContext? context, CancellationToken cancellationToken)
    {
        byte[]? buffer = null;
        int sent = 0;
        while (sent < body.Length)
        {
            if (sent > 0) timer.Restart();
            ReadOnlyMemory<byte> chunk = body.Read(sent, ChunkBytes, ref buffer);
            await stream.WriteAsync(chunk, cancellationToken);
            sent += chunk.Length;
        }
    }

    protected override bool TryComputeLength(out long length)
    {
        length = body.Length;
        return true;
    }
}
