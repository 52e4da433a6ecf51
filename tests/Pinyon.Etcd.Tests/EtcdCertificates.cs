using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Pinyon.Etcd.Tests;

/// <summary>A CA, a certificate for etcd and one for its clients, as PEM files.</summary>
internal sealed class EtcdCertificates : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-etcd-certs-");

    private readonly DateTimeOffset _now = TimeProvider.System.GetUtcNow();
    private readonly X509Certificate2 _authority;

    public EtcdCertificates()
    {
        using var key = RSA.Create(2048);
        var request = new CertificateRequest("CN=ca", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        _authority = request.CreateSelfSigned(_now.AddDays(-2), _now.AddDays(2));
        File.WriteAllText(Authority, _authority.ExportCertificatePem());
        Write("server", TimeSpan.FromDays(1));
        Write("client", TimeSpan.FromDays(1));
    }

    public string Authority => PathOf("ca.pem");

    public string ClientCertificate => PathOf("client.pem");

    public string ClientKey => PathOf("client.key");

    public string[] ForServer() =>
    [
        "--client-cert-auth", "--trusted-ca-file", Authority, "--cert-file", PathOf("server.pem"), "--key-file",
        PathOf("server.key"),
    ];

    public string[] ForControl() => ["--cacert", Authority, "--cert", ClientCertificate, "--key", ClientKey];

    /// <summary>Writes a certificate and its key, replacing the previous ones.</summary>
    /// <param name="name">The subject: <c>server</c> or <c>client</c>.</param>
    /// <param name="left">
    /// The time until the certificate expires. A negative value creates an expired certificate.
    /// </param>
    public void Write(string name, TimeSpan left) => Write(name, left, _authority);

    /// <summary>Replaces the client's certificate with one from an intermediate CA, followed by that CA's.</summary>
    public void WriteClientChain()
    {
        using var key = RSA.Create(2048);
        var request = new CertificateRequest("CN=issuer", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        using X509Certificate2 issued = request.Create(_authority, _now.AddDays(-2), _now.AddDays(2), [1]);
        using X509Certificate2 intermediate = issued.CopyWithPrivateKey(key);
        Write("client", TimeSpan.FromDays(1), intermediate);
        File.AppendAllText(ClientCertificate, $"\n{intermediate.ExportCertificatePem()}");
    }

    public void Dispose()
    {
        _authority.Dispose();
        _directory.Delete(recursive: true);
    }

    private void Write(string name, TimeSpan left, X509Certificate2 issuer)
    {
        using var key = RSA.Create(2048);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using X509Certificate2 certificate =
            request.Create(issuer, _now.AddDays(-1), _now + left, RandomNumberGenerator.GetBytes(8));
        File.WriteAllText(PathOf($"{name}.pem"), certificate.ExportCertificatePem());
        File.WriteAllText(PathOf($"{name}.key"), key.ExportPkcs8PrivateKeyPem());
    }

    private string PathOf(string file) => Path.Combine(_directory.FullName, file);
}
