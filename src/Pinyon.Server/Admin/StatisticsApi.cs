using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>GET /statz</c>, which responds with the node's counters since startup as indented JSON.
/// </summary>
/// <param name="createReport">Creates a snapshot of the counters.</param>
internal sealed class StatisticsApi(Func<StatisticsReport> createReport)
{
    public Task HandleAsync(HttpContext context) =>
        HttpResponses.WriteJsonAsync(context, createReport(), StatisticsJsonContext.Default.StatisticsReport);
}
