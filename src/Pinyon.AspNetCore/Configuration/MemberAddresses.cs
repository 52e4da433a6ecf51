using System.Net;
using System.Net.Sockets;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>
/// Parses, compares and validates the network addresses of members. Different spellings of one address count as equal.
/// </summary>
internal static class MemberAddresses
{
    private const string Wildcard = "an address that no other member can connect to";

    /// <summary>Parses <c>HOST:PORT</c>, and passes the result to <paramref name="assign"/>.</summary>
    /// <returns>An error message, or null if the text is valid.</returns>
    public static string? Read(string text, Action<HostPort> assign)
    {
        if (!HostPort.TryParse(text, out HostPort address)) return DescribeInvalid(text);
        assign(address);
        return null;
    }

    /// <summary>
    /// Parses a member's <c>HOST:PORT</c> or <c>HOST:PORT@ZONE</c>, and passes the member to <paramref name="assign"/>.
    /// </summary>
    /// <returns>An error message, or null if the text is valid.</returns>
    public static string? ReadMember(string name, string text, Action<Member> assign)
    {
        string[] parts = text.Split('@', 2, StringSplitOptions.TrimEntries);

        // Redact the whole text, because the part before the @ may be a user and a password.
        if (!HostPort.TryParse(parts[0], out _)) return DescribeInvalid(text);

        string? zone = parts.ElementAtOrDefault(1);
        if (zone is not null && !Member.IsValidName(zone))
        {
            return $"the zone of '{name}' must have 1 to {Member.MaxNameLength} characters";
        }

        assign(new Member(name, parts[0]) { Zone = zone ?? "" });
        return null;
    }

    /// <summary>Parses an IPv4 address, a bracketed IPv6 address or <c>localhost</c>. Returns null otherwise.</summary>
    public static IPAddress? ParseIPAddress(string host)
    {
        if (host.Equals("localhost", StringComparison.OrdinalIgnoreCase)) return IPAddress.Loopback;
        bool isBracketed = host is ['[', .., ']'];
        string text = isBracketed ? host[1..^1] : host;
        if (text.Contains('[', StringComparison.Ordinal) || !IPAddress.TryParse(text, out IPAddress? ip)) return null;

        // Accept an IPv4 address only in its canonical form, because IPAddress.TryParse also reads "1" as 0.0.0.1 and
        // "0x7f.1" as 127.0.0.1. Accept an IPv6 address only in brackets.
        bool isValid = ip.AddressFamily is AddressFamily.InterNetworkV6 ? isBracketed : $"{ip}" == host;
        return isValid ? Unmap(ip) : null;
    }

    /// <summary>Returns true if two addresses are equal, such as <c>[::1]:1</c> and <c>[0::1]:1</c>.</summary>
    /// <remarks>Host names are not resolved, because they may resolve differently on other machines.</remarks>
    public static bool AreSame(HostPort left, HostPort right)
    {
        if (left.Port != right.Port) return false;
        return IPAddress.TryParse(left.Host, out IPAddress? first) && IPAddress.TryParse(right.Host, out var second)
            ? Unmap(first).Equals(Unmap(second))
            : string.Equals(left.Host.TrimEnd('.'), right.Host.TrimEnd('.'), StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Returns true for 0.0.0.0 and [::], which a node can listen on but nobody can connect to.</summary>
    public static bool IsWildcard(IPAddress ip) => Unmap(ip).Equals(IPAddress.Any) || ip.Equals(IPAddress.IPv6Any);

    public static bool IsLoopback(HostPort address) =>
        string.Equals(address.Host, "localhost", StringComparison.OrdinalIgnoreCase)
        || (IPAddress.TryParse(address.Host, out IPAddress? ip) && IPAddress.IsLoopback(Unmap(ip)));

    /// <summary>
    /// Returns a clause for an error message that explains why members at the <paramref name="others"/> addresses
    /// cannot connect to <paramref name="own"/>, or null if they can.
    /// </summary>
    public static string? ExplainUnreachable(HostPort own, IEnumerable<HostPort> others)
    {
        if (IsWildcard(own)) return Wildcard;
        HostPort[] remote = [.. others.Where(other => !IsLoopback(other))];
        return IsLoopback(own) && remote.Length > 0
            ? $"which only this machine can connect to, but other members are at {remote[0]}"
            : null;
    }

    /// <summary>Returns an error for each duplicate name, duplicate address or wildcard in a member list.</summary>
    public static IEnumerable<string> FindConflicts(IReadOnlyList<Member> members)
    {
        foreach ((int index, Member member) in members.Index())
        {
            IEnumerable<Member> earlier = members.Take(index);
            if (earlier.Any(other => other.Name == member.Name)) yield return $"names two members '{member.Name}'";
            if (IsWildcard(member.Address)) yield return $"puts '{member.Name}' at {member.Address}, {Wildcard}";

            Member? duplicate = earlier.FirstOrDefault(other => AreSame(other.Address, member.Address));
            if (duplicate is not null && duplicate.Name != member.Name)
            {
                yield return $"puts '{duplicate.Name}' and '{member.Name}' at one address, {member.Address}";
            }
        }
    }

    private static string DescribeInvalid(string text) =>
        $"'{SecretRedactor.Redact(text)}' is not an address of the form HOST:PORT";

    private static bool IsWildcard(HostPort address) => IPAddress.TryParse(address.Host, out var ip) && IsWildcard(ip);

    /// <summary>Converts an IPv4-mapped IPv6 address such as <c>::ffff:127.0.0.1</c> to IPv4.</summary>
    private static IPAddress Unmap(IPAddress ip) => ip.IsIPv4MappedToIPv6 ? ip.MapToIPv4() : ip;
}
