using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>An HTTP/2 client that writes frames by hand, so that it can stall. It opens no window by itself.</summary>
internal sealed class RawGrpcClient : IDisposable
{
    public const int RefusedStream = 0x7;
    public const int EnhanceYourCalm = 0xB;

    private const byte DataFrame = 0;
    private const byte HeadersFrame = 1;
    private const byte ResetFrame = 3;
    private const byte SettingsFrame = 4;
    private const byte WindowUpdateFrame = 8;
    private const byte EndStream = 1;
    private const byte EndHeaders = 4;

    private readonly TcpClient _socket = new() { NoDelay = true };
    private int _lastStream = -1;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Connects with a stream window of 0, so that the server cannot send any message.</summary>
    public static async Task<RawGrpcClient> ConnectAsync(int port)
    {
        var client = new RawGrpcClient();
        await client._socket.ConnectAsync(IPAddress.Loopback, port, Cancellation);
        await client._socket.GetStream().WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray(), Cancellation);
        await client.SendAsync(SettingsFrame, 0, 0, [0, 4, 0, 0, 0, 0]);
        return client;
    }

    /// <summary>Returns a message with its gRPC prefix.</summary>
    public static byte[] Frame(byte[] message, int? announcedLength = null)
    {
        byte[] framed = [0, 0, 0, 0, 0, .. message];
        BinaryPrimitives.WriteInt32BigEndian(framed.AsSpan(1), announcedLength ?? message.Length);
        return framed;
    }

    /// <summary>Sends the headers of a call, and returns its stream ID.</summary>
    public async Task<int> StartAsync(string method)
    {
        _lastStream += 2;
        await SendAsync(HeadersFrame, EndHeaders, _lastStream, [
            .. Header(":method", "POST"), .. Header(":scheme", "http"), .. Header(":authority", "localhost"),
            .. Header(":path", $"/pinyon.v1.Cache/{method}"), .. Header("content-type", "application/grpc"),
        ]);
        return _lastStream;
    }

    /// <summary>Sends a complete call.</summary>
    public async Task CallAsync(string method, IMessage request) =>
        await SendAsync(DataFrame, EndStream, await StartAsync(method), Frame(request.ToByteArray()));

    public Task SendDataAsync(int stream, byte[] data) => SendAsync(DataFrame, 0, stream, data);

    public Task ResetAsync(int stream) => SendAsync(ResetFrame, 0, stream, [0, 0, 0, 8]);

    /// <summary>Lets the server send more bytes of the latest call's response, and waits until they arrive.</summary>
    public async Task ReadDataAsync(int bytes)
    {
        byte[] increment = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(increment, bytes);
        await SendAsync(WindowUpdateFrame, 0, 0, increment);
        await SendAsync(WindowUpdateFrame, 0, _lastStream, increment);
        while (bytes > 0) bytes -= (await ReadAsync(DataFrame)).ShouldNotBeNull().Length;
    }

    /// <summary>Waits for the next response headers or trailers, and returns them as they are encoded.</summary>
    public async Task<string> ReadHeadersAsync() => Encoding.ASCII.GetString((await ReadAsync(HeadersFrame))!);

    /// <summary>Waits for a stream reset. Returns its error code, or null if the connection closes.</summary>
    public async Task<int?> ReadResetAsync() =>
        await ReadAsync(ResetFrame) is { } code ? BinaryPrimitives.ReadInt32BigEndian(code) : null;

    public void Dispose() => _socket.Dispose();

    private static byte[] Header(string name, string value) =>
        [0, (byte)name.Length, .. Encoding.ASCII.GetBytes(name), (byte)value.Length, .. Encoding.ASCII.GetBytes(value)];

    private async Task SendAsync(byte type, byte flags, int stream, byte[] payload)
    {
        byte[] frame = [0, 0, 0, 0, flags, 0, 0, 0, 0, .. payload];
        BinaryPrimitives.WriteInt32BigEndian(frame, (payload.Length << 8) | type);
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        await _socket.GetStream().WriteAsync(frame, Cancellation);
    }

    private async Task<byte[]?> ReadAsync(byte type)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(30), TimeProvider.System);
        byte[] header = new byte[9];
        try
        {
            while (true)
            {
                await _socket.GetStream().ReadExactlyAsync(header, timeout.Token);
                byte[] payload = new byte[BinaryPrimitives.ReadInt32BigEndian(header) >>> 8];
                await _socket.GetStream().ReadExactlyAsync(payload, timeout.Token);
                if (header[3] == type) return payload;
            }
        }
        catch (IOException)
        {
            return null;
        }
    }
}
