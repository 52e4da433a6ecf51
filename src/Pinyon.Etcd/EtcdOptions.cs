namespace Pinyon.Etcd;

/// <summary>Where etcd is, and how members use it.</summary>
internal sealed record EtcdOptions
{
    /// <summary>The addresses of etcd's members, such as <c>http://10.0.0.5:2379</c>; any one that answers is enough.
    /// </summary>
    public required IReadOnlyList<Uri> Endpoints { get; init; }

    /// <summary>
    /// The name of the cluster, default <c>pinyon</c>. Clusters with different names share an etcd without seeing each
    /// other.
    /// </summary>
    public string Cluster { get; init; } = "pinyon";

    /// <summary>
    /// How long etcd keeps a member that is silent, 2 s to 1 h; default 5 s. Lower notices a dead member sooner, at the
    /// expense of more requests to etcd: one every third of this time from each member.
    /// </summary>
    public TimeSpan LeaseTime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The CA of etcd's certificates, a PEM file; null: those that the machine trusts.</summary>
    public string? AuthorityFile { get; init; }

    /// <summary>The certificate by which etcd knows this client, a PEM file; null: none. All files are read again for
    /// each connection, so a renewed certificate needs no restart.</summary>
    public string? CertificateFile { get; init; }

    /// <summary>The private key of <see cref="CertificateFile"/>, a PEM file.</summary>
    public string? KeyFile { get; init; }

    /// <summary>Looks for what cannot be, in these options and in the files that they name.</summary>
    /// <returns>A sentence; null: nothing is wrong.</returns>
    public string? FindFault() =>
        Endpoints.Count == 0 ? $"{nameof(Endpoints)} must name one at least."
        : Endpoints.FirstOrDefault(IsWrong) is { } wrong
            ? $"{nameof(Endpoints)} takes addresses like http://10.0.0.5:2379, not '{wrong}'."
        : string.IsNullOrWhiteSpace(Cluster) || Cluster.Contains('/', StringComparison.Ordinal)
            ? $"{nameof(Cluster)} must have a character, and no slash."
        : LeaseTime < TimeSpan.FromSeconds(2) || LeaseTime > TimeSpan.FromHours(1)
            ? $"{nameof(LeaseTime)} must be 2 s to 1 h, and is {LeaseTime}."
        : CertificateFile is null != KeyFile is null ? "a certificate and its key belong together."
        : FindFaultOfFiles();

    private string? FindFaultOfFiles()
    {
        try
        {
            new EtcdEndpoints(this).Dispose();
            return null;
        }
        catch (Exception fault) when (EtcdEndpoints.IsFaultOfFile(fault))
        {
            return fault.Message;
        }
    }

    private static bool IsWrong(Uri endpoint) => endpoint is not { IsAbsoluteUri: true, Scheme: "http" or "https" };
}
