using System.Buffers.Text;
using Microsoft.AspNetCore.Http;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// Looks up and removes keys for the dashboard of an application, which has no REST API. The endpoints imitate the two
/// requests of the server's REST API that the dashboard sends, so that its JavaScript is the same for both hosts.
/// </summary>
/// <param name="node">The node that the dashboard shows.</param>
internal sealed class DashboardKeyApi(PinyonNode node)
{
    /// <summary>The URL of the endpoints, relative to the dashboard.</summary>
    public const string BaseUrl = "api/";

    /// <summary>The route of <see cref="ExplainAsync"/>. In both routes, the key is base64url-encoded.</summary>
    public const string ExplainPattern = BaseUrl + "groups/{group}/explain/{key?}";

    /// <summary>The route of <see cref="RemoveAsync"/>.</summary>
    public const string RemovePattern = BaseUrl + "groups/{group}/keys/{key?}";

    /// <summary>Responds with a key's owner and the state of its entry.</summary>
    public Task ExplainAsync(HttpContext context) => HandleAsync(context, async (group, key) =>
    {
        KeyExplanation explanation = await group.ExplainAsync(key, context.RequestAborted);
        context.Response.ContentType = "application/json";
        context.Response.Headers.CacheControl = "no-store";
        await context.Response.WriteAsync(DashboardReports.ToJson(explanation).ToJsonString(), context.RequestAborted);
    });

    /// <summary>Removes a key if the user may do so, and responds with 204.</summary>
    public Task RemoveAsync(HttpContext context, DashboardPermissions user) =>
        HandleAsync(context, async (group, key) =>
        {
            if (!user.MayRemove(group.Name))
            {
                await DashboardApi.WriteErrorAsync(
                    context, StatusCodes.Status403Forbidden, "The dashboard is read-only for you.");
                return;
            }

            await group.RemoveAsync(key, context.RequestAborted);
            context.Response.StatusCode = StatusCodes.Status204NoContent;
        });

    private async Task HandleAsync(HttpContext context, Func<CacheGroup, CacheKey, Task> handler)
    {
        if (FindGroup($"{context.Request.RouteValues["group"]}") is not { } group)
        {
            await DashboardApi.WriteErrorAsync(context, StatusCodes.Status404NotFound, "There is no such group.");
            return;
        }

        string key = $"{context.Request.RouteValues["key"]}";
        if (!Base64Url.IsValid(key, out int length) || length > CacheKey.MaxLength)
        {
            string reason = $"A key must be at most {CacheKey.MaxLength} bytes long, and base64url-encoded.";
            await DashboardApi.WriteErrorAsync(context, StatusCodes.Status400BadRequest, reason);
            return;
        }

        try
        {
            await handler(group, length == 0 ? CacheKey.Empty : new CacheKey(Base64Url.DecodeFromChars(key)));
        }
        catch (CacheException exception)
        {
            await DashboardApi.WriteErrorAsync(context, StatusCodes.Status503ServiceUnavailable, exception.Message);
        }
    }

    private CacheGroup? FindGroup(string routeValue)
    {
        // ASP.NET Core decodes everything in a route value except a slash.
        return node.Api.Groups.Find(routeValue)
            ?? node.Api.Groups.Find(routeValue.Replace("%2F", "/", StringComparison.Ordinal));
    }
}
