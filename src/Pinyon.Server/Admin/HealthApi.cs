using Pinyon.Server.Access;
using Pinyon.Server.Http.Answers;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>GET /healthz</c>, which reports that the node is ready, along with its name and its view of the cluster.
/// If tokens are configured, a client without the admin permission receives only the status.
/// </summary>
/// <param name="report">Creates a report of the node's current health.</param>
/// <param name="access">Determines the permissions of each request.</param>
internal sealed class HealthApi(Func<HealthReport> report, ClientAccess access)
{
    public Task AnswerAsync(HttpContext context)
    {
        bool isOperator = access.RightsOf(context.Request.Headers.Authorization) is { } held
            && held.HasFlag(Rights.Admin);
        HealthReport all = report();
        return Replies.JsonAsync(
            context, isOperator ? all : new HealthReport(all.Status), ReportJson.Default.HealthReport);
    }
}
