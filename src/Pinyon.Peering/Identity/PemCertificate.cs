using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Pinyon.Peering.Identity;

/// <summary>Loads a certificate and its private key from PEM data.</summary>
internal static class PemCertificate
{
    /// <summary>Creates a TLS certificate context from the contents of two PEM files.</summary>
    /// <param name="certificate">The PEM data of the certificate, followed by any intermediate certificates.</param>
    /// <param name="key">The PEM data of the private key.</param>
    /// <exception cref="CryptographicException">The PEM data cannot be parsed.</exception>
    /// <exception cref="InvalidDataException">A file cannot be decoded, or the key is another one's.</exception>
    public static SslStreamCertificateContext Read(byte[] certificate, byte[] key)
    {
        string text = Decode(certificate, "the certificate");
        X509Certificate2Collection intermediates = [];
        intermediates.ImportFromPem(text);
        try
        {
            var leaf = X509Certificate2.CreateFromPem(text, Decode(key, "the private key"));
            return SslStreamCertificateContext.Create(
                TlsPlatform.PrepareCertificate(leaf), intermediates, offline: true);
        }
        catch (ArgumentException exception)
        {
            throw new InvalidDataException("the private key does not match the certificate", exception);
        }
    }

    /// <summary>Returns the CA certificates in the contents of a PEM file.</summary>
    /// <exception cref="CryptographicException">The PEM data cannot be parsed.</exception>
    /// <exception cref="InvalidDataException">The file cannot be decoded.</exception>
    public static X509Certificate2Collection ReadAuthorities(byte[] file)
    {
        X509Certificate2Collection authorities = [];
        authorities.ImportFromPem(Decode(file, "the CA certificate"));
        return authorities;
    }

    /// <summary>Returns the earliest expiration time of a certificate and its intermediate certificates.</summary>
    public static DateTimeOffset GetExpiry(SslStreamCertificateContext chain) =>
        chain.IntermediateCertificates.Append(chain.TargetCertificate).Min(GetExpiry);

    /// <summary>Returns the expiration time of a certificate in UTC.</summary>
    public static DateTimeOffset GetExpiry(X509Certificate2 certificate) => new(certificate.NotAfter.ToUniversalTime());

    private static string Decode(byte[] file, string subject)
    {
        // The text around PEM data is a comment, which may have any encoding.
        string text = TextDecoder.Decode(file);
        return TextDecoder.IsValid(text) || PemEncoding.TryFind(text, out _)
            ? text
            : throw new InvalidDataException($"{subject} {TextDecoder.InvalidText} text in PEM format");
    }
}
