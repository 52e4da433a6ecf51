using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;

namespace WebSockets;

/// <summary>Carries each connection between two nodes in the binary messages of a WebSocket (RFC 6455).</summary>
public sealed class WebSocketTunnel : Pinyon.Advanced.IPeerTunnel
{
    private const int MaxRequestBytes = 4096;
    private const string KeyHeader = "Sec-WebSocket-Key:";
    private const string KeySuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"; // RFC 6455, section 1.3

    public string Protocol => "pinyon-websocket";

    /// <summary>The first letter of the handshake's GET request.</summary>
    public byte FirstByte => (byte)'G';

    public Stream Connect(Stream connection) => new MessageStream(connection, RequestUpgradeAsync(connection));

    public Stream Accept(Stream connection) => new MessageStream(connection, AcceptUpgradeAsync(connection));

    private static async Task<WebSocket> RequestUpgradeAsync(Stream connection)
    {
        // The address is only a label, because the connection is already open.
        using var http = new HttpMessageInvoker(
            new SocketsHttpHandler { UseProxy = false, ConnectCallback = (_, _) => ValueTask.FromResult(connection) });
        var socket = new ClientWebSocket();
        socket.Options.KeepAliveInterval = TimeSpan.Zero; // Pinyon sends its own pings.
        await socket.ConnectAsync(new Uri("ws://pinyon/"), http, CancellationToken.None);
        return socket;
    }

    private static async Task<WebSocket> AcceptUpgradeAsync(Stream connection)
    {
        string[] lines = await ReadRequestAsync(connection);
        string header = Array.Find(lines, line => line.StartsWith(KeyHeader, StringComparison.OrdinalIgnoreCase))
            ?? throw new IOException("The request is not a WebSocket handshake.");

        // Browsers send an Origin header. Without this check, any web page could connect to a node on its machine.
        if (Array.Exists(lines, line => line.StartsWith("Origin:", StringComparison.OrdinalIgnoreCase)))
        {
            throw new IOException("The request comes from a web page.");
        }

        byte[] key = Encoding.ASCII.GetBytes(header[KeyHeader.Length..].Trim() + KeySuffix);
        string accept = Convert.ToBase64String(CryptographicOperations.HashData(HashAlgorithmName.SHA1, key));
        await connection.WriteAsync(Encoding.ASCII.GetBytes(
            "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            + $"Sec-WebSocket-Accept: {accept}\r\n\r\n"));
        return WebSocket.CreateFromStream(connection, new() { IsServer = true, KeepAliveInterval = TimeSpan.Zero });
    }

    // The client sends nothing more until it has the response, so this method cannot read too far.
    private static async Task<string[]> ReadRequestAsync(Stream connection)
    {
        byte[] request = new byte[MaxRequestBytes];
        int length = 0;
        while (!request.AsSpan(0, length).EndsWith("\r\n\r\n"u8))
        {
            if (length == request.Length) throw new IOException("The handshake is too long.");
            length += await connection.ReadAtLeastAsync(request.AsMemory(length), minimumBytes: 1);
        }

        return Encoding.ASCII.GetString(request, 0, length).Split("\r\n");
    }

    /// <summary>A stream whose reads and writes wait for the handshake, and then use the WebSocket.</summary>
    private sealed class MessageStream(Stream connection, Task<WebSocket> handshake) : Stream
    {
        public override bool CanRead => true;
        public override bool CanWrite => true;
        public override bool CanSeek => false;
        public override long Length => throw new NotSupportedException();
        public override long Position { get => Length; set => throw new NotSupportedException(); }

        public override async ValueTask<int> ReadAsync(
            Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            WebSocket socket = await handshake;
            return (await socket.ReceiveAsync(buffer, cancellationToken)).Count;
        }

        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            WebSocket socket = await handshake;
            await socket.SendAsync(buffer, WebSocketMessageType.Binary, endOfMessage: true, cancellationToken);
        }

        public override void Flush() { }
        public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();
        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();
        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();
        public override void SetLength(long value) => throw new NotSupportedException();

        // Closing the connection also ends the handshake, and the pending read and write.
        protected override void Dispose(bool disposing)
        {
            connection.Dispose();
            base.Dispose(disposing);
        }
    }
}
