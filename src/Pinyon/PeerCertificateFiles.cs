namespace Pinyon;

/// <summary>The PEM files of a member's certificate.</summary>
/// <param name="Certificate">The certificate, followed by those between it and the CA, if there are any.</param>
/// <param name="Key">Its private key.</param>
/// <param name="Authority">The CA; two, while the cluster changes from one to the other.</param>
public sealed record PeerCertificateFiles(string Certificate, string Key, string Authority);
