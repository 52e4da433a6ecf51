using System.Diagnostics;
using Pinyon.Server.Access;
using Pinyon.Server.Http;

namespace Pinyon.Server.Telemetry;

/// <summary>Makes a client's request a span, which continues the client's trace. It names the route and never the
/// path, since that has the key.</summary>
internal static class RequestTraces
{
    public const string Name = "Pinyon.Server";

    private static readonly ActivitySource Source = new(Name);

    /// <summary>The same route with traces; probes and scrapes get none.</summary>
    public static HttpRoute Of(HttpRoute route) => route.Audience is Audience.Clients or Audience.Writers
        ? route with { Handler = (context, path) => AnswerAsync(route, context, path.ToString()) }
        : route;

    private static async Task AnswerAsync(HttpRoute route, HttpContext context, string path)
    {
        HttpRequest request = context.Request;
        _ = ActivityContext.TryParse(request.Headers.TraceParent, null, isRemote: true, out ActivityContext client);
        string method = request.Method is "GET" or "HEAD" or "POST" or "PUT" or "DELETE" ? request.Method : "_OTHER";
        using Activity? span = Source.StartActivity($"{method} /{route.Path}", ActivityKind.Server, client);
        span?.SetTag("http.request.method", method);
        try
        {
            await route.Handler(context, path);
            span?.SetTag("http.response.status_code", context.Response.StatusCode);
        }
        catch (Exception fault)
        {
            span?.SetStatus(ActivityStatusCode.Error).SetTag("error.type", fault.GetType().Name);
            throw;
        }
    }
}
