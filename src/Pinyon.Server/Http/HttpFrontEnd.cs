using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Pinyon.Server.Access;
using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http;

/// <summary>Hands each request to the dialect of its path, by the bytes of its target as they were sent, if it has the
/// right; and turns every exception into an answer.</summary>
/// <remarks>
/// Keys are part of the path, so routing by a normalized path would send some keys to the wrong API:
/// <c>/x/../healthz</c> is a key, and so is <c>/HealthZ</c>.
/// </remarks>
/// <param name="logger">Gets the reasons of failures, of which clients learn only the kind.</param>
/// <param name="access">Knows what each request may do.</param>
/// <param name="routes">The first that matches answers; the last one matches every path.</param>
internal sealed partial class HttpFrontEnd(
    ILogger logger, ClientAccess access, params HttpRoute[] routes)
{
    private const string ReadMethods = "GET, HEAD";

    /// <summary>Answers a request; all of them pass this one method.</summary>
    public async Task AnswerAsync(HttpContext context)
    {
        // The connection is not closed for another one between the last byte of the request and the end of the answer.
        // RequestBodies calls Serve for a request with a body.
        var ticket = context.Features.Get<ConnectionQueue.Ticket>();
        if (context.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody is not true) ticket?.Serve();
        try
        {
            await RouteAsync(context);
        }
        catch (Exception exception)
        {
            await AnswerAsync(context, exception);
        }
        finally
        {
            ticket?.Wait();
        }
    }

    private Task RouteAsync(HttpContext context)
    {
        string target = context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        ReadOnlySpan<char> path = KeyPath.Of(target);
        int i = 0;
        while (!routes[i].Matches(path)) i++;

        HttpRoute route = routes[i];
        bool isRead = HttpMethods.IsGet(context.Request.Method) || HttpMethods.IsHead(context.Request.Method);
        Rights needed = route.Needs(isRead);
        Rights? held = needed is Rights.None ? Rights.None : access.RightsOf(context.Request.Headers.Authorization);
        if (held is not { } rights || !rights.HasFlag(needed)) return Replies.NoAccessAsync(context, held, needed);
        return route.IsReadOnly && !isRead
            ? Replies.WrongMethodAsync(context, ReadMethods)
            : route.Handler(context, path[route.Path.Length..]);
    }

    private Task AnswerAsync(HttpContext context, Exception exception)
    {
        if (FaultOf(context, exception) is not { } fault || context.Response.HasStarted)
        {
            context.Abort();
            return Task.CompletedTask;
        }

        context.Response.Clear();
        return exception is KeysFailedException keys
            ? Replies.FailedKeysAsync(context, keys)
            : Replies.FaultAsync(context, fault);
    }

    /// <returns>Null if there is no client to read an answer.</returns>
    private RequestFault? FaultOf(HttpContext context, Exception exception)
    {
        switch (exception)
        {
            case ConnectionResetException or ConnectionAbortedException:
            case OperationCanceledException or IOException or ObjectDisposedException
                when context.RequestAborted.IsCancellationRequested:
                return null;
            case BadHttpRequestException bad:
                LogRefused(logger, context.Request.Method, bad.StatusCode, bad.Message);
                return new RequestFault(bad.StatusCode, bad.Message);
            case IOException broken:
                LogBroken(logger, broken.Message);
                return new RequestFault(StatusCodes.Status502BadGateway, "The value's owner did not send all of it.");
            case KeysFailedException keys:
                return FaultOf(context, keys.Failed[0].Error!);
            case CacheException failed:
                return FaultOf(context, failed);
            default:
                LogFault(logger, context.Request.Method, exception);
                return new RequestFault(500, "The node failed to answer; its log has the reason.");
        }
    }

    private RequestFault FaultOf(HttpContext context, CacheException failed)
    {
        LogLevel level = failed.Failure is CacheFailure.TooLarge or CacheFailure.NotANumber or CacheFailure.Overflow
            ? LogLevel.Debug   // the client's own doing
            : LogLevel.Warning;
        LogFailed(logger, level, context.Request.Method, failed.Message);
        return new RequestFault(Replies.StatusOf(failed.Failure), Replies.ReasonOf(failed.Failure));
    }

    [LoggerMessage(1, LogLevel.Error, "A {Method} request failed unexpectedly.")]
    private static partial void LogFault(ILogger logger, string method, Exception exception);

    [LoggerMessage(2, LogLevel.Debug, "A {Method} request was refused with {Status}: {Reason}")]
    private static partial void LogRefused(ILogger logger, string method, int status, string reason);

    [LoggerMessage(3, LogLevel.Debug, "A value broke off on its way to a client: {Reason}")]
    private static partial void LogBroken(ILogger logger, string reason);

    [LoggerMessage(EventId = 4, Message = "A {Method} request failed: {Reason}")]
    private static partial void LogFailed(ILogger logger, LogLevel level, string method, string reason);
}
