using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;

#pragma warning disable CA5398 // These tests are about specific versions.

namespace Pinyon.Peering.Tests.Identity;

/// <summary>Tests members that have only TLS 1.2, as on macOS and older versions of Windows.</summary>
public sealed class TlsVersionTests
{
    private const string OtherSecret = "ffeeddccbbaa99887766554433221100";

    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly RecordingPeerHandler _handler = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_request_succeeds_when_one_side_supports_only_TLS_1_2(bool isServer)
    {
        using PeerIdentity server = MemberFiles.WithSecret("node1", MemberFiles.Secret);
        using PeerIdentity client = MemberFiles.WithSecret("node2", MemberFiles.Secret);
        (isServer ? server : client).TlsVersions = SslProtocols.Tls12;
        await using PeerHost host = await StartAsync(server);
        using PeerTransport transport = CreateTransport(client);

        (await SendAsync(transport, host)).Results.Single().Status.ShouldBe(PeerStatus.Found);
    }

    [Theory]
    [InlineData(OtherSecret, "its certificate was not created with the cluster's secret")]
    [InlineData(MemberFiles.Secret, "it refused this node's certificate")]
    public async Task A_wrong_secret_over_TLS_1_2_is_refused_with_the_reason(string alsoTrusted, string reason)
    {
        using PeerIdentity server = MemberFiles.WithSecret("node1", MemberFiles.Secret);
        using PeerIdentity client = MemberFiles.WithSecret("node2", OtherSecret, alsoTrusted);
        client.TlsVersions = SslProtocols.Tls12;
        await using PeerHost host = await StartAsync(server);
        using PeerTransport transport = CreateTransport(client);

        await Should.ThrowAsync<PeerException>(SendAsync(transport, host));

        _handler.Requests.ShouldBeEmpty();
        var address = new HostPort(host.Address.Host, host.Address.Port);
        (await transport.ProbeAddressesAsync(new HostPort("node2", 1), [address], skipped: [], Token))
            .ShouldBe([new ProbedAddress(address, AddressState.RefusesCredentials) { RefusalReason = reason }]);
    }

    [Fact]
    public async Task Members_that_support_both_versions_negotiate_TLS_1_3()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Other systems may lack TLS 1.3.");

        (await HandshakeAsync(_ => { })).ShouldBe(SslProtocols.Tls13);
    }

    [Fact]
    public async Task The_server_refuses_TLS_1_2_without_a_client_certificate()
    {
        var refusal = await Should.ThrowAsync<AuthenticationException>(HandshakeAsync(client =>
        {
            client.EnabledSslProtocols = SslProtocols.Tls12;
            client.ClientCertificateContext = null;
        }));

        refusal.Message.ShouldBe("the peer presented no certificate");
    }

    [Fact]
    public async Task The_server_refuses_a_cipher_suite_without_authenticated_encryption()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "The test chooses the cipher suites of OpenSSL.");

        var refusal = await Should.ThrowAsync<AuthenticationException>(HandshakeAsync(client =>
        {
            client.EnabledSslProtocols = SslProtocols.Tls12;
            client.RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is not null;
#pragma warning disable CA1416 // The test is skipped on other systems.
            client.CipherSuitesPolicy = new([TlsCipherSuite.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256]);
#pragma warning restore CA1416
        }));

        refusal.Message.ShouldContain("CBC_SHA256 is too weak");
    }

    /// <summary>Performs a handshake between two members, and returns or throws the server's result.</summary>
    private static async Task<SslProtocols> HandshakeAsync(Action<SslClientAuthenticationOptions> configure)
    {
        using PeerIdentity identity = MemberFiles.WithSecret("node1", MemberFiles.Secret);
        using var listener = new TcpListener(System.Net.IPAddress.Loopback, 0);
        listener.Start();
        using var outbound = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await outbound.ConnectAsync(listener.LocalEndpoint, Token);
        using Socket inbound = await listener.AcceptSocketAsync(Token);
        await using var client = new SslStream(new NetworkStream(outbound));
        await using var server = new SslStream(new NetworkStream(inbound));
        SslClientAuthenticationOptions options = identity.CreateClientOptions(outbound, "node1", tunnel: null);
        configure(options);

        Task accepted = server.AuthenticateAsServerAsync(identity.CreateServerOptions(inbound, tunnel: null), Token);
        await client.AuthenticateAsClientAsync(options, Token).WaitAsync(LongTimeout, Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (await Record.ExceptionAsync(() => accepted.WaitAsync(LongTimeout, Token)) is { } failure)
        {
            identity.ThrowIfRefused(failure);
            throw failure;
        }

        return server.SslProtocol;
    }

    private static PeerTransport CreateTransport(PeerIdentity identity) =>
        new(TestPeering.Untimed with { Identity = identity });

    private static async Task<PeerReply> SendAsync(IPeerTransport transport, PeerHost host)
    {
        using IPeer peer = transport.Connect(new Member("node1", host.Address.Authority));
        return await peer.SendAsync(PeerRequests.Set("k"u8, new byte[300_000]), LongTimeout, Token)
            .AsTask().WaitAsync(LongTimeout, Token);
    }

    private async Task<PeerHost> StartAsync(PeerIdentity identity) =>
        await PeerHost.StartAsync(_handler, TestPeering.Untimed with { Identity = identity });
}
