using Pinyon.Server.Access;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>GET /healthz</c>, which reports that the node is ready, along with its name and its view of the cluster.
/// If tokens are configured, only a client with the admin permission for the whole node receives more than the status.
/// </summary>
/// <param name="createReport">Creates a report of the node's current health.</param>
internal sealed class HealthApi(Func<HealthReport> createReport)
{
    public Task HandleAsync(HttpContext context, ReadOnlySpan<char> path, ClientGrant grant)
    {
        HealthReport fullReport = createReport();
        return HttpResponses.WriteJsonAsync(
            context,
            grant.AllowsNode(ClientPermissions.Admin) ? fullReport : new HealthReport(fullReport.Status),
            ReportJsonContext.Default.HealthReport);
    }
}
