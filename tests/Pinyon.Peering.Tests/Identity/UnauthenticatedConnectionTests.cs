using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Tests.Connections;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Identity;

/// <summary>
/// Tests clients that lack the cluster's credentials but know everything else, including the ring checksum.
/// </summary>
/// <remarks>
/// A node reads, writes, loads, grants leases and advances its clock only for requests that reach its handler.
/// </remarks>
public sealed class UnauthenticatedConnectionTests : IAsyncLifetime
{
    private static readonly byte[] Greeting =
    [
        .. new HelloMessage(PeerHello.Unknown).ToBytes(),
        .. RawPeerConnection.Frame(1, PeerRequests.Get("k"u8) with { Operation = PeerOperation.Load }),
        .. RawPeerConnection.Frame(2, PeerRequests.Set("k"u8, [1])),
    ];

    private readonly RecordingPeerHandler _handler = new();
    private readonly TestAuthority _authority = new();
    private readonly TestAuthority _other = new();
    private readonly MemberFiles _files = new();
    private PeerHost _host = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _files.WriteAuthorities(_authority);
        _files.WriteCertificate(_authority.Issue("node1"));
        _host = await PeerHost.StartAsync(
            _handler,
            TestPeering.Untimed with { Identity = PeerIdentity.FromCertificate("node1", _files.Certificate) });
    }

    public async ValueTask DisposeAsync()
    {
        await _host.DisposeAsync();
        _authority.Dispose();
        _other.Dispose();
        _files.Dispose();
    }

    [Theory]
    [InlineData("a peer connection")]
    [InlineData("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")]
    public async Task A_connection_without_TLS_is_closed_before_it_reaches_the_handler(string text)
    {
        using RawPeerConnection connection = await RawPeerConnection.ConnectAsync(_host.Address);

        await connection.SendAsync(text == "a peer connection" ? Greeting : Encoding.ASCII.GetBytes(text));

        byte[] alert = PeerProtocols.HandshakeFailureAlert.ToArray();
        if (text == "a peer connection") (await connection.ReadAsync(alert.Length)).ShouldBe(alert);
        await connection.WaitForCloseAsync();
        _handler.Requests.ShouldBeEmpty();
        await WaitForRejectionAsync();
    }

    [Theory]
    [InlineData("no certificate")]
    [InlineData("expired")]
    [InlineData("other CA")]
    [InlineData("proof by a secret")]
    public async Task A_TLS_connection_without_a_valid_certificate_never_reaches_the_handler(string kind)
    {
        using X509Certificate2? shown = kind switch
        {
            "expired" => _authority.Issue("node2", -9, -1),
            "other CA" => _other.Issue("node2"),
            "proof by a secret" =>
                ClusterSecret.Parse(MemberFiles.Secret)[0].IssueCertificate("node2", TestAuthority.Now),
            _ => null,
        };

        (await TrySendAsync(shown)).ShouldBeFalse();

        _handler.Requests.ShouldBeEmpty();
        await WaitForRejectionAsync();
    }

    // A stopping member abandons its connection attempts, and a TCP health check sends nothing.
    [Theory]
    [InlineData("", false)]
    [InlineData("", true)]
    [InlineData("\x16\x03\x01\x02", false)]
    [InlineData("\x16\x03\x01\x02", true)]
    public async Task A_client_that_abandons_its_handshake_causes_no_warning(string sent, bool resets)
    {
        using (var client = new Socket(SocketType.Stream, ProtocolType.Tcp))
        {
            await client.ConnectAsync(IPAddress.Loopback, _host.Address.Port, Token);
            await client.SendAsync(Encoding.ASCII.GetBytes(sent), Token);
            await Wait.UntilAsync(() => _host.Port.PendingConnections == 1);
            client.LingerState = new LingerOption(resets, seconds: 0);
        }

        await Wait.UntilAsync(() => _host.Port.PendingConnections == 0);
        _host.Warnings.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_connection_with_a_valid_certificate_reaches_the_handler()
    {
        using X509Certificate2 shown = _authority.Issue("node2");

        (await TrySendAsync(shown)).ShouldBeTrue();

        _handler.Requests.ShouldNotBeEmpty();
    }

    private static async Task<bool> ReadBehindHelloAsync(Stream stream)
    {
        byte[] answer = new byte[4096];
        int length;
        int count = 0;
        do
        {
            int read = await stream.ReadAsync(answer.AsMemory(count), Token);
            if (read == 0) return false;
            count += read;
        }
        while (HelloMessage.Read(answer.AsSpan(0, count), out _, out length) is not FrameReadStatus.Complete
            || count == length);
        return true;
    }

    private Task WaitForRejectionAsync() =>
        Wait.UntilAsync(() => _host.Warnings.Any(line => line.Contains("Rejected a connection")));

    /// <summary>Sends a request with the given client certificate, and returns whether a reply arrived.</summary>
    private async Task<bool> TrySendAsync(X509Certificate2? shown)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, _host.Address.Port, Token);
        await using var stream = new SslStream(client.GetStream());
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = "",
            ApplicationProtocols = [PeerProtocols.PeerConnection],
            RemoteCertificateValidationCallback = static (_, owner, _, _) => owner is not null,
            ClientCertificateContext =
                shown is null ? null : SslStreamCertificateContext.Create(shown, additionalCertificates: null),
        };
        try
        {
            await stream.AuthenticateAsClientAsync(options, Token);
            await stream.WriteAsync(Greeting, Token);
            return await ReadBehindHelloAsync(stream);
        }
        catch (Exception fault) when (fault is IOException or AuthenticationException)
        {
            return false;
        }
    }
}
