using System.Net;
using Pinyon.Server.Access;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>POST /leavez</c>, which makes the node migrate its entries to other members and exit, as SIGTERM does.
/// </summary>
/// <remarks>
/// If no tokens are configured, the request is accepted only from the node's own machine, and only without an
/// <c>Origin</c> header. That prevents a web page in a local browser from stopping the node.
/// </remarks>
/// <param name="access">Determines whether clients authenticate with tokens.</param>
/// <param name="lifetime">The host's lifetime, used to stop the server.</param>
internal sealed class LeaveApi(TokenAuthenticator access, IHostApplicationLifetime lifetime)
{
    private const string LocalOnlyMessage =
        "Without tokens (--tokens), only a program on the node's own machine may ask it to leave.";

    public Task HandleAsync(HttpContext context)
    {
        if (!HttpMethods.IsPost(context.Request.Method))
        {
            return HttpResponses.WriteMethodNotAllowedAsync(context, "POST");
        }

        bool isLocalProgram = context.Connection.RemoteIpAddress is { } client && IPAddress.IsLoopback(client)
            && context.Request.Headers.Origin.Count == 0;
        return access.IsEnabled || isLocalProgram
            ? LeaveAsync(context)
            : HttpResponses.WriteErrorAsync(
                context, new RequestError(StatusCodes.Status403Forbidden, LocalOnlyMessage));
    }

    private async Task LeaveAsync(HttpContext context)
    {
        context.Response.StatusCode = StatusCodes.Status202Accepted;
        await context.Response.WriteAsync("This node will migrate its entries and exit.\n", context.RequestAborted);
        await context.Response.CompleteAsync();
        lifetime.StopApplication();
    }
}
