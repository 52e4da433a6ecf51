using System.IO.Pipelines;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Http;

/// <summary>
/// Connection middleware that lets the server respond to clients that half-close their TCP connection after sending a
/// request.
/// Kestrel alone treats a half-close as a disconnect. See docs/internals/decisions.md#kestrel-limits.
/// </summary>
internal static class HalfCloseMiddleware
{
    // To the server, shutdown(SHUT_WR) and close() look the same: no more data will arrive. Kestrel treats both as a
    // disconnect and aborts the request. This middleware treats a client as disconnected only when the connection is
    // reset or fully closed. A client that called close() resets the connection when the response arrives. Until then,
    // its request keeps running, but only up to the request's deadline.

    private const int TcpLevel = 6;
    private const int TcpInfo = 11;
    private const byte CloseWait = 8; // TCP_CLOSE_WAIT: the remote side has finished sending

    /// <summary>
    /// Adds middleware to an endpoint that keeps a request running after its client has half-closed the connection,
    /// because such a client can still read the response. It also adds the <see cref="RequestLineEncoder"/>.
    /// </summary>
    public static void UseHalfCloseSupport(this ListenOptions listen) =>
        listen.Use(next => connection => OnConnectionAsync(connection, next));

    private static async Task OnConnectionAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        CancellationToken transportClosed = connection.ConnectionClosed;
        Socket? socket = connection.Features.Get<IConnectionSocketFeature>()?.Socket;
        using var disconnected = new CancellationTokenSource();
        using CancellationTokenRegistration registration = transportClosed.UnsafeRegister(
            _ =>
            {
                if (!IsHalfClosed(socket)) disconnected.Cancel();
            },
            state: null);
        connection.ConnectionClosed = disconnected.Token;
        connection.Features.Set(new ClientInput(transportClosed));
        var meter = connection.Features.Get<RequestHeadMeter>();
        PipeReader input = connection.Transport.Input;
        if (meter is not null) input = new RequestLineEncoder(input, meter);
        connection.Transport =
            new DuplexPipe(new DeferredCompletionPipeReader(input, meter), connection.Transport.Output);
        await next(connection);
    }

    private static bool IsHalfClosed(Socket? socket)
    {
        if (socket is null || !OperatingSystem.IsLinux()) return false;
        try
        {
            Span<byte> info = stackalloc byte[8]; // The first byte of struct tcp_info is the connection state.
            return socket.GetRawSocketOption(TcpLevel, TcpInfo, info) > 0 && info[0] == CloseWait;
        }
        catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }

    private sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
