using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Admin;

/// <summary>
/// Handles <c>POST /leavez</c>, which makes the node migrate its entries to other members and exit, as SIGTERM does.
/// </summary>
internal sealed class LeaveApi(NodeLeaver leaver)
{
    public Task HandleAsync(HttpContext context)
    {
        if (!HttpMethods.IsPost(context.Request.Method))
        {
            return HttpResponses.WriteMethodNotAllowedAsync(context, "POST");
        }

        return leaver.IsAllowed
            ? LeaveAsync(context)
            : HttpResponses.WriteErrorAsync(
                context, new RequestError(StatusCodes.Status403Forbidden, NodeLeaver.NotAllowedMessage));
    }

    private async Task LeaveAsync(HttpContext context)
    {
        context.Response.StatusCode = StatusCodes.Status202Accepted;
        await context.Response.WriteAsync("This node will migrate its entries and exit.\n", context.RequestAborted);
        await context.Response.CompleteAsync();
        leaver.Stop();
    }
}
