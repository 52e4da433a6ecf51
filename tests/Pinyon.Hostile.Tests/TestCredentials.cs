using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Pinyon.TestKit;

namespace Pinyon.Hostile.Tests;

/// <summary>The files of a secured node: one token with all permissions, a peer secret and a certificate.</summary>
internal sealed class TestCredentials : IDisposable
{
    public const string Token = "valid-token";
    public const string Header = $"Authorization: Bearer {Token}";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-credentials-");

    public TestCredentials()
    {
        string hash = Convert.ToHexString(SHA256.HashData(Encoding.ASCII.GetBytes(Token)));
        TokenFlags =
        [
            "--tokens", Write("tokens", $"app read,write,admin {hash}"), "--peer-secret-file", Write("secret", hash),
        ];
        using var authority = new TestAuthority();
        using X509Certificate2 certificate = authority.Issue("localhost");
        TlsFlags =
        [
            "--http-cert", Write("http.pem", certificate.ExportCertificatePem()),
            "--http-key", Write("http.key", certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem()),
        ];
    }

    /// <summary>The flags that require the token from clients, and the secret from members.</summary>
    public string[] TokenFlags { get; }

    public string[] TlsFlags { get; }

    public void Dispose() => _directory.Delete(recursive: true);

    private string Write(string name, string content)
    {
        string path = Path.Combine(_directory.FullName, name);
        File.WriteAllText(path, content);
        return path;
    }
}
