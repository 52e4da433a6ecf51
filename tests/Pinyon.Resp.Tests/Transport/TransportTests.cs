using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Transport;
using Pinyon.TestKit;

namespace Pinyon.Resp.Tests.Transport;

/// <summary>Runs the same exchanges over real sockets with each transport. The server's clock stands still.</summary>
public sealed class TransportTests : IAsyncDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly FakeLogCollector _log = new();
    private readonly TestAuthority _authority = new();
    private readonly CancellationTokenSource _timeout = new(TimeSpan.FromMinutes(1));
    private readonly PinyonNode _node;
    private readonly RespServer _server;
    private readonly X509Certificate2 _certificate;
    private RespListener? _listener;
    private bool _usesTls;

    public TransportTests()
    {
        _node = new PinyonNode(new PinyonNodeOptions { Name = "node1", MemoryBytes = 32 << 20 });
        _server = RespServerFactory.Create(_node, new RespOptions(), _time, _log.CreateLogger(LogLevel.Warning));
        _certificate = _authority.IssueForTls("localhost");
    }

    public static TheoryData<string> Kinds => ["native", "portable", "tls"];

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task A_pipeline_written_before_any_reply_is_read_is_answered_completely(string kind)
    {
        const int Count = 200;
        Listen(kind);
        await using Stream client = await ConnectAsync();
        byte[] value = new byte[100_000];
        new Random(1).NextBytes(value);
        byte[] command = TestClient.Encode("ECHO", value);
        byte[] expected = [.. "$100000\r\n"u8, .. value, .. "\r\n"u8];

        for (int i = 0; i < Count; i++) await client.WriteAsync(command, _timeout.Token);

        byte[] reply = new byte[expected.Length];
        for (int i = 0; i < Count; i++)
        {
            await client.ReadExactlyAsync(reply, _timeout.Token);
            reply.AsSpan().SequenceEqual(expected).ShouldBeTrue();
        }

        await Wait.UntilAsync(() => _server.Buffers.UsedBytes == 0);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Concurrent_clients_receive_every_reply_and_every_push_message(string kind)
    {
        const int Count = 200;
        Listen(kind);

        await Task.WhenAll(Enumerable.Range(0, 4).Select(async number =>
        {
            await using Stream client = await ConnectAsync();
            using var reader = new StreamReader(client);
            await client.WriteAsync(TestClient.Encode($"HELLO 2 SETNAME {number}"), _timeout.Token);
            while (await reader.ReadLineAsync(_timeout.Token) is not (null or "*0")) continue;
            RespSession session = _server.Sessions.Single(each => each.Name == $"{number}");
            for (int i = 0; i < Count; i++)
            {
                await client.WriteAsync(TestClient.Encode("PING"), _timeout.Token);
                session.TryPush("+PONG\r\n"u8);
                (await reader.ReadLineAsync(_timeout.Token)).ShouldBe("+PONG");
                (await reader.ReadLineAsync(_timeout.Token)).ShouldBe("+PONG");
            }
        }));

        await Wait.UntilAsync(() => _server.Sessions.Count == 0);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task A_protocol_error_reaches_a_client_that_is_still_sending(string kind)
    {
        Listen(kind);
        await using Stream client = await ConnectAsync();

        await client.WriteAsync(Encoding.ASCII.GetBytes("*1\r\n$536870912\r\n"), _timeout.Token);
        await client.WriteAsync(new byte[8 << 20], _timeout.Token);

        using var reader = new StreamReader(client);
        (await reader.ReadToEndAsync(_timeout.Token)).ShouldStartWith("-ERR Protocol error: invalid bulk length");
    }

    [Theory]
    [InlineData("native")]
    [InlineData("portable")]
    public async Task A_client_that_half_closes_after_a_command_gets_the_reply_and_then_EOF(string kind)
    {
        Listen(kind);
        await using var client = (NetworkStream)await ConnectAsync();

        await client.WriteAsync(TestClient.Encode("PING"), _timeout.Token);
        client.Socket.Shutdown(SocketShutdown.Send);

        using var reader = new StreamReader(client);
        (await reader.ReadToEndAsync(_timeout.Token)).ShouldBe("+PONG\r\n");
    }

    [Fact]
    public async Task A_stalled_TLS_handshake_times_out_and_closes_the_connection()
    {
        Listen("tls");
        using var client = new TcpClient();
        await client.ConnectAsync(_listener!.LocalEndPoint, _timeout.Token);
        ValueTask<int> read = client.GetStream().ReadAsync(new byte[1], _timeout.Token);

        await Wait.UntilAsync(() =>
        {
            _time.Advance(StreamTransport.HandshakeTimeout);
            return read.IsCompleted;
        });

        (await read).ShouldBe(0);
    }

    [Fact]
    public async Task The_TLS_port_logs_a_plaintext_client_but_not_a_port_probe()
    {
        Listen("tls");
        using var probe = new TcpClient();
        await probe.ConnectAsync(_listener!.LocalEndPoint, _timeout.Token);
        NetworkStream probeStream = probe.GetStream();
        probe.Client.Shutdown(SocketShutdown.Send);
        (await probeStream.ReadAsync(new byte[1], _timeout.Token)).ShouldBe(0);
        _log.Texts.ShouldBeEmpty();

        using var client = new TcpClient();
        await client.ConnectAsync(_listener.LocalEndPoint, _timeout.Token);
        await client.GetStream().WriteAsync("*1\r\n$4\r\nPING\r\n"u8.ToArray(), _timeout.Token);

        await Wait.UntilAsync(() => _log.Count > 0);
        _log.Texts.ShouldHaveSingleItem().ShouldContain("Check that the client uses TLS");
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        if (_listener is not null) await _listener.DisposeAsync();
        _node.Dispose();
        _certificate.Dispose();
        _authority.Dispose();
        _timeout.Dispose();
        _log.GetExceptions(LogLevel.Error).ShouldBeEmpty();
    }

    private void Listen(string kind)
    {
        _usesTls = kind is "tls";
        var endpoint = new RespEndpoint(new IPEndPoint(IPAddress.Loopback, 0))
        {
            IsPortable = kind is "portable",
            Tls = _usesTls ? () => new SslServerAuthenticationOptions { ServerCertificate = _certificate } : null,
        };
        _listener = RespListener.Start(_server, endpoint);
    }

    private async Task<Stream> ConnectAsync()
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(_listener!.LocalEndPoint, _timeout.Token);
        var network = new NetworkStream(socket, ownsSocket: true);
        if (!_usesTls) return network;
        var tls = new SslStream(network, leaveInnerStreamOpen: false, (_, shown, _, _) => _certificate.Equals(shown));
        await tls.AuthenticateAsClientAsync(new() { TargetHost = "localhost" }, _timeout.Token);
        return tls;
    }
}
