using System.Net;
using System.Net.Sockets;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Discovery;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>Chooses the address and the ports of a node that finds its members through the database.</summary>
internal static class DatabaseDiscoverySetup
{
    /// <summary>The number of consecutive peer ports to try, so that processes can overlap on one machine.</summary>
    private const int PortCount = 10;

    /// <summary>An address that is reserved for documentation (RFC 5737), and so takes the default route.</summary>
    private static readonly IPAddress Elsewhere = IPAddress.Parse("192.0.2.1");

    /// <summary>Returns the peer ports to try, in order.</summary>
    public static int[] GetPorts(PinyonOptions options)
    {
        if (options.AdvertisedEndpoint is { } advertised) return [advertised.Port];
        int[] assigned = [.. (options.ReadEnvironment("WEBSITE_PRIVATE_PORTS") ?? "").Split(',')
            .Select(text => ushort.TryParse(text, out ushort port) ? port : 0)
            .Where(port => port > 0)];
        return assigned.Length > 0 ? assigned : [.. Enumerable.Range(options.OwnPort, PortCount)];
    }

    /// <summary>Returns the IP address at which the other instances most likely reach this one.</summary>
    public static IPAddress FindOwnAddress(PinyonOptions options, DatabaseLocation database)
    {
        if (options.PeerEndpoint?.Address is { } bound && !MemberAddresses.IsWildcard(bound)) return bound;
        if (database.IsFile) return IPAddress.Loopback;
        if (IPAddress.TryParse(options.ReadEnvironment("WEBSITE_PRIVATE_IP"), out IPAddress? assigned)) return assigned;

        // All instances reach the database, so its network is the one that they most likely share.
        return Resolve(database.Host).Append(Elsewhere).Select(FindSource).FirstOrDefault(source => source is not null)
            ?? OwnAddress.FindSingle(options.MachineAddresses(), AddressFamily.InterNetwork)
            ?? IPAddress.Loopback;
    }

    private static IEnumerable<IPAddress> Resolve(string host)
    {
        try
        {
            return host.Length == 0 ? [] : Dns.GetHostAddresses(host).OrderBy(address => address.AddressFamily);
        }
        catch (Exception exception) when (exception is SocketException or ArgumentException)
        {
            return [];
        }
    }

    // Returns the local address of the route to another machine, or null. Connecting a UDP socket sends nothing.
    private static IPAddress? FindSource(IPAddress destination)
    {
        try
        {
            using var socket = new Socket(destination.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(destination, port: 9);
            IPAddress source = ((IPEndPoint)socket.LocalEndPoint!).Address;
            return OwnAddress.IsRoutable(source) && !source.Equals(destination) ? source : null;
        }
        catch (SocketException)
        {
            return null;
        }
    }
}
