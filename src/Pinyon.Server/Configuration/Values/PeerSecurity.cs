namespace Pinyon.Server.Configuration.Values;

/// <summary>How members know each other; at most one of the first two is there.</summary>
/// <param name="SecretFile">The full name of the file with the cluster's secret.</param>
/// <param name="Certificate">The full names of the files with this member's certificate.</param>
/// <param name="IsInsecure">Whether the port of members may be open to others too.</param>
internal sealed record PeerSecurity(string? SecretFile, PeerCertificateFiles? Certificate, bool IsInsecure);
