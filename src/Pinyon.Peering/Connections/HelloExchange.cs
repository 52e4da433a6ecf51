using System.Security.Authentication;
using Pinyon.Messages;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering.Connections;

/// <summary>
/// Performs the connecting node's part of the handshake on a connection that has no <see cref="OutboundConnection"/>: a
/// probe or a temporary gossip connection.
/// </summary>
internal static class HelloExchange
{
    /// <summary>
    /// Sends this node's hello message, and returns the server's after verifying it. Reads nothing beyond that message.
    /// </summary>
    /// <exception cref="Membership.ForeignNodeException">The server is not <paramref name="recipient"/>.</exception>
    /// <exception cref="IOException">The connection failed, or the server speaks another protocol.</exception>
    /// <exception cref="AuthenticationException">The server requires credentials, and this node has none.</exception>
    public static ValueTask<HelloMessage> RunAsync(
        Stream stream, ClusterVerifier verifier, HelloRecipient recipient, CancellationToken cancellationToken) =>
        RunAsync(stream, verifier, recipient, introduced: null, cancellationToken);

    /// <summary>
    /// Exchanges and verifies the hello messages. Unless <paramref name="introduced"/> is null, this node introduces
    /// itself as that member.
    /// </summary>
    public static async ValueTask<HelloMessage> RunAsync(
        Stream stream,
        ClusterVerifier verifier,
        HelloRecipient recipient,
        Member? introduced,
        CancellationToken cancellationToken)
    {
        PeerHello self = introduced is null ? PeerHello.Unknown : new(introduced.Name, introduced.RunId, Clock: 0);
        HelloMessage client = verifier.CreateClientHello(self, recipient) with { SenderAddress = introduced?.Address };
        await stream.WriteAsync(client.ToBytes(), cancellationToken);

        byte[] bytes = new byte[PeerProtocols.HandshakeFailureAlert.Length];
        await stream.ReadExactlyAsync(bytes, cancellationToken);
        if (PeerProtocols.HandshakeFailureAlert.SequenceEqual(bytes))
        {
            throw new AuthenticationException("It requires a peer secret or a certificate.");
        }

        HelloMessage? server;
        while (HelloMessage.Read(bytes, out server, out int length) is FrameReadStatus.NeedMoreData)
        {
            int received = bytes.Length;
            Array.Resize(ref bytes, length);
            await stream.ReadExactlyAsync(bytes.AsMemory(received), cancellationToken);
        }

        if (server is null) throw new IOException("It does not speak the peer protocol.");
        if (verifier.VerifyServer(recipient, client, server) is { } foreign) throw foreign;
        return server;
    }
}
