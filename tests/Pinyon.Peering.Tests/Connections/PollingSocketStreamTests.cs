using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Peering.Identity;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Tests a peer connection with a TLS stream between the connection and its socket.</summary>
public sealed class PollingSocketStreamTests
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_TLS_connection_on_blocking_threads_carries_concurrent_requests()
    {
        (Socket one, Socket other) = await ConnectAsync();
        using X509Certificate2 certificate = MakeCertificate();
        var port =
            new PeerPortContext(new RecordingPeerHandler(), NullLogger.Instance, new ManualTimeProvider());
        var member = new Member("node1", "127.0.0.1:1");
        var options = new PeerConnectionOptions { Time = new ManualTimeProvider() };
        var client = new OutboundConnection(member, options, observer: null);
        ConnectionThread.Start(() => Serve(port, other, certificate), static _ => { });
        ConnectionThread.Start(() => Carry(client, one, certificate), client.Close);

        PeerReply[] replies = await Task.WhenAll(Enumerable.Range(0, 200).Select(i =>
            client.SendAsync(PeerRequests.Get(BitConverter.GetBytes(i)), LongTimeout, Token).AsTask()));

        replies.Select(reply => BitConverter.ToInt32(reply.Results[0].Value.Span)).ShouldBe(Enumerable.Range(0, 200));
        client.Close(PeerFailure.Unreachable, "the test is over");
    }

    private static void Serve(PeerPortContext port, Socket socket, X509Certificate2 certificate)
    {
        using var stream = new SslStream(new PollingSocketStream(socket));
        stream.AuthenticateAsServer(certificate);
        using var connection = new InboundConnection(port, stream);
        while (connection.Receive(stream.Read(connection.ReceiveBuffer.Span)))
        {
        }
    }

    private static void Carry(OutboundConnection connection, Socket socket, X509Certificate2 certificate)
    {
        using var stream = new SslStream(new PollingSocketStream(socket));
        stream.AuthenticateAsClient(new SslClientAuthenticationOptions
        {
            TargetHost = "node1",
            RemoteCertificateValidationCallback = (_, shown, _, _) => shown!.Equals(certificate),
        });
        connection.Open(stream);
        while (!connection.IsClosed)
        {
            connection.Receive(stream.Read(connection.ReceiveBuffer.Span), static call => _ = Task.Run(call.Complete));
        }
    }

    private static async Task<(Socket One, Socket Other)> ConnectAsync()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var one = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await one.ConnectAsync(listener.LocalEndpoint, Token);
        return (one, await listener.AcceptSocketAsync(Token));
    }

    private static X509Certificate2 MakeCertificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=node1", key, HashAlgorithmName.SHA256);
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        return TlsPlatform.PrepareCertificate(request.CreateSelfSigned(now.AddDays(-1), now.AddDays(1)));
    }
}
