using System.Net;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Judges addresses of members by where they lead, not by how they are written.</summary>
internal static class MemberAddresses
{
    /// <summary>Reads an address and passes it on.</summary>
    /// <returns>Why the text is none; null: it is one.</returns>
    public static string? Read(string? text, Action<HostPort> take)
    {
        if (!HostPort.TryParse(text, out HostPort address)) return $"'{text}' is not an address of the form HOST:PORT";
        take(address);
        return null;
    }

    /// <summary>Whether two addresses are one: <c>[::1]:1</c> and <c>[0:0:0:0:0:0:0:1]:1</c>, or names in different
    /// case.</summary>
    /// <remarks>Names are not resolved: they may lead elsewhere on another machine.</remarks>
    public static bool AreSame(HostPort one, HostPort other) =>
        one.Port == other.Port
        && (IPAddress.TryParse(one.Host, out IPAddress? first) && IPAddress.TryParse(other.Host, out IPAddress? second)
            ? Plain(first).Equals(Plain(second))
            : string.Equals(one.Host.TrimEnd('.'), other.Host.TrimEnd('.'), StringComparison.OrdinalIgnoreCase));

    /// <summary>Whether the host is a wildcard, which can be listened on but not connected to.</summary>
    public static bool IsEveryAddress(HostPort address) =>
        IPAddress.TryParse(address.Host, out IPAddress? ip) && IsEveryAddress(ip);

    /// <inheritdoc cref="IsEveryAddress(HostPort)"/>
    public static bool IsEveryAddress(IPAddress ip) => Plain(ip).Equals(IPAddress.Any) || ip.Equals(IPAddress.IPv6Any);

    /// <summary>Whether only the machine itself can connect to it.</summary>
    public static bool IsLoopback(HostPort address) =>
        string.Equals(address.Host, "localhost", StringComparison.OrdinalIgnoreCase)
        || (IPAddress.TryParse(address.Host, out IPAddress? ip) && IPAddress.IsLoopback(Plain(ip)));

    /// <summary>Why others could not reach a node at its address, as the end of a sentence; null = they can.</summary>
    /// <param name="own">Where it says that it is.</param>
    /// <param name="others">Where others are.</param>
    public static string? FaultOf(HostPort own, IEnumerable<HostPort> others) =>
        IsEveryAddress(own)
            ? "an address that no other member can connect to; name the host at which they reach this node"
        : IsLoopback(own) && others.Where(other => !IsLoopback(other)).Select(other => $"{other}").FirstOrDefault()
            is { } far
            ? $"which only this machine can connect to, but other members are at {far}; name the host at which they "
                + "reach this node"
        : null;

    /// <summary>The IPv4 address that an IPv6 address stands for, if it does: <c>::ffff:127.0.0.1</c>.</summary>
    public static IPAddress Plain(IPAddress ip) => ip.IsIPv4MappedToIPv6 ? ip.MapToIPv4() : ip;

    /// <summary>What is wrong with a list, one sentence without its full stop for each.</summary>
    public static IEnumerable<string> FaultsOf(IReadOnlyList<Member> members)
    {
        for (int i = 0; i < members.Count; i++)
        {
            Member member = members[i];
            if (members.Take(i).Any(other => other.Name == member.Name))
            {
                yield return $"names two members '{member.Name}'";
            }

            if (IsEveryAddress(member.Address))
            {
                yield return
                    $"puts '{member.Name}' at {member.Address}, an address that no other member can connect to";
            }

            if (members.Take(i).FirstOrDefault(other => AreSame(other.Address, member.Address)) is { } neighbour
                && neighbour.Name != member.Name)
            {
                yield return $"puts '{neighbour.Name}' and '{member.Name}' at one address, {member.Address}";
            }
        }
    }
}
