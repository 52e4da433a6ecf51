using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Etcd;

/// <summary>The settings for discovering cluster members through etcd.</summary>
internal sealed record EtcdOptions
{
    /// <summary>
    /// The addresses of the etcd servers, such as <c>http://10.0.0.5:2379</c>. One reachable server is enough.
    /// </summary>
    public required IReadOnlyList<Uri> Endpoints { get; init; }

    /// <summary>
    /// The name of the Pinyon cluster. The default is <c>pinyon</c>. Clusters with different names can share one etcd
    /// without discovering each other.
    /// </summary>
    public string Cluster { get; init; } = "pinyon";

    /// <summary>
    /// The names of the nodes with which this node forms a cluster (see <see cref="RegistrationTable"/>). The default,
    /// an empty list, selects all nodes that have no list either.
    /// </summary>
    public IReadOnlyList<string> Peers { get; init; } = [];

    /// <summary>
    /// The time to live of a member's etcd lease, after which etcd removes a member that has stopped renewing it: 2
    /// seconds to 1 hour, default 5 seconds. A shorter time detects failed members sooner but increases the load on
    /// etcd, because each member renews its lease three times per period.
    /// </summary>
    public TimeSpan LeaseTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The path of a PEM file with the CA certificates that sign etcd's server certificates, or null to use the
    /// system's trusted CAs.
    /// </summary>
    public string? CaCertificateFile { get; init; }

    /// <summary>
    /// The path of a PEM file with the client certificate that authenticates this node to etcd, or null for none. All
    /// certificate files are reloaded for each connection, so renewing a certificate requires no restart.
    /// </summary>
    public string? CertificateFile { get; init; }

    /// <summary>The path of a PEM file with the private key of <see cref="CertificateFile"/>.</summary>
    public string? KeyFile { get; init; }

    /// <summary>Validates the options, and checks that the certificate files that they name can be loaded.</summary>
    /// <returns>A message that describes the first validation error, or null if the options are valid.</returns>
    public string? Validate()
    {
        if (Endpoints.Count == 0) return $"{nameof(Endpoints)} must contain at least one address.";
        if (Endpoints.FirstOrDefault(endpoint => !ValueParsers.IsServerUrl(endpoint)) is { } invalid)
        {
            string text = SecretRedactor.Redact(invalid.ToString());
            return $"{nameof(Endpoints)} takes addresses like http://10.0.0.5:2379, not '{text}'.";
        }

        if (string.IsNullOrWhiteSpace(Cluster) || Cluster.Contains('/', StringComparison.Ordinal))
        {
            return $"{nameof(Cluster)} must not be empty or contain a slash.";
        }

        if (LeaseTime < TimeSpan.FromSeconds(2) || LeaseTime > TimeSpan.FromHours(1))
        {
            return $"{nameof(LeaseTime)} must be 2 s to 1 h, but is {LeaseTime}.";
        }

        bool hasCertificate = CertificateFile is not null;
        bool hasKey = KeyFile is not null;
        if (hasCertificate != hasKey) return "the client certificate and its key must be set together.";

        return ValidateFiles();
    }

    private string? ValidateFiles()
    {
        try
        {
            new EtcdConnectionFactory(this).Dispose();
            return null;
        }
        catch (Exception exception) when (EtcdConnectionFactory.IsCertificateFileError(exception))
        {
            return exception.Message;
        }
    }
}
