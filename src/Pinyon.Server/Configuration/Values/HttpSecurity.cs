namespace Pinyon.Server.Configuration.Values;

/// <summary>The files for TLS and client authentication on the HTTP endpoints.</summary>
/// <param name="Certificate">The node's TLS certificate, or null if connections are not encrypted.</param>
/// <param name="TokensFile">The full path of the token file, or null if every client has all permissions.</param>
internal sealed record HttpSecurity(HttpCertificateFiles? Certificate, string? TokensFile);
