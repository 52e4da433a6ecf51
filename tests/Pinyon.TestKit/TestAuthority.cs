using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Pinyon.Peering.Identity;

namespace Pinyon.TestKit;

/// <summary>A certificate authority that issues certificates for tests.</summary>
internal sealed class TestAuthority : IDisposable
{
    public static readonly DateTimeOffset Now = TimeProvider.System.GetUtcNow();

    private readonly ECDsa _key = ECDsa.Create(ECCurve.NamedCurves.nistP256);

    public TestAuthority()
    {
        var request = new CertificateRequest("CN=authority", _key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        Certificate = request.CreateSelfSigned(Now.AddDays(-100), Now.AddDays(100));
    }

    public X509Certificate2 Certificate { get; }

    public string Pem => Certificate.ExportCertificatePem();

    /// <summary>Issues a certificate.</summary>
    /// <param name="name">The DNS name, or null for none.</param>
    /// <param name="from">The start of the validity period, in days from now.</param>
    /// <param name="to">The end of the validity period, in days from now.</param>
    public X509Certificate2 Issue(string? name, int from = -1, int to = 1)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=member", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        if (name is not null) names.AddDnsName(name);
        if (name is not null) request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
            Certificate, includeKeyIdentifier: true, includeIssuerAndSerial: false));
        byte[] serial = Guid.NewGuid().ToByteArray();
        serial[0] = 1;
        using X509Certificate2 issued = request.Create(Certificate, Now.AddDays(from), Now.AddDays(to), serial);
        return issued.CopyWithPrivateKey(key);
    }

    /// <summary>Issues a certificate for a TLS server in this process. Its key may not be exportable.</summary>
    public X509Certificate2 IssueForTls(string name) => TlsPlatform.PrepareCertificate(Issue(name));

    public void Dispose()
    {
        Certificate.Dispose();
        _key.Dispose();
    }
}
