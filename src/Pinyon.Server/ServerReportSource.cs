using Pinyon.Reports;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration;

namespace Pinyon.Server;

/// <summary>
/// Adds the HTTPS certificate, unusable files and the warning about open access to the node's report, and the settings
/// that make a client get different responses from different servers.
/// </summary>
/// <param name="options">The server's options.</param>
/// <param name="certificate">The provider of the HTTPS certificate, or null if the server does not use HTTPS.</param>
/// <param name="files">Reports the reloaded files that cannot be used.</param>
internal sealed class ServerReportSource(
    ServerOptions options, HttpsCertificateProvider? certificate, ReloadMonitor files) : IReportSource
{
    public MemberReport AddTo(MemberReport report, bool diagnose) => report with
    {
        Problems = options.OpenAccessWarning is { } warning
            ? [.. report.Problems, .. files.Problems, new HealthProblem(HealthProblem.OpenAccess, warning)]
            : [.. report.Problems, .. files.Problems],
        HttpsCertificateExpiry = certificate?.Expiry,
        Settings = new Dictionary<string, string>(report.Settings, StringComparer.Ordinal)
        {
            ["Groups"] = string.Join(',', report.Groups.Where(group => group.IsDeclared).Select(group => group.Name)),
            ["MaxBody"] = Quantity.FormatSize(options.MaxBodyBytes),
            ["Tokens"] = options.HttpSecurity.TokensFile is null ? "not set" : "set",
            ["Scripts"] = options.RunsScripts ? "on" : "off",
            ["HttpCert"] = certificate is null ? "not set" : "set",
        },
    };
}
