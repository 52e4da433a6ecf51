using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Pinyon.Peering.Identity;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Identity;

public sealed class CaCredentialsTests : IDisposable
{
    private readonly TestAuthority _authority = new();
    private readonly TestAuthority _other = new();

    public void Dispose()
    {
        _authority.Dispose();
        _other.Dispose();
    }

    [Theory]
    [InlineData("node1", false, -1, 1, null)]
    [InlineData("node1", false, -9, -1, "not valid")]
    [InlineData("node1", false, 1, 9, "not valid")]
    [InlineData("node1", true, -1, 1, "not valid")]
    [InlineData(null, false, -1, 1, "no DNS name")]
    public void A_valid_certificate_yields_its_name_and_an_invalid_one_is_rejected(
        string? name, bool isOfAnotherCa, int from, int to, string? words)
    {
        CaCredentials credentials = Read("node9", _authority.Issue("node9"));
        using X509Certificate2 shown = (isOfAnotherCa ? _other : _authority).Issue(name, from, to);
        using var chain = new X509Chain { ChainPolicy = credentials.CreateChainPolicy() };
        chain.Build(shown);

        if (words is null)
        {
            credentials.GetVerifiedNames(shown, chain).ShouldBe([name!]);
        }
        else
        {
            Should.Throw<PeerCertificateException>(() => credentials.GetVerifiedNames(shown, chain))
                .Message.ShouldContain(words);
        }
    }

    [Theory]
    [InlineData("node1", -1, 1, "is for node1, not for node9")]
    [InlineData("node9", -9, -1, "members would refuse this node")]
    public void Loading_a_certificate_that_peers_would_reject_throws(string name, int from, int to, string words) =>
        Should.Throw<InvalidDataException>(() => Read("node9", _authority.Issue(name, from, to)))
            .Message.ShouldContain(words);

    private CaCredentials Read(string name, X509Certificate2 own)
    {
        using ECDsa key = own.GetECDsaPrivateKey()!;
        return CaCredentials.Read(
            name, Bytes(own.ExportCertificatePem()), Bytes(key.ExportPkcs8PrivateKeyPem()), Bytes(_authority.Pem));
    }

    private static byte[] Bytes(string text) => Encoding.ASCII.GetBytes(text);
}
