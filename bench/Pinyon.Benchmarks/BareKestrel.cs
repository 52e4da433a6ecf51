using System.Buffers;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Pinyon.Benchmarks;

/// <summary>A Kestrel server that sends a constant response, to measure the cost of HTTP without a cache.</summary>
/// <remarks>
/// It has the Kestrel settings of pinyon-server, but none of its connection middleware. The response has the headers of
/// a REST get and is written in the same way. The driver checks that both responses have the same size.
/// </remarks>
internal static class BareKestrel
{
    private const int MaxRequestLine = (3 * ushort.MaxValue) + (4 << 10);

    public static Task RunAsync(int port, string entityTag)
    {
        var body = new byte[Keys.ValueBytes];
        Array.Fill(body, (byte)'x');
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel => Configure(kestrel, port));
        WebApplication app = builder.Build();
        app.Run(context => RespondAsync(context.Response, entityTag, body));
        return app.RunAsync();
    }

    private static void Configure(KestrelServerOptions kestrel, int port)
    {
        kestrel.AddServerHeader = false;
        kestrel.Limits.MaxRequestBodySize = null;
        kestrel.Limits.MinRequestBodyDataRate = null;
        kestrel.Limits.MaxRequestLineSize = MaxRequestLine;
        kestrel.Limits.MaxRequestBufferSize = MaxRequestLine;
        kestrel.Limits.MaxResponseBufferSize = 16 << 10;
        kestrel.Limits.RequestHeadersTimeout = TimeSpan.FromSeconds(10);
        kestrel.Limits.KeepAliveTimeout = TimeSpan.FromSeconds(60);
        kestrel.Listen(IPAddress.Loopback, port, listen => listen.Protocols = HttpProtocols.Http1);
    }

    private static async Task RespondAsync(HttpResponse response, string entityTag, byte[] body)
    {
        IHeaderDictionary headers = response.Headers;
        headers.ETag = entityTag;
        headers.ContentType = "application/octet-stream";
        headers.XContentTypeOptions = "nosniff";
        headers.AcceptRanges = "bytes";
        headers.ContentLength = body.Length;
        await response.StartAsync(CancellationToken.None);
        response.BodyWriter.Write(body);
        await response.BodyWriter.FlushAsync(CancellationToken.None);
    }
}
