using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Checks that no peer certificate or HTTPS certificate has expired or is about to.</summary>
internal static class CertificateCheck
{
    private static readonly TimeSpan WarningPeriod = TimeSpan.FromDays(14);

    public static IEnumerable<Finding> Run(ClusterInfo cluster) => cluster.GetReports()
        .SelectMany(node => new[]
        {
            Check(node, "peer", node.PeerCertificateExpiry, "--peer-cert, --peer-key and --peer-ca"),
            Check(node, "HTTPS", node.HttpsCertificateExpiry, "--http-cert and --http-key"),
        })
        .OfType<Finding>();

    private static Finding? Check(NodeInfo node, string kind, DateTimeOffset? expiry, string flags)
    {
        if (expiry - node.Time is not { } remaining || remaining > WarningPeriod) return null;

        bool hasExpired = remaining <= TimeSpan.Zero;
        string when = hasExpired
            ? $"expired {Format.Duration(-remaining)} ago, so new connections fail"
            : $"expires in {Format.Duration(remaining)}";
        return new Finding(
            hasExpired ? Severity.Error : Severity.Warning,
            $"The {kind} certificate of {node.Name}, or one of its issuers, {when}.",
            $"Renew the files of {flags}. The node reloads them without a restart.");
    }
}
