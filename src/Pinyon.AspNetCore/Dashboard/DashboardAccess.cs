using System.Net;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>
/// Access control for the dashboard and the metrics that an application hosts. Both are closed by default because an
/// application's port is often public.
/// </summary>
internal static class DashboardAccess
{
    private const string DashboardRefusal =
        "The dashboard shows cache keys. Except on localhost in Development, call "
        + "RequireAuthorization() or AllowAnonymous() on the result of MapPinyonDashboard().";

    /// <summary>Headers that show that a request from a loopback address was relayed for another client.</summary>
    private static readonly string[] ProxyHeaders = ["Forwarded", "X-Forwarded-For", "X-Real-IP", "Via"];

    /// <summary>
    /// Wraps a request handler so that it responds with 403 unless the application has configured authorization or
    /// anonymous access for the endpoint. Direct requests from the local machine in the Development environment are
    /// always allowed.
    /// </summary>
    /// <param name="handler">The handler of the permitted requests.</param>
    /// <param name="refusal">The text of the response to any other request.</param>
    public static RequestDelegate RequireAccess(RequestDelegate handler, string refusal = DashboardRefusal) =>
        context => HasAccessRule(context) || IsLocalDevelopmentRequest(context)
            ? handler(context)
            : DashboardApi.WriteErrorAsync(context, StatusCodes.Status403Forbidden, refusal);

    /// <summary>
    /// Wraps a handler of the dashboard's API like <see cref="RequireAccess"/>, and also responds with 403 to requests
    /// from the pages of other web sites. A browser can attach the user's cookies to such requests.
    /// </summary>
    /// <param name="handler">The handler, which receives the user's permissions.</param>
    /// <param name="removePolicy">The authorization policy for removing keys, or null to allow no removal.</param>
    public static RequestDelegate RequireApiAccess(
        Func<HttpContext, DashboardPermissions, Task> handler, string? removePolicy) => RequireAccess(async context =>
    {
        if (CrossSiteDetector.IsCrossSite(context.Request.Headers))
        {
            await DashboardApi.WriteErrorAsync(
                context, StatusCodes.Status403Forbidden, CrossSiteDetector.RefusalMessage);
            return;
        }

        bool mayRemove = removePolicy is not null && await SatisfiesPolicyAsync(context, removePolicy);
        await handler(context, new DashboardPermissions(SeesNode: true, _ => true, _ => mayRemove));
    });

    private static async Task<bool> SatisfiesPolicyAsync(HttpContext context, string policy)
    {
        var authorization = context.RequestServices.GetRequiredService<IAuthorizationService>();
        return (await authorization.AuthorizeAsync(context.User, context, policy)).Succeeded;
    }

    private static bool HasAccessRule(HttpContext context) =>
        context.GetEndpoint()!.Metadata.Any(rule => rule is IAuthorizeData or IAllowAnonymous);

    private static bool IsLocalDevelopmentRequest(HttpContext context)
    {
        if (!context.RequestServices.GetRequiredService<IHostEnvironment>().IsDevelopment()) return false;
        if (Array.Exists(ProxyHeaders, context.Request.Headers.ContainsKey)) return false;
        bool isLoopback = context.Connection.RemoteIpAddress is { } client && IPAddress.IsLoopback(client);
        return isLoopback && IsIpAddressOrLocalhost(context.Request.Host.Host);
    }

    // Returns true if the request's Host header is an IP address or a localhost name. Other names are refused because a
    // web site can point its own DNS name at this machine (DNS rebinding), and the browser would then let that site
    // read the dashboard's responses.
    private static bool IsIpAddressOrLocalhost(string host) =>
        IPAddress.TryParse(host, out _) || $".{host}".EndsWith(".localhost", StringComparison.OrdinalIgnoreCase);
}
