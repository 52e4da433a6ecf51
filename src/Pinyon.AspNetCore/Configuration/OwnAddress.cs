using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Finds the address at which others reach a node that no list describes.</summary>
internal static class OwnAddress
{
    /// <summary>What the options say; else the machine's only address, if members may be on other machines.</summary>
    /// <remarks>With none or several, the result is one that the validator refuses.</remarks>
    public static HostPort Of(PinyonOptions options)
    {
        if (options.AdvertisedEndpoint is { } given) return given;
        IPAddress? bound = options.PeerEndpoint?.Address;
        bool isOpen = bound is null
            ? !options.Contacts.All(MemberAddresses.IsLoopback)
            : MemberAddresses.IsEveryAddress(bound);
        IPAddress? only = isOpen ? OnlyOneOf(options.MachineAddresses()) : null;
        return new HostPort($"{only ?? bound ?? IPAddress.Loopback}", options.OwnPort);
    }

    public static IEnumerable<IPAddress> OfInterfaces()
    {
        try
        {
            return NetworkInterface.GetAllNetworkInterfaces()
                .SelectMany(network => network.GetIPProperties().UnicastAddresses, (_, own) => own.Address);
        }
        catch (NetworkInformationException)
        {
            return [];   // a sandbox may hide them: the node then asks for its address
        }
    }

    private static IPAddress? OnlyOneOf(IEnumerable<IPAddress> addresses) => addresses
        .Where(ip => ip.AddressFamily is AddressFamily.InterNetwork && !IPAddress.IsLoopback(ip))
        .ToArray() is [var only] ? only : null;
}
