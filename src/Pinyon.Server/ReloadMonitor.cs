using Pinyon.Peering;
using Pinyon.Reports;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration;
using Pinyon.Server.Membership;

namespace Pinyon.Server;

/// <summary>
/// Reports the files that the server reloads while it runs, but cannot use in their current state, the changes that
/// need a restart, and the problems of its origins.
/// </summary>
internal sealed class ReloadMonitor(
    TokenAuthenticator tokens,
    PeeringOptions peering,
    ServerGroups groups,
    PinyonNode node,
    ConfigurationReloader configuration,
    HttpsCertificateProvider? certificate = null,
    IMembershipProvider? membership = null)
{
    public IEnumerable<HealthProblem> Problems => Messages.OfType<string>()
        .Select(message => new HealthProblem(HealthProblem.UnusableFile, message))
        .Concat(configuration.PendingRestart is { } restart ? [new(HealthProblem.NeedsRestart, restart)] : [])
        .Concat(groups.FindProblems(node));

    private string?[] Messages =>
    [
        configuration.Problem, tokens.Problem, peering.Identity?.Problem, certificate?.Problem,
        (membership as FileMembership)?.Problem,
    ];
}
