using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Pinyon.Peering.Identity;

/// <summary>Loads a certificate and its private key from PEM data.</summary>
internal static class PemCertificate
{
    /// <summary>Creates a TLS certificate context from the contents of two PEM files.</summary>
    /// <param name="certificate">The PEM data of the certificate, followed by any intermediate certificates.</param>
    /// <param name="key">The PEM data of the private key.</param>
    /// <exception cref="System.Security.Cryptography.CryptographicException">The PEM data cannot be parsed.</exception>
    /// <exception cref="InvalidDataException">The private key does not match the certificate.</exception>
    public static SslStreamCertificateContext Read(byte[] certificate, byte[] key)
    {
        string text = Encoding.ASCII.GetString(certificate);
        X509Certificate2Collection intermediates = [];
        intermediates.ImportFromPem(text);
        try
        {
            var leaf = X509Certificate2.CreateFromPem(text, Encoding.ASCII.GetString(key));
            return SslStreamCertificateContext.Create(
                TlsPlatform.PrepareCertificate(leaf), intermediates, offline: true);
        }
        catch (ArgumentException exception)
        {
            throw new InvalidDataException("the private key does not match the certificate", exception);
        }
    }

    /// <summary>Returns the earliest expiration time of a certificate and its intermediate certificates.</summary>
    public static DateTimeOffset GetExpiry(SslStreamCertificateContext chain) =>
        chain.IntermediateCertificates.Append(chain.TargetCertificate).Min(GetExpiry);

    /// <summary>Returns the expiration time of a certificate in UTC.</summary>
    public static DateTimeOffset GetExpiry(X509Certificate2 certificate) => new(certificate.NotAfter.ToUniversalTime());
}
