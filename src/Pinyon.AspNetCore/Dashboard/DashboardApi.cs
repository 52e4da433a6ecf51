using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;
using Pinyon.AspNetCore.Monitoring;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// The JSON endpoints that the dashboard's JavaScript calls. They are not a public API, and may change together with
/// the dashboard.
/// </summary>
/// <param name="node">The node that the dashboard shows.</param>
/// <param name="health">Provides the node's health status.</param>
/// <param name="time">The clock that timestamps the counters. The dashboard computes rates from the timestamps.</param>
internal sealed class DashboardApi(PinyonNode node, NodeHealthCheck health, TimeProvider time)
{
    private const string JsonContentType = "application/json";

    private readonly ReportLimiter _limiter = new(time);
    private readonly long _startTimestamp = time.GetTimestamp();

    /// <summary>
    /// Handles <c>GET api/state?ring=</c>. Responds with the node's members, its counters, and the owners of the hash
    /// slots. The <c>ring</c> parameter is the checksum of the member list that the dashboard last saw. If that
    /// checksum is still current, the owners have not changed and are omitted.
    /// </summary>
    public Task HandleStateAsync(HttpContext context, DashboardPermissions user) =>
        _limiter.SendAsync(context, JsonContentType, () =>
        {
            JsonObject state = DashboardReports.ToJson(node, context.Request.Query["ring"], user);
            state["seconds"] = time.GetElapsedTime(_startTimestamp).TotalSeconds;
            state["status"] = health.Status;
            state["problem"] = user.SeesNode ? health.Problem : null;
            return state.ToJsonString();
        });

    /// <summary>
    /// Handles <c>api/key?group=&amp;key=</c>. GET responds with the key's owner and cache state. DELETE removes the
    /// key and then responds in the same way. Removal uses DELETE because browsers do not let other sites send that
    /// method.
    /// </summary>
    public async Task HandleKeyAsync(HttpContext context, DashboardPermissions user)
    {
        string name = $"{context.Request.Query["group"]}";
        string key = $"{context.Request.Query["key"]}";
        bool isRemoval = HttpMethods.IsDelete(context.Request.Method);
        bool isAllowed = user.MayRemove(name);
        if (ValidateKeyRequest(name, key, isRemoval && !isAllowed, user) is var (status, reason))
        {
            await WriteErrorAsync(context, status, reason);
            return;
        }

        try
        {
            CacheGroup group = node.GetGroup(name);
            if (isRemoval) await group.RemoveAsync(key, context.RequestAborted);
            JsonObject report = DashboardReports.ToJson(await group.ExplainAsync(key, context.RequestAborted));
            report["mayRemove"] = isAllowed;
            await _limiter.SendAsync(context, JsonContentType, () => report.ToJsonString());
        }
        catch (CacheException exception)
        {
            await WriteErrorAsync(context, StatusCodes.Status503ServiceUnavailable, exception.Message);
        }
    }

    public static Task WriteErrorAsync(HttpContext context, int status, string reason)
    {
        context.Response.StatusCode = status;
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.Headers.XContentTypeOptions = "nosniff";
        return context.Response.WriteAsync($"{reason}\n", context.RequestAborted);
    }

    private (int Status, string Reason)? ValidateKeyRequest(
        string group, string key, bool isForbidden, DashboardPermissions user)
    {
        if (!user.SeesGroup(group)) return (403, "You have no permission for this cache group.");
        if (isForbidden) return (403, "The dashboard is read-only for you.");
        if (!node.DeclaresGroup(group)) return (404, "There is no such group.");

        return Encoding.UTF8.GetByteCount(key) is 0 or > CacheKey.MaxLength
            ? (400, $"A key must be 1 to {CacheKey.MaxLength} bytes long.")
            : null;
    }
}
