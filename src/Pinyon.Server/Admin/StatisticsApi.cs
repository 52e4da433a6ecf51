using Pinyon.Server.Http.Answers;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>GET /statz</c>, which responds with the node's counters since startup as indented JSON.
/// </summary>
/// <param name="report">Creates a snapshot of the counters.</param>
internal sealed class StatisticsApi(Func<StatisticsReport> report)
{
    public Task AnswerAsync(HttpContext context) =>
        Replies.JsonAsync(context, report(), StatisticsJson.Default.StatisticsReport);
}
