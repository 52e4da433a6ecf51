using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Pinyon.AspNetCore.Dashboard;
using Pinyon.Reports;
using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Http;

/// <summary>
/// The entry point for all HTTP requests to the server. Finds the route for the request's raw path, checks its
/// source and permissions, calls the route's handler, and converts exceptions to error responses.
/// </summary>
/// <remarks>
/// Routing uses the path exactly as the client sent it, because keys are part of the path. Routing on a normalized path
/// would send some keys to the wrong API: <c>/x/../healthz</c> and <c>/HealthZ</c> are both keys.
/// </remarks>
/// <param name="logger">Receives the details of failures. Clients are told only the kind of failure.</param>
/// <param name="access">Determines the permissions of each request.</param>
/// <param name="hosts">Determines which <c>Host</c> headers are accepted.</param>
/// <param name="routes">
/// The routes in matching order. The first match handles the request, and the last route must match every path.
/// </param>
internal sealed partial class HttpFrontEnd(
    ILogger logger, TokenAuthenticator access, HostFilter hosts, params HttpRoute[] routes)
{
    private const string ReadMethods = "GET, HEAD";

    private const string UnknownPageMessage =
        "This request changes data, and another web site may have caused it. Send it with a program such as curl, "
        + "without a Referer header, or from a browser over HTTPS or to localhost.";

    /// <summary>Handles one HTTP request, including any exception that its handler throws.</summary>
    public async Task HandleAsync(HttpContext context)
    {
        // Mark the connection as active until the response is complete, because at the connection limit idle
        // connections are closed to admit new ones. For a request with a body, RequestBodyReader does this later, once
        // the whole body has arrived.
        var permit = context.Features.Get<ClientConnectionLimiter.Permit>();
        bool hasBody = context.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody is true;
        if (!hasBody) permit?.MarkActive();
        permit?.BodyBytes = 0;
        var heads = context.Features.Get<RequestHeadMeter>();
        heads?.OnRequestStarted();
        long sentBefore = permit?.BytesSent ?? 0;
        string target = context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
        string? client = null;
        try
        {
            ClientGrant grant = access.Authenticate(context, "HTTP");
            if (grant.IsAuthenticated) permit?.MarkAuthenticated();
            using CancellationTokenRegistration withdrawal = grant.AbortIfWithdrawn(context);
            HttpRoute route = FindRoute(context.Request, target);
            if (MustLeaveIoThread(route, context.Request, hasBody)) await IoThread.LeaveAsync();
            await InvokeAsync(route, context, KeyPathParser.GetPath(target), grant, ref client);
        }
        catch (Exception exception)
        {
            await HandleExceptionAsync(context, exception);
        }
        finally
        {
            permit?.MarkIdle();
            heads?.OnRequestEnded(context.Request.ContentLength, hasBody && HasUnreadChunks(context.Request));
            if (client is not null && permit is not null)
            {
                var usage = new ClientUsage(1, target.Length + permit.BodyBytes, permit.BytesSent - sentBefore);
                context.Features.Get<ClientUsageMeter>()?.Record(client, usage);
            }
        }
    }

    private HttpRoute FindRoute(HttpRequest request, string target)
    {
        ReadOnlySpan<char> path = KeyPathParser.GetPath(target);
        int i = 0;
        while (!routes[i].Matches(path)) i++;

        bool isHomePage = target is "/" && IsRead(request) && AcceptsHtml(request);
        return isHomePage ? routes[i].HomePage ?? routes[i] : routes[i];
    }

    // Sets the client's name if the request counts as load, even if the handler then throws.
    private Task InvokeAsync(
        HttpRoute route, HttpContext context, ReadOnlySpan<char> path, ClientGrant grant, ref string? client)
    {
        bool isRead = IsRead(context.Request);
        if (route.IsForData(path)) client = grant.GetClientName(context);
        ClientPermissions requiredPermissions = route.GetRequiredPermission(isRead);
        if (FindSourceError(context.Request.Headers, requiredPermissions, isRead) is { } reason)
        {
            return HttpResponses.WriteErrorAsync(context, new RequestError(StatusCodes.Status403Forbidden, reason));
        }

        if (route.Authorize(grant, requiredPermissions) is { } denial)
        {
            return HttpResponses.WriteErrorAsync(context, RequestError.Denied(denial));
        }

        return route.IsReadOnly && !isRead
            ? HttpResponses.WriteMethodNotAllowedAsync(context, ReadMethods)
            : route.Handler(context, path[route.Path.Length..], grant);
    }

    private static bool MustLeaveIoThread(HttpRoute route, HttpRequest request, bool hasBody)
    {
        if (!route.IsBrief) return IoThread.IsInUse;
        if (!hasBody) return false;

        // A chunked body can have any length. The value of a PUT goes from the socket to the store or its owner.
        bool isCopied = request.IsHttps || !HttpMethods.IsPut(request.Method);
        return IoThreadLimits.MustLeaveToTransfer(request.ContentLength ?? long.MaxValue, isCopied);
    }

    private static bool IsRead(HttpRequest request) =>
        HttpMethods.IsGet(request.Method) || HttpMethods.IsHead(request.Method);

    // Trailers become available at the end of a chunked body, even if the body has none.
    private static bool HasUnreadChunks(HttpRequest request) =>
        request.ContentLength is null && !request.CheckTrailersAvailable();

    private static bool AcceptsHtml(HttpRequest request) =>
        request.Headers.Accept.ToString().Contains("text/html", StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the reason for refusing a request that a foreign web page may have caused, or null.</summary>
    private string? FindSourceError(IHeaderDictionary headers, ClientPermissions requiredPermissions, bool isRead)
    {
        if (!hosts.Allows(headers.Host.ToString())) return HostFilter.RefusalMessage;

        // Allow other sites to link to the pages that need no permission, such as the dashboard.
        if (requiredPermissions is ClientPermissions.None && CrossSiteDetector.IsNavigation(headers)) return null;
        if (CrossSiteDetector.IsCrossSite(headers)) return CrossSiteDetector.RefusalMessage;

        bool changesData = !isRead || requiredPermissions is ClientPermissions.Write;
        return changesData && CrossSiteDetector.IsFromUnknownPage(headers) ? UnknownPageMessage : null;
    }

    private Task HandleExceptionAsync(HttpContext context, Exception exception)
    {
        if (ToRequestError(context, exception) is not { } error || context.Response.HasStarted)
        {
            context.Abort();
            return Task.CompletedTask;
        }

        context.Response.Clear();
        return exception is BatchWriteException batchFailure
            ? HttpResponses.WriteFailedKeysAsync(context, batchFailure)
            : HttpResponses.WriteErrorAsync(context, error);
    }

    /// <summary>Logs an exception from a request handler, and maps it to an HTTP status and message.</summary>
    /// <returns>The error to send, or null if the client has disconnected.</returns>
    private RequestError? ToRequestError(HttpContext context, Exception exception)
    {
        switch (exception)
        {
            case ConnectionResetException or ConnectionAbortedException:
            case OperationCanceledException { InnerException: ConnectionAbortedException }:
            case OperationCanceledException or IOException or ObjectDisposedException
                when context.RequestAborted.IsCancellationRequested:
                return null;
            case ApiException { InnerException: { } cause } failure:
                LogFailed(logger, LogLevel.Warning, context.Request.Method, cause.Message);
                return RequestError.From(failure.Error, failure.Message);
            case ApiException rejection:
                LogRejected(logger, context.Request.Method, rejection.Error.Status, rejection.Error.Code);
                return RequestError.From(rejection.Error, rejection.Message);
            case BadHttpRequestException badRequest:
                LogRejected(logger, context.Request.Method, badRequest.StatusCode, badRequest.Message);
                return new RequestError(badRequest.StatusCode, badRequest.Message);
            case IOException interrupted:
                if (!context.Response.HasStarted) LogTransferInterrupted(logger, interrupted.Message);
                else context.Features.Get<AbortedResponseReporter>()?.Report(interrupted.Message);
                return new RequestError(StatusCodes.Status502BadGateway, ApiException.IncompleteValueMessage)
                {
                    Kind = ApiError.OwnerUnreachable, // The REST API sends this error's status, which allows a retry.
                };
            case OutOfMemoryException:
                LogOutOfMemory(logger, context.Request.Method);
                return RequestError.From(ApiError.Busy, ApiException.OutOfMemoryMessage);
            case BatchWriteException batchFailure:
                return ToRequestError(context, batchFailure.Failed[0].Error!);
            case CacheException cacheException:
                return ToRequestError(context, cacheException);
            default:
                LogUnexpectedError(logger, context.Request.Method, exception);
                return RequestError.From(ApiError.Internal, ApiError.Internal.Message);
        }
    }

    private RequestError ToRequestError(HttpContext context, CacheException cacheException)
    {
        var error = ApiError.From(cacheException.Failure);
        LogLevel level = error.Status < StatusCodes.Status500InternalServerError
            ? LogLevel.Debug // The client caused these errors, so they are not worth a warning.
            : LogLevel.Warning;
        LogFailed(logger, level, context.Request.Method, cacheException.Message);
        return RequestError.From(error, error.Explain(cacheException));
    }

    [LoggerMessage(1, LogLevel.Error, "A client's HTTP {Method} request failed with an unexpected exception.")]
    private static partial void LogUnexpectedError(ILogger logger, string method, Exception exception);

    [LoggerMessage(2, LogLevel.Debug, "A client's HTTP {Method} request was rejected with status {Status}: {Reason}")]
    private static partial void LogRejected(ILogger logger, string method, int status, string reason);

    [LoggerMessage(3, LogLevel.Debug, "The transfer of a value to a client was interrupted: {Reason}")]
    private static partial void LogTransferInterrupted(ILogger logger, string reason);

    [LoggerMessage(9, LogLevel.Warning,
        "A client's HTTP {Method} request failed because the heap is full. Lower --memory, or add memory.")]
    private static partial void LogOutOfMemory(ILogger logger, string method);

    [LoggerMessage(EventId = 4, Message = "A client's HTTP {Method} request failed: {Reason}")]
    private static partial void LogFailed(ILogger logger, LogLevel level, string method, string reason);
}
