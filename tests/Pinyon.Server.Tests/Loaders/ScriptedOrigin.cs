using System.Collections.Concurrent;
using System.Globalization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>A real web server on loopback that records its requests, and responds as a test tells it to.</summary>
internal sealed class ScriptedOrigin : IAsyncDisposable
{
    private readonly WebApplication _app;

    public ScriptedOrigin(TimeProvider time)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        _app = builder.Build();
        _app.Run(async context =>
        {
            var request = new Request(
                context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget,
                new HeaderDictionary(context.Request.Headers.ToDictionary(StringComparer.OrdinalIgnoreCase)));
            Requests.Enqueue(request);
            string[] lines = Respond(request).Split('|', StringSplitOptions.RemoveEmptyEntries);
            context.Response.StatusCode = int.Parse(lines[0], CultureInfo.InvariantCulture);
            context.Response.Headers.Date = $"{time.GetUtcNow():r}";
            foreach (string[] header in lines.Skip(1).Select(line => line.Split(": ", 2)))
            {
                context.Response.Headers[header[0]] = header[1];
            }

            if (context.Response.StatusCode is 304) return;
            if (Body(request) is { } body) await context.Response.Body.WriteAsync(body, context.RequestAborted);
            else await context.Response.WriteAsync($"body {Requests.Count}", context.RequestAborted);
        });
    }

    public string Address => _app.Urls.Single();

    public ConcurrentQueue<Request> Requests { get; } = new();

    /// <summary>Returns the status and the headers of a response, as in <c>302|Location: /login</c>.</summary>
    public Func<Request, string> Respond { get; set; } = _ => "200";

    /// <summary>Returns the body of a response, or null for "body" and the number of the request.</summary>
    public Func<Request, byte[]?> Body { get; set; } = _ => null;

    public Task StartAsync() => _app.StartAsync(TestContext.Current.CancellationToken);

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    public sealed record Request(string Target, IHeaderDictionary Headers);
}
