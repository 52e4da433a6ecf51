using Pinyon.Server.Access;
using Pinyon.Server.Http.Answers;

namespace Pinyon.Server.Admin;

/// <summary><c>GET /healthz</c>: that the node is ready, and which cluster it sees. Where clients have tokens, only one
/// with the admin right learns more than the status.</summary>
/// <param name="report">Describes the node as it is now.</param>
/// <param name="access">Knows what each request may do.</param>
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
