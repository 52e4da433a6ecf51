using System.Collections.Immutable;
using System.Net;

namespace Pinyon.Server.Access;

/// <summary>Decides which values of the <c>Host</c> header an HTTP listener accepts.</summary>
/// <remarks>
/// The check prevents DNS rebinding: a web site points its own DNS name at the node's address, and the browser then
/// treats the node as part of that site. IP addresses and the names that no site can register, such as
/// <c>localhost</c>, are always accepted.
/// </remarks>
/// <param name="patterns">
/// The other accepted names. <c>*.example.com</c> matches all subdomains, and <c>*</c> matches every name.
/// </param>
/// <param name="allowsSingleLabels">
/// Whether names without a dot, such as those of Compose services, are accepted. A web site cannot register one.
/// </param>
internal sealed class HostFilter(ImmutableArray<string> patterns, bool allowsSingleLabels = false)
{
    public const string PatternForm = "host names without a port, such as cache.example.com, *.example.com or *";

    public const string RefusalMessage =
        "This node does not accept the name in the Host header. Use localhost or an IP address, or add the name to the "
        + "node's --allowed-hosts.";

    /// <summary>The names of the local machine, on that machine and in Docker's and Podman's containers.</summary>
    private static readonly string[] LocalNames =
        ["localhost", "host.docker.internal", "gateway.docker.internal", "host.containers.internal"];

    public static HostFilter AllowAll { get; } = new(["*"]);

    /// <summary>
    /// Creates the filter for a listener. Without <paramref name="patterns"/>, a listener with tokens accepts every
    /// name, because a foreign page has no token.
    /// </summary>
    public static HostFilter Create(IPAddress listener, bool hasTokens, ImmutableArray<string> patterns)
    {
        if (hasTokens) return patterns.Length > 0 ? new HostFilter(patterns) : AllowAll;
        return new HostFilter(patterns, allowsSingleLabels: !IPAddress.IsLoopback(listener));
    }

    /// <summary>Returns true if the text has the form that <see cref="PatternForm"/> describes.</summary>
    public static bool IsValidPattern(string text)
    {
        string name = text.StartsWith("*.", StringComparison.Ordinal) ? text[2..] : text;
        return text is "*" || HostPort.TryParse($"{name}:1", out _);
    }

    /// <summary>Returns true if the listener accepts a request with the given <c>Host</c> header.</summary>
    /// <param name="header">The header, with an optional port. It is empty if an HTTP/1.0 client sent none.</param>
    public bool Allows(ReadOnlySpan<char> header)
    {
        if (header.IsEmpty) return true;
        if (allowsSingleLabels && !header.Contains('.')) return true;
        int colon = header.LastIndexOf(':');
        bool hasPort = colon > header.LastIndexOf(']');
        ReadOnlySpan<char> host = (hasPort ? header[..colon] : header).TrimEnd('.');
        return MatchesAny(patterns.AsSpan(), host) || MatchesAny(LocalNames, host) || IPAddress.IsValid(host);
    }

    private static bool MatchesAny(ReadOnlySpan<string> patterns, ReadOnlySpan<char> host)
    {
        foreach (string pattern in patterns)
        {
            if (Matches(pattern, host)) return true;
        }

        return false;
    }

    private static bool Matches(ReadOnlySpan<char> pattern, ReadOnlySpan<char> host) => pattern is ['*', ..]
        ? host.EndsWith(pattern[1..].TrimEnd('.'), StringComparison.OrdinalIgnoreCase)
        : host.Equals(pattern.TrimEnd('.'), StringComparison.OrdinalIgnoreCase);
}
