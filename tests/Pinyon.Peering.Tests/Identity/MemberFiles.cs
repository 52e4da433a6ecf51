using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Identity;

/// <summary>The identity files of one member, in a directory of their own.</summary>
internal sealed class MemberFiles : IDisposable
{
    public const string Secret = "00112233445566778899aabbccddeeff";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon");

    public string SecretFile => PathOf("secret");

    public PeerCertificateFiles Certificate => new(PathOf("member.pem"), PathOf("member.key"), PathOf("ca.pem"));

    public static PeerIdentity WithSecret(string name, params string[] secrets)
    {
        using var files = new MemberFiles();
        File.WriteAllLines(files.SecretFile, secrets);
        return PeerIdentity.FromSecret(name, files.SecretFile, time: new ManualTimeProvider());
    }

    public void WriteCertificate(X509Certificate2 certificate)
    {
        using ECDsa key = certificate.GetECDsaPrivateKey()!;
        File.WriteAllText(Certificate.Certificate, certificate.ExportCertificatePem());
        File.WriteAllText(Certificate.Key, key.ExportPkcs8PrivateKeyPem());
    }

    public void WriteAuthorities(params TestAuthority[] authorities) =>
        File.WriteAllLines(Certificate.CaCertificate, authorities.Select(authority => authority.Pem));

    public void Dispose() => _directory.Delete(recursive: true);

    private string PathOf(string file) => Path.Combine(_directory.FullName, file);
}
