using Grpc.Core;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Pinyon.Server.Grpc.Peers;

/// <summary>Implements <c>--peer-transport grpc</c>: each peer connection is one bidirectional gRPC call.</summary>
internal sealed class GrpcTunnel : IPeerTunnel, IAsyncDisposable
{
    /// <summary>The maximum size of the headers of a call. A member sends about 300 bytes.</summary>
    private const int MaxHeaderBytes = 4 << 10;

    private readonly TunnelService _service = new();
    private readonly TunnelListener _listener;
    private readonly KestrelServer _kestrel;

    /// <summary>Creates a tunnel that is not started yet.</summary>
    /// <param name="windowBytes">The bytes that a client may send before this node has read them.</param>
    /// <param name="time">The clock for closing connections.</param>
    public GrpcTunnel(int windowBytes, TimeProvider time)
    {
        _listener = new TunnelListener(time);
        var options = new KestrelServerOptions
        {
            AddServerHeader = false,
            AllowAlternateSchemes = true, // The peer port handles TLS, so Kestrel cannot know the correct scheme.
            ApplicationServices = _service.Services,
        };
        options.Limits.MinResponseDataRate = null; // The peer connection has its own write timeout.
        options.Limits.MaxRequestHeadersTotalSize = MaxHeaderBytes;
        options.Limits.Http2.MaxRequestHeaderFieldSize = MaxHeaderBytes;
        options.Limits.Http2.InitialConnectionWindowSize = windowBytes;
        options.Limits.Http2.InitialStreamWindowSize = windowBytes;
        options.Listen(_listener.EndPoint, listen => listen.Protocols = HttpProtocols.Http2);
        _kestrel = new KestrelServer(Options.Create(options), _listener, NullLoggerFactory.Instance);
    }

    /// <inheritdoc/>
    public string Protocol => "h2";

    /// <summary>The first byte of the connection preface of HTTP/2 (RFC 9113, section 3.4).</summary>
    public byte FirstByte => (byte)'P';

    /// <inheritdoc/>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await _kestrel.StartAsync(_service, cancellationToken);

        // Make one call in memory. The first call loads and compiles the gRPC libraries, which on a busy machine takes
        // longer than a member waits for a hello message.
        var connection = new ChunkStream();
        await using Stream server = Accept(connection.CreateOtherEnd());
        await using Stream client = Connect(connection);
        byte[] buffer = new byte[1];
        await client.WriteAsync(buffer, cancellationToken);
        await server.ReadExactlyAsync(buffer, cancellationToken);
        await server.WriteAsync(buffer, cancellationToken);
        await client.ReadExactlyAsync(buffer, cancellationToken);
    }

    /// <inheritdoc/>
    public Stream Accept(Stream connection) => _listener.Add(connection);

    /// <inheritdoc/>
    public Stream Connect(Stream connection)
    {
        Stream? unused = connection;

        // The HTTP/2 window of this outgoing connection is 16 MB, the default of .NET.
        var handler = new SocketsHttpHandler
        {
            UseProxy = false,
            AllowAutoRedirect = false,
            ConnectCallback = (_, _) => ValueTask.FromResult(
                Interlocked.Exchange(ref unused, null) ?? throw new IOException("The connection has closed.")),
        };

        // The address is only a label, because the connection is already open.
        var channel = GrpcChannel.ForAddress("http://pinyon", new GrpcChannelOptions
        {
            HttpHandler = handler,
            DisposeHttpClient = true,
            MaxReceiveMessageSize = ChunkStream.MaxMessageBytes,
            CompressionProviders = [],
        });
        AsyncDuplexStreamingCall<Chunk, Chunk> call = new PeerTunnel.PeerTunnelClient(channel).Open();
        var stream = new ChunkStream { OnDisposed = Close };
        _ = stream.RelayAsync(call.ResponseStream, call.RequestStream);
        return stream;

        void Close()
        {
            call.Dispose();
            channel.Dispose();
            connection.Dispose();
        }
    }

    /// <summary>Waits briefly until the clients have received their last bytes, and closes all connections.</summary>
    public async ValueTask DisposeAsync()
    {
        using var timeout = new CancellationTokenSource(TunnelListener.LingerTimeout, TimeProvider.System);
        await _kestrel.StopAsync(timeout.Token);
        _kestrel.Dispose();
        await _listener.DisposeAsync();
        await _service.Services.DisposeAsync();
    }
}
