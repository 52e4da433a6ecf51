using System.Diagnostics;
using Pinyon.Server.Access;
using Pinyon.Server.Http;

namespace Pinyon.Server.Telemetry;

/// <summary>
/// Creates a tracing span for each client HTTP request, continuing the client's trace if the request has one. The span
/// is named after the route and not the request path, because the path contains the cache key.
/// </summary>
internal static class RequestTracing
{
    public const string SourceName = "Pinyon.Server";

    private static readonly ActivitySource Source = new(SourceName);

    /// <summary>
    /// Returns a copy of <paramref name="route"/> whose handler creates a span per request. Administrative routes, such
    /// as probes and metric scrapes, are returned unchanged.
    /// </summary>
    public static HttpRoute Wrap(HttpRoute route) => route.Access is not (RouteAccess.Admin or RouteAccess.Anonymous)
        ? route with { Handler = (context, path, grant) => HandleWithSpanAsync(route, context, path.ToString(), grant) }
        : route;

    /// <summary>Starts the span of a gRPC call. Returns null if traces are not exported.</summary>
    /// <param name="context">The call's request.</param>
    /// <param name="method">The service and the method, such as <c>pinyon.v1.Cache/Get</c>.</param>
    public static Activity? StartCall(HttpContext context, string method)
    {
        if (!Source.HasListeners()) return null;
        _ = ActivityContext.TryParse(
            context.Request.Headers.TraceParent, null, isRemote: true, out ActivityContext parentContext);
        return Source.StartActivity(method, ActivityKind.Server, parentContext)?.SetTag("rpc.system", "grpc");
    }

    private static async Task HandleWithSpanAsync(HttpRoute route, HttpContext context, string path, ClientGrant grant)
    {
        HttpRequest request = context.Request;
        _ = ActivityContext.TryParse(
            request.Headers.TraceParent, null, isRemote: true, out ActivityContext parentContext);
        bool isKnownMethod = request.Method is "GET" or "HEAD" or "POST" or "PUT" or "PATCH" or "DELETE";
        string method = isKnownMethod ? request.Method : "_OTHER";
        using Activity? span = Source.StartActivity($"{method} /{route.Path}", ActivityKind.Server, parentContext);
        span?.SetTag("http.request.method", method);
        try
        {
            await route.Handler(context, path, grant);
            span?.SetTag("http.response.status_code", context.Response.StatusCode);
        }
        catch (Exception exception)
        {
            span?.SetStatus(ActivityStatusCode.Error).SetTag("error.type", exception.GetType().Name);
            throw;
        }
    }
}
