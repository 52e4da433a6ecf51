using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Pinyon.Peering.Identity;

/// <summary>
/// A pair of this node's TLS certificate and the rules for validating other members' certificates.
/// </summary>
/// <param name="localCertificate">This node's certificate.</param>
/// <param name="authorities">The cluster's CA certificates. Empty if the cluster has no CA.</param>
internal abstract class PeerCredentials(
    SslStreamCertificateContext localCertificate, X509Certificate2Collection authorities)
{
    public SslStreamCertificateContext LocalCertificate => localCertificate;

    /// <summary>
    /// Creates the policy with which .NET builds a remote certificate's chain before <see cref="GetVerifiedNames"/> is
    /// called. The policy trusts only the cluster's CAs.
    /// </summary>
    public X509ChainPolicy CreateChainPolicy()
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            // Never download missing certificates of the chain. The URLs come from the untrusted certificate, so its
            // sender could make this node contact any host.
            DisableCertificateDownloads = true,
        };
        policy.CustomTrustStore.AddRange(authorities);
        return policy;
    }

    /// <summary>Returns whether a certificate belongs to a member.</summary>
    /// <param name="encodedChain">The certificate and then its issuers, each in DER encoding.</param>
    public bool Accepts(byte[][] encodedChain)
    {
        X509Certificate2[] certificates = Array.ConvertAll(encodedChain, X509CertificateLoader.LoadCertificate);
        using var chain = new X509Chain { ChainPolicy = CreateChainPolicy() };
        try
        {
            chain.ChainPolicy.ExtraStore.AddRange(certificates);
            chain.Build(certificates[0]);
            return GetVerifiedNames(certificates[0], chain).Count > 0;
        }
        catch (Exception exception) when (exception is PeerCertificateException or CryptographicException)
        {
            return false;
        }
        finally
        {
            Array.ForEach(certificates, static certificate => certificate.Dispose());
        }
    }

    /// <summary>Validates a remote certificate and returns the member names that it authenticates.</summary>
    /// <param name="certificate">
    /// The remote certificate. TLS has already verified that the peer has its private key.
    /// </param>
    /// <param name="chain">The certificate's chain, built with the policy from <see cref="CreateChainPolicy"/>.</param>
    /// <exception cref="PeerCertificateException">
    /// The certificate does not belong to a member. The message is a phrase intended to be appended to another message.
    /// </exception>
    public abstract IReadOnlyList<string> GetVerifiedNames(X509Certificate2 certificate, X509Chain chain);
}
