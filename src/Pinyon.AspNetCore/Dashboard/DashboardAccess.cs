using System.Net;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.AspNetCore.Dashboard;

/// <summary>Access to the dashboard of an application, whose port is often public.</summary>
internal static class DashboardAccess
{
    private const string Undecided = "The dashboard shows cache keys. Except on localhost in Development, call "
        + "RequireAuthorization() or AllowAnonymous() on the result of MapPinyonDashboard().";

    /// <summary>Refuses requests until the application has said who may see the endpoint.</summary>
    public static RequestDelegate Guard(RequestDelegate answer) => context =>
        context.GetEndpoint()!.Metadata.Any(rule => rule is IAuthorizeData or IAllowAnonymous)
        || (context.RequestServices.GetRequiredService<IHostEnvironment>().IsDevelopment()
            && context.Connection.RemoteIpAddress is { } client && IPAddress.IsLoopback(client)
            && NeedsNoDns(context.Request.Host.Host))
            ? answer(context)
            : DashboardApi.RefuseAsync(context, StatusCodes.Status403Forbidden, Undecided);

    public static async ValueTask<bool> MeetsAsync(HttpContext context, string? policy)
    {
        if (policy is null) return false;
        var authorization = context.RequestServices.GetRequiredService<IAuthorizationService>();
        return (await authorization.AuthorizeAsync(context.User, context, policy)).Succeeded;
    }

    // A web site can point its own name at this machine (DNS rebinding), and a browser then lets it read the answers.
    private static bool NeedsNoDns(string host) =>
        IPAddress.TryParse(host, out _) || $".{host}".EndsWith(".localhost", StringComparison.OrdinalIgnoreCase);
}
