using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Observation;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>What the page asks of its node. It is private to the page, and may change with it.</summary>
/// <param name="node">The node.</param>
/// <param name="health">Its health.</param>
/// <param name="time">Stamps the counters, from which the page computes rates.</param>
/// <param name="mayRemove">Whether a request may remove keys.</param>
internal sealed class DashboardApi(
    PinyonNode node, NodeHealth health, TimeProvider time, Func<HttpContext, ValueTask<bool>> mayRemove)
{
    private const string Json = "application/json";

    private readonly ReportPlaces _places = new(time);
    private readonly long _began = time.GetTimestamp();

    /// <summary><c>GET api/state?ring=</c>: all counters, and the slots unless the page has that ring.</summary>
    public Task StateAsync(HttpContext context) => _places.SendAsync(context, Json, () =>
    {
        JsonObject state = DashboardReports.Of(node, context.Request.Query["ring"]);
        state["seconds"] = time.GetElapsedTime(_began).TotalSeconds;
        state["status"] = health.Status;
        state["problem"] = health.Problem;
        return state.ToJsonString();
    });

    /// <summary><c>api/key?group=&amp;key=</c>: GET explains a key, and DELETE removes it first. Pages of other sites
    /// cannot send a DELETE.</summary>
    public async Task KeyAsync(HttpContext context)
    {
        (string name, string key) = ($"{context.Request.Query["group"]}", $"{context.Request.Query["key"]}");
        bool removes = HttpMethods.IsDelete(context.Request.Method);
        bool isAllowed = await mayRemove(context);
        if (FaultOf(name, key, removes && !isAllowed) is var (status, reason))
        {
            await RefuseAsync(context, status, reason);
            return;
        }

        try
        {
            Group group = node.Group(name);
            if (removes) await group.RemoveAsync(key, context.RequestAborted);
            JsonObject report = DashboardReports.Of(await group.ExplainAsync(key, context.RequestAborted));
            report["mayRemove"] = isAllowed;
            await _places.SendAsync(context, Json, () => report.ToJsonString());
        }
        catch (CacheException fault)
        {
            await RefuseAsync(context, StatusCodes.Status503ServiceUnavailable, fault.Message);
        }
    }

    public static Task RefuseAsync(HttpContext context, int status, string reason)
    {
        context.Response.StatusCode = status;
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        return context.Response.WriteAsync($"{reason}\n", context.RequestAborted);
    }

    private (int Status, string Reason)? FaultOf(string group, string key, bool isForbidden) =>
        isForbidden ? (403, "The dashboard is read-only for you.")
        : !((IObservedNode)node).Groups.Any(each => each.Key == group) ? (404, "There is no such group.")
        : Encoding.UTF8.GetByteCount(key) is 0 or > CacheKey.MaxLength
            ? (400, $"A key has 1 to {CacheKey.MaxLength} bytes.")
        : null;
}
