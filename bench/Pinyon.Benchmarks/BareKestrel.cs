using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Pinyon.Benchmarks;

/// <summary>A Kestrel server with its default settings, to measure the cost of HTTP without a cache.</summary>
/// <remarks>A PUT's body is discarded. A GET receives a constant body of the last PUT's length.</remarks>
internal sealed class BareKestrel
{
    private byte[] _body = [];

    public static async Task RunAsync(int port, int tlsPort, string certificateFile, string keyFile)
    {
        using var certificate = X509Certificate2.CreateFromPemFile(certificateFile, keyFile);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.ConfigureEndpointDefaults(listen => listen.Protocols = HttpProtocols.Http1);
            kestrel.Listen(IPAddress.Loopback, port);
            kestrel.Listen(IPAddress.Loopback, tlsPort, listen => listen.UseHttps(certificate));
        });
        await using WebApplication app = builder.Build();
        app.Run(new BareKestrel().RespondAsync);
        await app.RunAsync();
    }

    private Task RespondAsync(HttpContext context) =>
        HttpMethods.IsPut(context.Request.Method) ? DiscardBodyAsync(context) : SendBodyAsync(context.Response);

    private async Task DiscardBodyAsync(HttpContext context)
    {
        PipeReader reader = context.Request.BodyReader;
        long length = 0;
        ReadResult result;
        do
        {
            result = await reader.ReadAsync(CancellationToken.None);
            length += result.Buffer.Length;
            reader.AdvanceTo(result.Buffer.End);
        }
        while (!result.IsCompleted);

        if (_body.Length != length) _body = new byte[length];
        context.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    private async Task SendBodyAsync(HttpResponse response)
    {
        byte[] body = _body;
        response.ContentType = "application/octet-stream";
        response.ContentLength = body.Length;
        await response.StartAsync(CancellationToken.None);
        response.BodyWriter.Write(body);
        await response.BodyWriter.FlushAsync(CancellationToken.None);
    }
}
