using System.Net;
using Microsoft.Extensions.Primitives;

namespace Pinyon.Server.Access;

/// <summary>Finds public clients in the headers <c>X-Forwarded-For</c> and <c>Forwarded</c> (RFC 7239).</summary>
/// <remarks>
/// A client can forge these headers, so they may refuse a request but never admit one. A proxy appends to what its
/// client has sent. Separators therefore count even inside quotes, or an open quote could hide the appended address.
/// </remarks>
internal static class ForwardedHeaderParser
{
    /// <summary>Returns whether any line of a header names a client with a public address.</summary>
    /// <param name="lines">The values of the header.</param>
    /// <param name="prefix">The text that precedes each client's address.</param>
    public static bool HasPublicClient(StringValues lines, string prefix)
    {
        foreach (ReadOnlySpan<char> line in lines)
        {
            foreach (Range range in line.SplitAny(",; \t"))
            {
                if (!line[range].StartsWith(prefix, StringComparison.OrdinalIgnoreCase)) continue;
                if (PublicClientDetector.IsPublic(ParseClient(line[range][prefix.Length..].Trim('"')))) return true;
            }
        }

        return false;
    }

    // Returns the address without its port, or null for a name such as "unknown".
    private static IPAddress? ParseClient(ReadOnlySpan<char> text) =>
        ParseAddress(text) ?? ParseAddress(text[..Math.Max(text.LastIndexOf(':'), 0)]);

    // IPAddress would also take a plain number for an address.
    private static IPAddress? ParseAddress(ReadOnlySpan<char> text) =>
        text.ContainsAny('.', ':') && IPAddress.TryParse(text, out IPAddress? address) ? address : null;
}
