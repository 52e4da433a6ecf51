using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Determines the address that this node advertises to the other members.</summary>
internal static class OwnAddress
{
    /// <summary>
    /// Returns the address that this node advertises to other members. A configured address is used if there is one.
    /// Otherwise, if members may be on other machines, the machine's only IPv4 address is used. If the machine has
    /// several or none, the result is a loopback or wildcard address, which options validation then rejects.
    /// </summary>
    public static HostPort Resolve(PinyonOptions options)
    {
        if ((options.OwnEntry?.Address ?? options.AdvertisedEndpoint) is { } configured) return configured;
        IPAddress? bound = options.PeerEndpoint?.Address;
        bool listensEverywhere = bound is null
            ? !ClusterPlan.Of(options).Contacts.All(MemberAddresses.IsLoopback)
            : MemberAddresses.IsWildcard(bound);
        IPAddress? only = listensEverywhere ? FindSingle(options.MachineAddresses(), AddressFamily.InterNetwork) : null;
        return new HostPort($"{only ?? bound ?? IPAddress.Loopback}", options.OwnPort);
    }

    /// <summary>Returns the addresses of all network interfaces, or none if a sandbox hides them.</summary>
    public static IEnumerable<IPAddress> GetMachineAddresses()
    {
        try
        {
            return NetworkInterface.GetAllNetworkInterfaces()
                .SelectMany(network => network.GetIPProperties().UnicastAddresses, (_, own) => own.Address);
        }
        catch (NetworkInformationException)
        {
            return [];
        }
    }

    /// <summary>
    /// Returns the one address of <paramref name="family"/> that <see cref="IsRoutable"/>, or null if
    /// <paramref name="addresses"/> contains none or several.
    /// </summary>
    public static IPAddress? FindSingle(IEnumerable<IPAddress> addresses, AddressFamily family) =>
        addresses.Where(ip => ip.AddressFamily == family && IsRoutable(ip)).ToArray() is [var only] ? only : null;

    /// <summary>Returns false for a loopback or link-local address, such as a Fargate task's 169.254.172.2.</summary>
    public static bool IsRoutable(IPAddress ip) =>
        !IPAddress.IsLoopback(ip) && !ip.IsIPv6LinkLocal && ip.GetAddressBytes() is not [169, 254, _, _];
}
