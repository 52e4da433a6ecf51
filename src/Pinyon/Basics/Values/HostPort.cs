using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;

namespace Pinyon.Membership;

/// <summary>
/// A host and a TCP port, written as <c>host:port</c>. An IPv6 address is enclosed in brackets, as in
/// <c>[::1]:7946</c>.
/// </summary>
public readonly record struct HostPort
{
    /// <summary>The maximum length of a DNS name, in characters.</summary>
    private const int MaxHostLength = 253;

    /// <summary>Creates an address without validating it.</summary>
    public HostPort(string host, int port)
    {
        Host = host;
        Port = port;
    }

    /// <summary>An ASCII host name, or an IP address without brackets.</summary>
    public string Host { get; init; }

    /// <summary>The TCP port, from 1 to 65535.</summary>
    public int Port { get; init; }

    /// <summary>Parses an address of the form <c>host:port</c> or <c>[IPv6 address]:port</c>.</summary>
    /// <param name="text">The text to parse.</param>
    /// <param name="result">The parsed address, or the default value if parsing fails.</param>
    /// <returns>True if <paramref name="text"/> contains a valid host and a port from 1 to 65535.</returns>
    public static bool TryParse([NotNullWhen(true)] string? text, out HostPort result)
    {
        result = default;
        int colon = text?.LastIndexOf(':') ?? -1;
        if (colon is <= 0 or > MaxHostLength || !TryParsePort(text.AsSpan(colon + 1), out int port))
        {
            return false;
        }

        string host = text![..colon];
        bool bracketed = host.StartsWith('[') && host.EndsWith(']');
        host = bracketed ? host[1..^1] : host;

        // Check the characters first, because Uri.CheckHostName also accepts characters that are invalid in a URL.
        bool hasValidCharacters =
            host.All(static character => char.IsAsciiLetterOrDigit(character) || "-._:%".Contains(character));
        UriHostNameType kind = hasValidCharacters ? Uri.CheckHostName(host) : UriHostNameType.Unknown;
        if (kind is UriHostNameType.Unknown or UriHostNameType.Basic) return false;
        if (bracketed != (kind is UriHostNameType.IPv6)) return false;

        result = new HostPort(host, port);
        return true;
    }

    /// <summary>Formats the address as <c>host:port</c>, with an IPv6 host in brackets.</summary>
    public override string ToString() =>
        Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]:{Port}" : $"{Host}:{Port}";

    private static bool TryParsePort(ReadOnlySpan<char> text, out int port) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out port)
            && port is >= 1 and <= IPEndPoint.MaxPort;
}
