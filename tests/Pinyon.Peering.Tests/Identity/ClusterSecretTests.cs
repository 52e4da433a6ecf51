using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Pinyon.Peering.Identity;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Identity;

public sealed class ClusterSecretTests
{
    private const string One = "00112233445566778899aabbccddeeff";
    private const string Other = "00112233445566778899aabbccddee00";

    [Theory]
    [InlineData(One, 1)]
    [InlineData($"# ours\n\n {One} # since May\r\n{Other}\n", 2)]
    public void Parse_reads_one_secret_per_line(string text, int count) =>
        ClusterSecret.Parse(text).Count.ShouldBe(count);

    [Theory]
    [InlineData("", "contains 0 secrets")]
    [InlineData($"{One}\n{One}\n{One}", "contains 3 secrets")]
    [InlineData("00112233445566778899aabbccddee", "at least 32 hexadecimal digits")]
    [InlineData("correct horse battery staple, and more words", "at least 32 hexadecimal digits")]
    [InlineData($"{One}a", "hexadecimal digits")]
    public void The_error_for_an_invalid_secret_says_what_is_expected(string text, string words) =>
        Should.Throw<InvalidDataException>(() => ClusterSecret.Parse(text)).Message.ShouldContain(words);

    [Theory]
    [InlineData("node1")]
    [InlineData("a name of other letters: é, 節点")]
    public void A_certificate_verifies_only_with_the_secret_that_issued_it(string name)
    {
        using X509Certificate2 certificate = Secret(One).IssueCertificate(name, TestAuthority.Now);

        Secret(One).GetVerifiedName(certificate).ShouldBe(name);
        Secret(Other).GetVerifiedName(certificate).ShouldBeNull();
    }

    [Fact]
    public void A_proof_made_for_another_key_or_name_fails_verification()
    {
        using X509Certificate2 seen = Secret(One).IssueCertificate("node1", TestAuthority.Now);
        byte[] proof = seen.Extensions[ClusterSecret.ProofOid]!.RawData;
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using ECDsa same = seen.GetECDsaPrivateKey()!;

        using X509Certificate2 copy = WithProof(same, proof);
        using X509Certificate2 replayed = WithProof(key, proof);
        using X509Certificate2 renamed = WithProof(same, [.. proof[..^1], (byte)'2']);
        using X509Certificate2 cut = WithProof(same, proof[..32]);
        using X509Certificate2 none = new TestAuthority().Issue("node1");

        Secret(One).GetVerifiedName(copy).ShouldBe("node1");
        new[] { replayed, renamed, cut, none }.Select(Secret(One).GetVerifiedName).ShouldAllBe(name => name == null);
    }

    private static ClusterSecret Secret(string text) => ClusterSecret.Parse(text).Single();

    private static X509Certificate2 WithProof(ECDsa key, byte[] proof)
    {
        var request = new CertificateRequest("CN=pinyon", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509Extension(ClusterSecret.ProofOid, proof, critical: false));
        return request.CreateSelfSigned(TestAuthority.Now.AddDays(-1), TestAuthority.Now.AddDays(1));
    }
}
