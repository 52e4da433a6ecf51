using System.Collections.Immutable;

namespace Pinyon.Server.Configuration.Values;

/// <summary>The settings for TLS and access control on the HTTP endpoints.</summary>
/// <param name="Certificate">The node's TLS certificate, or null if connections are not encrypted.</param>
/// <param name="TokensFile">The full path of the token file, or null if clients do not authenticate.</param>
/// <param name="AllowedHosts">The host name patterns of <c>--allowed-hosts</c>; empty if the flag is not set.</param>
/// <param name="AllowsLeave">Whether clients may stop the node with <c>POST /leavez</c>.</param>
internal sealed record HttpSecurity(
    HttpCertificateFiles? Certificate, string? TokensFile, ImmutableArray<string> AllowedHosts, bool AllowsLeave)
{
    /// <summary>Whether all client ports refuse clients with public addresses, apart from health probes.</summary>
    public bool RefusesPublicClients { get; init; }

    /// <summary>Whether only a connection's address makes a client public, and not the headers of a proxy.</summary>
    public bool IgnoresForwardedHeaders { get; init; }
}

/// <summary>The full paths of the PEM files for TLS on the HTTP endpoints.</summary>
/// <param name="Certificate">The certificate, followed by any intermediate certificates.</param>
/// <param name="Key">The certificate's private key.</param>
internal sealed record HttpCertificateFiles(string Certificate, string Key);
