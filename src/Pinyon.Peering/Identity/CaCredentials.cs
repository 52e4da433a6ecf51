using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace Pinyon.Peering.Identity;

/// <summary>
/// Credentials based on a certificate issued by the cluster's CA. Any node with a valid certificate from that CA is
/// accepted as a member.
/// </summary>
internal sealed class CaCredentials : PeerCredentials
{
    private CaCredentials(SslStreamCertificateContext localCertificate, X509Certificate2Collection authorities)
        : base(localCertificate, authorities)
    {
        DateTimeOffset chainExpiry = PemCertificate.GetExpiry(localCertificate);
        DateTimeOffset authorityExpiry = authorities.Select(PemCertificate.GetExpiry).DefaultIfEmpty().Max();
        Expiry = chainExpiry < authorityExpiry ? chainExpiry : authorityExpiry;
    }

    /// <summary>When this node's certificate, an intermediate certificate or the newest CA expires.</summary>
    public DateTimeOffset Expiry { get; }

    /// <summary>
    /// Parses the credentials from PEM data, and verifies that other members would accept the certificate.
    /// </summary>
    /// <param name="name">This member's name, which must be a DNS name in the certificate.</param>
    /// <param name="certificate">The PEM data of the certificate, followed by any intermediate certificates.</param>
    /// <param name="key">The PEM data of the certificate's private key.</param>
    /// <param name="authorities">The PEM data of the CA certificate, or of two during a CA rotation.</param>
    /// <exception cref="InvalidDataException">Other members would reject the certificate.</exception>
    /// <exception cref="System.Security.Cryptography.CryptographicException">The PEM data cannot be parsed.</exception>
    public static CaCredentials Read(string name, byte[] certificate, byte[] key, byte[] authorities)
    {
        X509Certificate2Collection roots = PemCertificate.ReadAuthorities(authorities);
        var credentials = new CaCredentials(PemCertificate.Read(certificate, key), roots);
        credentials.ValidateLocalCertificate(name);
        return credentials;
    }

    public override IReadOnlyList<string> GetVerifiedNames(X509Certificate2 certificate, X509Chain chain)
    {
        if (chain.ChainStatus.Length > 0)
        {
            IEnumerable<string> errors = chain.ChainStatus.Select(status => status.StatusInformation.Trim());
            throw new PeerCertificateException(
                $"its certificate is not valid: {string.Join(", ", errors.Distinct())}");
        }

        string[] names = [.. certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>()
            .SelectMany(extension => extension.EnumerateDnsNames())];
        return names.Length > 0 ? names : throw new PeerCertificateException("its certificate has no DNS name");
    }

    /// <summary>
    /// Validates this node's own certificate as other members would, so that a bad certificate is reported when it is
    /// loaded rather than on every connection.
    /// </summary>
    private void ValidateLocalCertificate(string name)
    {
        using var chain = new X509Chain { ChainPolicy = CreateChainPolicy() };
        chain.ChainPolicy.ExtraStore.AddRange(LocalCertificate.IntermediateCertificates.ToArray());
        chain.Build(LocalCertificate.TargetCertificate);
        try
        {
            string[] names = [.. GetVerifiedNames(LocalCertificate.TargetCertificate, chain)];
            if (!names.Contains(name, StringComparer.OrdinalIgnoreCase))
            {
                throw new InvalidDataException($"the certificate is for {string.Join(", ", names)}, not for {name}");
            }
        }
        catch (PeerCertificateException exception)
        {
            throw new InvalidDataException($"members would refuse this node: {exception.Message}", exception);
        }
    }
}
