using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;

namespace Pinyon.Peering.Port;

/// <summary>
/// An accepted HTTP/2 connection. A member starts it with <see cref="HelloMessage.BulkMarker"/> and a hello message,
/// and waits for the answer before it sends the HTTP/2 preface. A gRPC tool sends the preface at once.
/// </summary>
/// <param name="context">The connection that Kestrel serves after the handshake.</param>
internal sealed class BulkConnection(ConnectionContext context)
{
    private volatile bool _hasHello;

    public ConnectionContext Context => context;

    /// <summary>Whether the client has sent a hello message that this node accepted.</summary>
    public bool HasHello => _hasHello;

    /// <summary>Answers the client's hello message, if the client sends one.</summary>
    /// <returns>True if HTTP/2 may start; false if the connection must be closed.</returns>
    public async Task<bool> HandshakeAsync(ClusterVerifier verifier, IPeerHandler handler, TimeProvider time)
    {
        using ITimer timeout = time.CreateTimer(
            static connection => ((ConnectionContext)connection!).Abort(),
            context,
            ServerConnection.HandshakeTimeout,
            Timeout.InfiniteTimeSpan);
        try
        {
            if (!await TryReadMarkerAsync()) return true;
            if (await ReadHelloAsync() is not { } hello) return false;
            HelloMessage answer = verifier.AnswerClient(handler.Hello, hello);
            _hasHello = answer.RejectionReason.Length == 0;
            await context.Transport.Output.WriteAsync(answer.ToBytes());
            return _hasHello;
        }
        catch (Exception error) when (error is IOException or OperationCanceledException or ObjectDisposedException)
        {
            return false; // The client has disconnected, or this node has aborted the connection.
        }
    }

    private async Task<bool> TryReadMarkerAsync()
    {
        ReadOnlySequence<byte> bytes = (await context.Transport.Input.ReadAsync()).Buffer;
        bool hasMarker = bytes.FirstSpan is [HelloMessage.BulkMarker, ..];
        context.Transport.Input.AdvanceTo(hasMarker ? bytes.GetPosition(1) : bytes.Start);
        return hasMarker;
    }

    private async Task<HelloMessage?> ReadHelloAsync()
    {
        PipeReader input = context.Transport.Input;
        int length = 1;
        while (true)
        {
            ReadOnlySequence<byte> bytes = (await input.ReadAtLeastAsync(length)).Buffer;
            if (bytes.Length < length) return null;
            FrameReadStatus read = HelloMessage.Read(bytes.Slice(0, length).ToArray(), out var hello, out length);
            input.AdvanceTo(hello is null ? bytes.Start : bytes.GetPosition(length));
            if (read is not FrameReadStatus.NeedMoreData) return hello;
        }
    }
}
