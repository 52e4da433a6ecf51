namespace Pinyon.Server.Configuration.Values;

/// <summary>The full paths of the PEM files for TLS on the HTTP endpoints.</summary>
/// <param name="Certificate">The certificate, followed by any intermediate certificates.</param>
/// <param name="Key">The certificate's private key.</param>
internal sealed record HttpCertificateFiles(string Certificate, string Key);
