using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Observation;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// The JSON endpoints that the dashboard's JavaScript calls. They are not a public API, and may change together with
/// the dashboard.
/// </summary>
/// <param name="node">The node that the dashboard shows.</param>
/// <param name="health">Provides the node's health status.</param>
/// <param name="time">The clock that timestamps the counters. The dashboard computes rates from the timestamps.</param>
/// <param name="mayRemove">Returns whether a request is authorized to remove keys.</param>
internal sealed class DashboardApi(
    PinyonNode node, NodeHealth health, TimeProvider time, Func<HttpContext, ValueTask<bool>> mayRemove)
{
    private const string Json = "application/json";

    private readonly ReportPlaces _places = new(time);
    private readonly long _began = time.GetTimestamp();

    /// <summary>
    /// Handles <c>GET api/state?ring=</c>. Responds with the node's members and counters. Also includes the slot
    /// owners, unless the <c>ring</c> parameter equals the current ring checksum, which means that the dashboard
    /// already has them.
    /// </summary>
    public Task StateAsync(HttpContext context) => _places.SendAsync(context, Json, () =>
    {
        JsonObject state = DashboardReports.Of(node, context.Request.Query["ring"]);
        state["seconds"] = time.GetElapsedTime(_began).TotalSeconds;
        state["status"] = health.Status;
        state["problem"] = health.Problem;
        return state.ToJsonString();
    });

    /// <summary>
    /// Handles <c>api/key?group=&amp;key=</c>. GET responds with the key's owner and cache state. DELETE removes the
    /// key and then responds in the same way. Removal uses DELETE because browsers do not let other sites send that
    /// method.
    /// </summary>
    public async Task KeyAsync(HttpContext context)
    {
        string name = $"{context.Request.Query["group"]}";
        string key = $"{context.Request.Query["key"]}";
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

    private (int Status, string Reason)? FaultOf(string group, string key, bool isForbidden)
    {
        if (isForbidden) return (403, "The dashboard is read-only for you.");
        if (!((IObservedNode)node).Groups.Any(each => each.Key == group)) return (404, "There is no such group.");
        return Encoding.UTF8.GetByteCount(key) is 0 or > CacheKey.MaxLength
            ? (400, $"A key must be 1 to {CacheKey.MaxLength} bytes long.")
            : null;
    }
}
