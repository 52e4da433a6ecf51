using System.Buffers;
using System.Buffers.Binary;
using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>One end of a peer connection on which a test sends and reads raw frames.</summary>
internal sealed class RawPeerConnection(Socket socket) : IDisposable
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public Socket Socket => socket;

    /// <summary>Connects to a member, and sends <paramref name="hello"/> if it is given.</summary>
    public static async Task<RawPeerConnection> ConnectAsync(Uri address, HelloMessage? hello = null)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 64 << 10 };
        await socket.ConnectAsync(address.Host, address.Port, Token);
        var connection = new RawPeerConnection(socket);
        if (hello is not null) await connection.SendAsync(hello.ToBytes());
        return connection;
    }

    /// <summary>Accepts a connection, reads the client's hello message and replies with its own.</summary>
    public static async Task<RawPeerConnection> AcceptAsync(TcpListener listener, HelloMessage? hello = null)
    {
        var connection = new RawPeerConnection(await listener.AcceptSocketAsync(Token));
        await connection.ReadHelloAsync();
        await connection.SendAsync((hello ?? new HelloMessage(PeerHello.Unknown)).ToBytes());
        return connection;
    }

    /// <summary>Returns the bytes of all frames in a buffer.</summary>
    public static byte[] ToBytes(FrameBuffer buffer) =>
        [.. Enumerable.Range(0, buffer.BlockCount).SelectMany(block => buffer[block].ToArray())];

    public static byte[] Frame(uint call, FrameType kind, params byte[] message)
    {
        var buffer = new FrameBuffer();
        buffer.TryAdd(call, kind, message, static (bytes, writer) => writer.Write(bytes), int.MaxValue).ShouldBeTrue();
        return ToBytes(buffer);
    }

    public static byte[] Frame(uint call, PeerRequest request) =>
        Frame(call, FrameType.Request, Encode(request, RequestCodec.Write));

    public static byte[] Frame(uint call, PeerReply reply) =>
        Frame(call, FrameType.Reply, Encode(reply, ReplyCodec.Write));

    public async Task<HelloMessage> ReadHelloAsync()
    {
        byte[] begin = await ReadAsync(18);
        byte[] rest = await ReadAsync(BinaryPrimitives.ReadUInt16LittleEndian(begin.AsSpan(16)));
        HelloMessage.Read([.. begin, .. rest], out HelloMessage? hello, out _).ShouldBe(FrameReadStatus.Complete);
        return hello!;
    }

    public async Task<(FrameHeader Frame, byte[] Message)> ReadAsync()
    {
        var frame = FrameHeader.Read(await ReadAsync(FrameHeader.HeaderLength));
        return (frame, await ReadAsync((int)frame.Length));
    }

    /// <summary>Reads the ID of the next request, and skips the pings that a slow test may receive first.</summary>
    public async Task<uint> ReadCallAsync()
    {
        FrameHeader frame;
        do frame = (await ReadAsync()).Frame;
        while (frame.Type is FrameType.Ping);
        frame.Type.ShouldBe(FrameType.Request);
        return frame.RequestId;
    }

    public async Task<PeerReply> ReadReplyAsync(uint call)
    {
        (FrameHeader frame, byte[] message) = await ReadAsync();
        (frame.RequestId, frame.Type).ShouldBe((call, FrameType.Reply));
        ReplyCodec.Read(message, out PeerReply? reply).ShouldBe(ProtocolError.None);
        return reply!;
    }

    /// <summary>Waits until the other side closes the connection.</summary>
    public async Task WaitForCloseAsync()
    {
        try
        {
            (await socket.ReceiveAsync(new byte[1], Token)).ShouldBe(0);
        }
        catch (SocketException)
        {
            // A reset also ends the connection.
        }
    }

    public Task ReplyAsync(uint call, PeerReply reply) => SendAsync(Frame(call, reply));

    public async Task SendAsync(params byte[][] parts)
    {
        foreach (byte[] part in parts)
        {
            for (int sent = 0; sent < part.Length;) sent += await socket.SendAsync(part.AsMemory(sent), Token);
        }
    }

    public void Dispose() => socket.Dispose();

    private static byte[] Encode<T>(T value, Action<T, IBufferWriter<byte>> write)
    {
        var message = new ArrayBufferWriter<byte>();
        write(value, message);
        return message.WrittenMemory.ToArray();
    }

    public async Task<byte[]> ReadAsync(int length)
    {
        byte[] bytes = new byte[length];
        for (int at = 0; at < length;)
        {
            int count = await socket.ReceiveAsync(bytes.AsMemory(at), Token);
            count.ShouldBeGreaterThan(0);
            at += count;
        }

        return bytes;
    }
}
