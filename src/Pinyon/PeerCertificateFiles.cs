namespace Pinyon.Advanced;

/// <summary>The paths of the PEM files that a member uses for mutual TLS with other members.</summary>
/// <param name="Certificate">The file with the member's certificate, followed by any intermediate certificates.</param>
/// <param name="Key">The file with the certificate's private key.</param>
/// <param name="CaCertificate">
/// The file with the CA certificate. During a CA rotation it contains both the old and the new one.
/// </param>
public sealed record PeerCertificateFiles(string Certificate, string Key, string CaCertificate);
