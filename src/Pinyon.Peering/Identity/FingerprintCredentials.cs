using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Pinyon.Peering.Identity;

/// <summary>
/// Credentials without a secret: a self-signed certificate of this process, and the fingerprints of the certificates
/// that it trusts. See docs/internals/decisions.md#database-discovery.
/// </summary>
/// <remarks>
/// Trust is only ever added, so the instance need not be replaced, which would reopen every connection.
/// </remarks>
internal sealed class FingerprintCredentials : PeerCredentials
{
    /// <summary>The most fingerprints to remember. The one that was confirmed longest ago is forgotten first.</summary>
    public const int MaxFingerprints = 10_000;

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<string, (string Name, long Sequence)> _trusted = new(StringComparer.Ordinal);
    private long _sequence;

    /// <summary>Generates a key pair and its certificate, which is valid from one day before the given time.</summary>
    public FingerprintCredentials(DateTimeOffset now)
        : base(SslStreamCertificateContext.Create(CreateCertificate(now), null, offline: true), authorities: []) =>
        Fingerprint = GetFingerprint(LocalCertificate.TargetCertificate);

    /// <summary>The SHA-256 hash of this process's certificate, in 64 hexadecimal digits.</summary>
    public string Fingerprint { get; }

    /// <summary>Called when a handshake is refused. It must not block.</summary>
    /// <remarks>
    /// A handshake never waits for the database: it refuses an unknown certificate, and this callback schedules a read.
    /// </remarks>
    public Action? OnUnknownCertificate { get; set; }

    /// <summary>Returns the SHA-256 hash of a certificate, in 64 hexadecimal digits.</summary>
    public static string GetFingerprint(X509Certificate certificate) =>
        certificate.GetCertHashString(HashAlgorithmName.SHA256);

    /// <summary>Accepts the certificate with a fingerprint as that of the member with a name.</summary>
    public void Trust(string fingerprint, string name)
    {
        using (_lock.Enter())
        {
            _trusted[fingerprint] = (name, ++_sequence);
            if (_trusted.Count > MaxFingerprints) _trusted.Remove(_trusted.MinBy(each => each.Value.Sequence).Key);
        }
    }

    public override IReadOnlyList<string> GetVerifiedNames(X509Certificate2 certificate, X509Chain chain)
    {
        string fingerprint = GetFingerprint(certificate);
        using (_lock.Enter())
        {
            if (_trusted.TryGetValue(fingerprint, out var member)) return [member.Name];
        }

        OnUnknownCertificate?.Invoke();
        throw new PeerCertificateException("this node has not read its certificate's fingerprint from the database")
        {
            IsRoutine = true,
        };
    }

    private static X509Certificate2 CreateCertificate(DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=pinyon", key, HashAlgorithmName.SHA256);
        return TlsPlatform.PrepareCertificate(request.CreateSelfSigned(now.AddDays(-1), now.AddYears(100)));
    }
}
