using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;

namespace Pinyon.Server.Access;

/// <summary>Recognizes the clients that are neither on this machine nor in a private network.</summary>
/// <remarks>
/// A server without tokens refuses them. A proxy in a private network makes all of its clients private, unless it names
/// them in a header that <see cref="ForwardedHeaderParser"/> reads.
/// </remarks>
internal static class PublicClientDetector
{
    public const string RefusalMessage =
        "This node has no tokens, so it refuses clients with public addresses. Start it with --tokens, or with "
        + "--allow-public if a firewall protects it.";

    public const string PeerRefusalMessage =
        "The address is public, and the peer port has no secret. Give all members --peer-secret-file, or "
        + "--allow-public if a firewall protects them.";

    private static readonly IPNetwork[] PrivateNetworks =
    [
        IPNetwork.Parse("127.0.0.0/8"),
        IPNetwork.Parse("10.0.0.0/8"), // RFC 1918, like the next two
        IPNetwork.Parse("172.16.0.0/12"),
        IPNetwork.Parse("192.168.0.0/16"),
        IPNetwork.Parse("100.64.0.0/10"), // Carrier-grade NAT (RFC 6598), which VPNs and Kubernetes use too
        IPNetwork.Parse("169.254.0.0/16"), // Link-local
    ];

    /// <summary>Returns whether an address is public. The wildcard addresses are not.</summary>
    public static bool IsPublic([NotNullWhen(true)] IPAddress? address) =>
        IsPublic(address, IPAddress.Any) && !address!.Equals(IPAddress.IPv6Any);

    /// <summary>Returns whether a connection comes from a public address of another machine.</summary>
    /// <param name="client">The client's address, or null if it has none, as on a Unix socket.</param>
    /// <param name="server">The address that the client has connected to.</param>
    public static bool IsPublic(IPAddress? client, IPAddress? server)
    {
        // A program that connects to an address of its own machine gets that address as its source.
        if (client is null || client.Equals(server)) return false;
        if (client.AddressFamily is AddressFamily.InterNetworkV6 && !client.IsIPv4MappedToIPv6)
        {
            return !(IPAddress.IsLoopback(client) || client.IsIPv6LinkLocal || client.IsIPv6UniqueLocal);
        }

        // An IPv4 network also contains the IPv6 form of its addresses.
        foreach (IPNetwork network in PrivateNetworks)
        {
            if (network.Contains(client)) return false;
        }

        return true;
    }
}
