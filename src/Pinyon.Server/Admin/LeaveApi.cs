using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>POST /leavez</c>, which makes the node migrate its entries to other members and exit, as SIGTERM does.
/// </summary>
/// <param name="isAllowed">
/// Whether the route is protected by tokens, or was opened with <c>--allow-leave</c>. The client's address is not
/// considered, because behind a proxy or sidecar every client appears to be local.
/// </param>
/// <param name="lifetime">The host's lifetime, used to stop the server.</param>
internal sealed class LeaveApi(bool isAllowed, IHostApplicationLifetime lifetime)
{
    private const string NotAllowedMessage =
        "/leavez needs a node that was started with --tokens or --allow-leave. SIGTERM stops the node in the same way.";

    public Task HandleAsync(HttpContext context)
    {
        if (!HttpMethods.IsPost(context.Request.Method))
        {
            return HttpResponses.WriteMethodNotAllowedAsync(context, "POST");
        }

        return isAllowed
            ? LeaveAsync(context)
            : HttpResponses.WriteErrorAsync(
                context, new RequestError(StatusCodes.Status403Forbidden, NotAllowedMessage));
    }

    private async Task LeaveAsync(HttpContext context)
    {
        context.Response.StatusCode = StatusCodes.Status202Accepted;
        await context.Response.WriteAsync("This node will migrate its entries and exit.\n", context.RequestAborted);
        await context.Response.CompleteAsync();
        lifetime.StopApplication();
    }
}
