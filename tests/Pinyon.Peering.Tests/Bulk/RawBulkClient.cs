using System.Buffers;
using Grpc.Core;
using Grpc.Net.Client;
using Pinyon.Peering.Bulk;

namespace Pinyon.Peering.Tests.Bulk;

/// <summary>A client of the bulk service that sends arbitrary bytes in arbitrary chunks.</summary>
internal sealed class RawBulkClient(Uri server) : IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(server);

    public ChannelBase Channel => _channel;

    /// <summary>Sends the chunks, completes the request, and returns the reply without its length prefix.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    public async Task<byte[]> CallAsync(IEnumerable<byte[]> chunks, CancellationToken cancellationToken)
    {
        using var call = Call(cancellationToken);
        foreach (byte[] chunk in chunks) await TryWriteAsync(call, chunk);
        await call.RequestStream.CompleteAsync();
        return await ReadAsync(call, cancellationToken);
    }

    /// <summary>
    /// Sends at most one chunk and then stalls. Returns the status with which the server ends the call.
    /// </summary>
    public async Task<StatusCode> StallAsync(byte[]? chunk, CancellationToken cancellationToken)
    {
        using var call = Call(cancellationToken);
        if (chunk is not null) await TryWriteAsync(call, chunk);
        return (await Should.ThrowAsync<RpcException>(ReadAsync(call, cancellationToken))).StatusCode;
    }

    /// <summary>Sends a request that must fail, and returns the exception.</summary>
    public async Task<RpcException> FailAsync(IEnumerable<byte[]> chunks, CancellationToken cancellationToken) =>
        await Should.ThrowAsync<RpcException>(CallAsync(chunks, cancellationToken));

    public void Dispose() => _channel.Dispose();

    private AsyncDuplexStreamingCall<Chunk, Chunk> Call(CancellationToken cancellationToken) => _channel
        .CreateCallInvoker()
        .AsyncDuplexStreamingCall(BulkMethods.Send, null, new CallOptions(cancellationToken: cancellationToken));

    private static async Task<byte[]> ReadAsync(
        AsyncDuplexStreamingCall<Chunk, Chunk> call, CancellationToken cancellationToken)
    {
        var reply = new ArrayBufferWriter<byte>();
        while (await call.ResponseStream.MoveNext(cancellationToken))
        {
            reply.Write(call.ResponseStream.Current.Data.FirstSpan);
        }

        return reply.WrittenSpan[sizeof(uint)..].ToArray();
    }

    /// <summary>
    /// Writes a chunk, and ignores the error if the server has already ended the call. The reply contains the reason.
    /// </summary>
    private static async Task TryWriteAsync(AsyncDuplexStreamingCall<Chunk, Chunk> call, byte[] chunk)
    {
        try
        {
            await call.RequestStream.WriteAsync(new Chunk(new ReadOnlySequence<byte>(chunk)));
        }
        catch (RpcException)
        {
            // The reader observes the same failure.
        }
    }
}
