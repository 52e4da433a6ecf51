using Pinyon.Server.Access;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>GET /healthz</c>, which reports the node's status, name and view of the cluster. The HTTP status code is
/// 200 even if the node is not ready.
/// If tokens are configured, only a client with the admin permission for the whole node receives more than the status.
/// While the token file cannot be used, nobody has that permission, so every client is told about the file.
/// </summary>
/// <param name="createReport">Creates a report of the node's current health.</param>
internal sealed class HealthApi(Func<HealthReport> createReport)
{
    public Task HandleAsync(HttpContext context, ReadOnlySpan<char> path, ClientGrant grant)
    {
        HealthReport fullReport = createReport();
        string? problem = grant == ClientGrant.UnusableTokenFile ? AccessDenial.UnusableTokenFile.Message : null;
        return HttpResponses.WriteJsonAsync(
            context,
            grant.AllowsNode(ClientPermissions.Admin) ? fullReport : new(fullReport.Status, Problem: problem),
            ReportJsonContext.Default.HealthReport);
    }
}
