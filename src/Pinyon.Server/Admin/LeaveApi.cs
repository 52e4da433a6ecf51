using System.Net;
using Pinyon.Server.Access;
using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Admin;

/// <summary><c>POST /leavez</c>: the node hands its entries over and ends, as after <c>kill -TERM</c>.</summary>
/// <remarks>
/// Where clients have no tokens, only one on the node's own machine may ask for it, and no web page that such a client
/// has open.
/// </remarks>
/// <param name="access">Knows whether clients have tokens.</param>
/// <param name="lifetime">The process.</param>
internal sealed class LeaveApi(ClientAccess access, IHostApplicationLifetime lifetime)
{
    private const string NotFromHere =
        "Without tokens (--tokens), only a program on the node's own machine may ask it to leave.";

    public Task AnswerAsync(HttpContext context)
    {
        if (!HttpMethods.IsPost(context.Request.Method)) return Replies.WrongMethodAsync(context, "POST");
        bool isFromHere = context.Connection.RemoteIpAddress is { } client && IPAddress.IsLoopback(client)
            && context.Request.Headers.Origin.Count == 0;
        return access.HasTokens || isFromHere
            ? LeaveAsync(context)
            : Replies.FaultAsync(context, new RequestFault(StatusCodes.Status403Forbidden, NotFromHere));
    }

    private async Task LeaveAsync(HttpContext context)
    {
        context.Response.StatusCode = StatusCodes.Status202Accepted;
        await context.Response.WriteAsync("This node hands its entries over, and ends.\n", context.RequestAborted);
        await context.Response.CompleteAsync();
        lifetime.StopApplication();
    }
}
