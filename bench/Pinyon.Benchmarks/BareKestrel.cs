using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Pinyon.Benchmarks;

/// <summary>A Kestrel server that sends a constant response, to measure the cost of HTTP without a cache.</summary>
internal static class BareKestrel
{
    public static Task RunAsync(int port, int responseBytes)
    {
        var body = new byte[responseBytes];
        Array.Fill(body, (byte)' ');
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.ListenLocalhost(port);
        });
        WebApplication app = builder.Build();
        app.Run(context => RespondAsync(context, body));
        return app.RunAsync();
    }

    private static async Task RespondAsync(HttpContext context, byte[] body)
    {
        context.Response.ContentType = "application/json; charset=utf-8";
        context.Response.ContentLength = body.Length;
        await context.Response.BodyWriter.WriteAsync(body, context.RequestAborted);
    }
}
