using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Pinyon.Peering.Identity;

/// <summary>
/// A secret shared by all members, which authenticates their self-signed certificates with an HMAC so that the cluster
/// needs no CA.
/// </summary>
/// <remarks>
/// The HMAC covers the certificate's public key, and TLS proves that the peer has the matching private key. An attacker
/// who copies a certificate therefore cannot use it. The secret itself is never sent, so an attacker would have to
/// guess its 128 or more random bits.
/// </remarks>
internal sealed class ClusterSecret
{
    // The proof of membership is stored in a certificate extension:
    //
    //   | MAC, 32 bytes | name, UTF-8 |
    //
    //   MAC = HMAC-SHA256(key, length of the name u16, little endian | name | public key as SubjectPublicKeyInfo)
    //   key = HKDF-SHA256(secret, info "pinyon member 1")

    /// <summary>
    /// The object identifier of the certificate extension that holds the proof of membership. It is derived from a
    /// random UUID, under Microsoft's arc for that purpose. The standard arc 2.25 needs a 128-bit number, which not
    /// every certificate parser supports.
    /// </summary>
    public const string ProofOid = "1.2.840.113556.1.8000.2554.41119.14282.30228.18673.42044.14010742.4538727";

    private const int MinBytes = 16;
    private const int MaxNameBytes = 1024;

    private readonly byte[] _key;

    private ClusterSecret(byte[] secret) => _key = HKDF.DeriveKey(
        HashAlgorithmName.SHA256, secret, HMACSHA256.HashSizeInBytes, info: "pinyon member 1"u8.ToArray());

    /// <summary>
    /// Parses the contents of a secret file: one or two secrets, each a line of hexadecimal digits. A <c>#</c> starts a
    /// comment.
    /// </summary>
    /// <exception cref="InvalidDataException">
    /// The text is invalid. The message is a phrase intended to follow the file's name.
    /// </exception>
    public static IReadOnlyList<ClusterSecret> Parse(string text)
    {
        string[] lines = [.. TextDecoder.GetLinesWithoutComments(text).Where(line => line.Length > 0)];
        if (!lines.All(line => TextDecoder.IsValid(line))) throw new InvalidDataException(TextDecoder.InvalidText);
        if (lines.Length is 0 or > 2)
        {
            throw new InvalidDataException($"contains {lines.Length} secrets; expected one, or two during a rotation");
        }

        return [.. lines.Select(Read)];
    }

    /// <summary>
    /// Generates a key pair and a self-signed certificate. The certificate contains an HMAC made with this secret,
    /// which proves to other members that this node knows the secret.
    /// </summary>
    /// <param name="name">The member's name.</param>
    /// <param name="now">The current time. The certificate is valid from one day earlier.</param>
    public X509Certificate2 IssueCertificate(string name, DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=pinyon", key, HashAlgorithmName.SHA256);
        byte[] proof = [.. Sign(name, request.PublicKey), .. Encoding.UTF8.GetBytes(name)];
        request.CertificateExtensions.Add(new X509Extension(ProofOid, proof, critical: false));
        return request.CreateSelfSigned(now.AddDays(-1), now.AddYears(100));
    }

    /// <summary>
    /// Verifies that the HMAC in a certificate was made with this secret. Returns the member name in the certificate,
    /// or null if the HMAC is missing or invalid.
    /// </summary>
    public string? GetVerifiedName(X509Certificate2 certificate)
    {
        byte[]? proof = certificate.Extensions[ProofOid]?.RawData;
        if (proof is null || proof.Length - HMACSHA256.HashSizeInBytes is <= 0 or > MaxNameBytes) return null;
        string name = Encoding.UTF8.GetString(proof.AsSpan(HMACSHA256.HashSizeInBytes));
        byte[] expected = Sign(name, certificate.PublicKey);
        return CryptographicOperations.FixedTimeEquals(expected, proof.AsSpan(0, expected.Length)) ? name : null;
    }

    private static ClusterSecret Read(string line)
    {
        if (line.Length < 2 * MinBytes || line.Length % 2 != 0 || !line.All(char.IsAsciiHexDigit))
        {
            throw new InvalidDataException(
                $"must contain at least {2 * MinBytes} hexadecimal digits per line, as from 'openssl rand -hex 32'");
        }

        return new ClusterSecret(Convert.FromHexString(line));
    }

    private byte[] Sign(string name, PublicKey key)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(name);
        byte[] length = new byte[sizeof(ushort)];
        BinaryPrimitives.WriteUInt16LittleEndian(length, (ushort)bytes.Length);
        byte[] signed = [.. length, .. bytes, .. key.ExportSubjectPublicKeyInfo()];
        return HMACSHA256.HashData(_key, signed);
    }
}
