using Pinyon.Server.Http.Answers;

namespace Pinyon.Server.Admin;

/// <summary><c>GET /statz</c>: what the node has counted since it started, with a line for each counter.</summary>
/// <param name="report">Reads the counters.</param>
internal sealed class StatisticsApi(Func<StatisticsReport> report)
{
    public Task AnswerAsync(HttpContext context) =>
        Replies.JsonAsync(context, report(), StatisticsJson.Default.StatisticsReport);
}
