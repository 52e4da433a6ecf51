using Pinyon.Server.Access;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>GET /healthz</c>, which reports that the node is ready, along with its name and its view of the cluster.
/// If tokens are configured, a client without the admin permission receives only the status.
/// </summary>
/// <param name="createReport">Creates a report of the node's current health.</param>
/// <param name="access">Determines the permissions of each request.</param>
internal sealed class HealthApi(Func<HealthReport> createReport, TokenAuthenticator access)
{
    public Task HandleAsync(HttpContext context)
    {
        bool isAdmin = access.GetPermissions(context.Request.Headers.Authorization) is { } granted
            && granted.HasFlag(ClientPermissions.Admin);
        HealthReport fullReport = createReport();
        return HttpResponses.WriteJsonAsync(
            context,
            isAdmin ? fullReport : new HealthReport(fullReport.Status),
            ReportJsonContext.Default.HealthReport);
    }
}
