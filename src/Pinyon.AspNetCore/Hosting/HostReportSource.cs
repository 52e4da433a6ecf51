using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Peering;
using Pinyon.Reports;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>Adds a hosted node's health, file descriptors and peer certificate to the node's report.</summary>
/// <param name="health">Determines the node's readiness and problems.</param>
/// <param name="identity">The node's credentials, or null if the node has no peer certificate.</param>
internal sealed class HostReportSource(NodeHealthCheck health, PeerIdentity? identity) : IReportSource
{
    public MemberReport AddTo(MemberReport report, bool diagnose)
    {
        string status = health.Status;
        return report with
        {
            Status = status,
            NotReadyReason = health.ExplainStatus(status),
            Problems = [.. health.FindProblems()],
            OpenFiles = diagnose ? FileDescriptorBudget.CountOpenFiles() : null,
            OpenFileLimit = FileDescriptorBudget.Limit == int.MaxValue ? null : FileDescriptorBudget.Limit,
            PeerCertificateExpiry = identity?.CertificateExpiry,
        };
    }
}
