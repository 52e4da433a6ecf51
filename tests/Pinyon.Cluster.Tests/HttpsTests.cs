using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>A node with a certificate for its clients.</summary>
[Trait("Program", "native")]
public sealed class HttpsTests : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-https-");
    private readonly TestAuthority _authority = new();
    private readonly ServerNode _node = ServerNode.WithFreePorts("node1");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private Uri Address => new($"https://localhost:{_node.HttpPort}/");

    public async ValueTask InitializeAsync()
    {
        Write(_authority.Issue("localhost"));
        await File.WriteAllTextAsync(PathOf("ca.pem"), _authority.Pem, Cancellation);
        await _node.StartAsync("--http-cert", PathOf("node.pem"), "--http-key", PathOf("node.key"));
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _authority.Dispose();
        _directory.Delete(recursive: true);
    }

    [Theory]
    [InlineData("--tlsv1.3")]
    [InlineData("--tls-max", "1.2")]
    public async Task Curl_connects_over_HTTPS_when_given_the_CA_certificate(params string[] version)
    {
        await using var curl = RunningProcess.Start(
            Tier.RequireProgram("curl"), ["-sS", "--cacert", PathOf("ca.pem"), .. version, $"{Address}healthz"]);

        (await curl.ExitAsync(Cancellation)).ShouldBe(0, curl.Output);

        curl.Output.ShouldContain("\"status\":\"ready\"");
        await _node.Process.LineAsync($"node1 is ready: https 127.0.0.1:{_node.HttpPort}", Cancellation);
    }

    [Fact]
    public async Task New_connections_get_a_renewed_certificate_and_no_request_fails()
    {
        using HttpClient open = Connect();
        using var body = new StringContent("""{"pine": "nut"}""");
        (await open.PostAsync(Address, body, Cancellation)).EnsureSuccessStatusCode();
        X509Certificate2 next = _authority.Issue("localhost");

        Write(next);
        await _node.Process.LineAsync("Reloaded the changed credential files", Cancellation);
        await File.WriteAllTextAsync(PathOf("node.pem"), "nonsense", Cancellation);
        await _node.Process.LineAsync("cannot be used; the previous credentials stay in effect", Cancellation);

        using HttpClient client = Connect(shown => shown.Thumbprint.ShouldBe(next.Thumbprint));
        (await client.GetStringAsync(new Uri(Address, "pine"), Cancellation)).ShouldBe("""{"pine": "nut"}""");
        (await open.GetStringAsync(new Uri(Address, "pine"), Cancellation)).ShouldBe("""{"pine": "nut"}""");
    }

    [Fact]
    public async Task A_client_that_half_closes_after_its_request_gets_a_response()
    {
        using var socket = new TcpClient();
        await socket.ConnectAsync(IPAddress.Loopback, _node.HttpPort, Cancellation);
        await using var tls = new SslStream(socket.GetStream());
        await tls.AuthenticateAsClientAsync(Options(_ => { }), Cancellation);
        await tls.WriteAsync(
            "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 8\r\n\r\n{\"a\": 1}"u8.ToArray(), Cancellation);
        await tls.ShutdownAsync();
        socket.Client.Shutdown(SocketShutdown.Send);

        using var reader = new StreamReader(tls, Encoding.ASCII);

        (await reader.ReadToEndAsync(Cancellation)).ShouldStartWith("HTTP/1.1 200");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_client_that_starts_no_TLS_handshake_is_disconnected()
    {
        using var socket = new TcpClient();
        await socket.ConnectAsync(IPAddress.Loopback, _node.HttpPort, Cancellation);

        ValueTask<int> answer = socket.GetStream().ReadAsync(new byte[1], Cancellation);

        (await answer.AsTask().WaitAsync(TimeSpan.FromSeconds(40), Cancellation)).ShouldBe(0);
    }

    private HttpClient Connect(Action<X509Certificate2>? look = null) =>
        new(new SocketsHttpHandler { SslOptions = Options(look ?? (_ => { })) });

    private SslClientAuthenticationOptions Options(Action<X509Certificate2> look)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        policy.CustomTrustStore.Add(_authority.Certificate);
        return new SslClientAuthenticationOptions
        {
            TargetHost = "localhost",
            CertificateChainPolicy = policy,
            RemoteCertificateValidationCallback = (_, shown, _, errors) =>
            {
                look((X509Certificate2)shown!);
                return errors is SslPolicyErrors.None;
            },
        };
    }

    private void Write(X509Certificate2 certificate)
    {
        using ECDsa key = certificate.GetECDsaPrivateKey()!;
        File.WriteAllText(PathOf("node.key"), key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText(PathOf("node.pem"), certificate.ExportCertificatePem());
    }

    private string PathOf(string file) => Path.Combine(_directory.FullName, file);
}
