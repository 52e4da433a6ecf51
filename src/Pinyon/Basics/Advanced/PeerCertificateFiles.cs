namespace Pinyon.Advanced;

/// <summary>The paths of the PEM files that a member uses for mutual TLS with other members.</summary>
public sealed record PeerCertificateFiles
{
    /// <summary>Creates the set of files from their paths.</summary>
    public PeerCertificateFiles(string certificate, string key, string caCertificate)
    {
        Certificate = certificate;
        Key = key;
        CaCertificate = caCertificate;
    }

    /// <summary>The file with the member's certificate, followed by any intermediate certificates.</summary>
    public string Certificate { get; init; }

    /// <summary>The file with the certificate's private key.</summary>
    public string Key { get; init; }

    /// <summary>
    /// The file with the CA certificate. During a CA rotation it contains both the old and the new one.
    /// </summary>
    public string CaCertificate { get; init; }
}
