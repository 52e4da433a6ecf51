using System.Text;

namespace Pinyon.Hostile.Tests.Clients;

/// <summary>One kind of abusive client behavior.</summary>
/// <param name="Name">The name by which a test selects the kind.</param>
/// <param name="Port">The port to which the client connects.</param>
/// <param name="Bytes">The bytes that each connection sends. The connection then stays open and never reads.</param>
/// <param name="Description">What the client does.</param>
internal sealed record HostileKind(string Name, HostilePort Port, byte[] Bytes, string Description)
{
    /// <summary>
    /// The key under which the test must store a value of 8 MB, or as large as the node accepts, for the kinds that
    /// request a large value.
    /// </summary>
    public const string LargeValueKey = "hostile-long";

    /// <summary>
    /// The key under which the test must store a value of 60 KB, for the kinds that request a small value.
    /// </summary>
    public const string SmallValueKey = "hostile-short";

    private const int Streams = 100;
    private const int FrameBytes = 1 << 20;
    private const int AnnouncedBytes = 60_000_000;

    /// <summary>The kinds for a node with <c>--peer-transport grpc</c>. Other nodes close them at once.</summary>
    public static HostileKind[] Grpc { get; } =
    [
        Member("grpc-idle", "opens an HTTP/2 connection and starts no call", Http2Bytes.Preface),
        InCall("grpc-frame", "sends 60 KB of a frame of 1 MB in a gRPC call",
            PeerProtocolBytes.Frame(1, new byte[60_000], FrameBytes)),
        InCall("grpc-unread", "requests 100 values of 60 KB in a gRPC call and reads nothing",
            Repeat(i => PeerProtocolBytes.Frame(i, PeerProtocolBytes.Request(PeerProtocolBytes.Get, SmallValueKey)))),
        Member("calls", "starts 100 calls and sends no data",
            [.. Http2Bytes.Preface, .. Repeat(i => Http2Bytes.Call((2 * i) + 1))]),
        Member("reset", "starts 100 calls and cancels each immediately",
            [.. Http2Bytes.Preface, .. Repeat(i => CancelledCall((2 * i) + 1))]),
    ];

    public static HostileKind[] All { get; } =
    [
        Client("idle", "GET /a HTTP/1.1\r\nHost: localhost\r\n\r\n", "sends one request, then stays idle"),
        Client("head", "GET /a HTTP/1.1\r\nHost: localhost\r\nX: ", "sends half of a request's headers"),
        Client("body",
            $"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: {AnnouncedBytes}\r\n\r\n"
                + $"{{\"a\": \"{new('x', 1000)}",
            "announces a body of 60 MB and sends 1 KB"),
        Client("reader", $"GET /{LargeValueKey} HTTP/1.1\r\nHost: localhost\r\n\r\n",
            "requests 8 MB and reads nothing"),
        Member("silent", "sends nothing"),
        Member("byte", "sends the first byte of the peer protocol's preface", (byte)'p'),
        Member("preface", "sends the preface of HTTP/2", Http2Bytes.Preface),
        Member("tls", "sends the beginning of a TLS handshake", 0x16, 0x03, 0x01, 0x02),
        Member("hello", "opens a peer connection and sends no request", PeerProtocolBytes.Hello),
        Member("frame", "sends 1 MB of a frame, but not its end",
            [.. PeerProtocolBytes.Hello, .. PeerProtocolBytes.Frame(1, new byte[FrameBytes - 1], FrameBytes)]),
        Member("unread", "requests 100 values of 60 KB and reads nothing",
            [.. PeerProtocolBytes.Hello, .. Repeat(
                i => PeerProtocolBytes.Frame(i, PeerProtocolBytes.Request(PeerProtocolBytes.Get, SmallValueKey)))]),
        Member("creditless", "requests 100 values of 8 MB and grants no credit for them",
            [.. PeerProtocolBytes.Hello, .. Repeat(
                i => PeerProtocolBytes.Frame(i, PeerProtocolBytes.Request(PeerProtocolBytes.Get, LargeValueKey)))]),
        Member("forged", "replicates a version that is far in the future",
            [.. PeerProtocolBytes.Hello,
            .. PeerProtocolBytes.Frame(
                1, PeerProtocolBytes.Request(PeerProtocolBytes.Replicate, SmallValueKey, version: ulong.MaxValue))]),
        Member("write", "announces a value of 60 MB and sends 1 KB",
            [.. PeerProtocolBytes.Hello, .. PeerProtocolBytes.StartOfWrite(LargeValueKey, AnnouncedBytes, 1000)]),
        .. Grpc,
        .. RedisKinds.All,
    ];

    /// <summary>The bytes that each connection sends <see cref="Repeats"/> times after <see cref="Bytes"/>.</summary>
    public byte[] RepeatedBytes { get; init; } = [];

    public int Repeats { get; init; }

    private static HostileKind Client(string name, string text, string description) =>
        new(name, HostilePort.Http, Encoding.ASCII.GetBytes(text), description);

    private static HostileKind Member(string name, string description, params byte[] bytes) =>
        new(name, HostilePort.Peer, bytes, description);

    private static HostileKind InCall(string name, string description, byte[] frames) => Member(name, description,
    [
        .. Http2Bytes.Preface, .. Http2Bytes.Call(1), .. Http2Bytes.Chunk(1, PeerProtocolBytes.Hello),
        .. frames.Chunk(16_000).SelectMany(static bytes => Http2Bytes.Chunk(1, bytes)),
    ]);

    private static byte[] Repeat(Func<int, byte[]> make) => [.. Enumerable.Range(0, Streams).SelectMany(make)];

    private static byte[] CancelledCall(int stream) => [.. Http2Bytes.Call(stream), .. Http2Bytes.Cancel(stream)];
}
