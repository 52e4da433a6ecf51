using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Text;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Pinyon.Server.Access;
using Pinyon.Server.Grpc.Calls;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Grpc;

/// <summary>Sets up the listener of the gRPC port, and the limits of its HTTP/2 connections.</summary>
/// <param name="maxCalls">The maximum number of concurrent calls on all connections.</param>
/// <param name="time">The clock for timeouts.</param>
internal sealed class GrpcEndpoint(int maxCalls, TimeProvider time)
{
    /// <summary>The explanation for a client that does not send gRPC requests.</summary>
    public const string WrongProtocolMessage =
        "This is the gRPC port of a Pinyon node. Use a gRPC client, or send HTTP requests to the node's --http port.\n";

    /// <summary>The bytes of a request that a client may send before the node has read them.</summary>
    private const int StreamWindow = 64 << 10;

    private static readonly TimeSpan PrefaceTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PingDelay = TimeSpan.FromSeconds(60);

    private readonly Http2CallLimiter _unfinishedCalls = new(2 * maxCalls);

    /// <summary>Adds the gRPC port to Kestrel. Its connections count towards the limit of client connections.</summary>
    public void Listen(KestrelServerOptions kestrel, IPEndPoint endpoint)
    {
        // One connection cannot reach the limit for all calls, so its client queues further calls instead of having
        // them refused. Calls that wait for memory must not fill the connection's window, or they would block the call
        // that has the memory. Kestrel reopens that window only after half of it has been read, so it needs more than
        // twice the size of all stream windows.
        Http2Limits limits = kestrel.Limits.Http2;
        limits.MaxStreamsPerConnection = Math.Min(maxCalls / 2, Http2CallLimiter.MaxCallsPerConnection);
        limits.InitialStreamWindowSize = StreamWindow;
        limits.InitialConnectionWindowSize = 3 * limits.MaxStreamsPerConnection * StreamWindow;
        limits.KeepAlivePingDelay = PingDelay;
        kestrel.Listen(endpoint, listen =>
        {
            // With TLS, offer HTTP/1.1 as well, so that its clients get an explanation instead of a handshake error.
            var certificate = kestrel.ApplicationServices.GetService<HttpsCertificateProvider>();
            listen.Protocols = certificate is null ? HttpProtocols.Http2 : HttpProtocols.Http1AndHttp2;
            listen.UseConnectionPermits();
            certificate?.ConfigureEndpoint(listen);
            listen.Use(next => connection => ServeAsync(connection, next));
        });
    }

    private async Task ServeAsync(ConnectionContext context, ConnectionDelegate next)
    {
        if (!await ExpectHttp2Async(context)) return;

        using Http2CallLimiter.ConnectionQuota quota = _unfinishedCalls.AddConnection();
        using CancellationTokenRegistration closed = context.ConnectionClosed.Register(quota.Abort);
        using var connection = new GrpcConnection(context, quota, time);
        context.Features.Set(connection);
        bool isEvicted = connection.Permit is { IsHeld: false };
        if (!isEvicted) await next(context);
    }

    /// <summary>Waits for a connection's first bytes, and answers with an error unless they start HTTP/2.</summary>
    /// <returns>False if the connection must be closed.</returns>
    private async Task<bool> ExpectHttp2Async(ConnectionContext context)
    {
        byte[] preface = [.. "PRI "u8];
        using var timeout = new CancellationTokenSource(PrefaceTimeout, time);
        try
        {
            ReadResult read = await context.Transport.Input.ReadAtLeastAsync(preface.Length, timeout.Token);
            bool isHttp2 = new SequenceReader<byte>(read.Buffer).IsNext(preface);
            context.Transport.Input.AdvanceTo(read.Buffer.Start);
            if (isHttp2) return true;

            string response = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n"
                + $"Content-Length: {WrongProtocolMessage.Length}\r\n\r\n{WrongProtocolMessage}";
            await context.Transport.Output.WriteAsync(Encoding.ASCII.GetBytes(response), timeout.Token);
        }
        catch (Exception exception) when (exception is IOException or OperationCanceledException)
        {
            // The client has disconnected, or has sent nothing in time.
        }

        return false;
    }
}
