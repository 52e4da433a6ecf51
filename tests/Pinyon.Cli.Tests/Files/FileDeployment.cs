using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Net.Http.Headers;

namespace Pinyon.Cli.Tests.Files;

/// <summary>A real server before a web server, whose generated files depend on the beginning of the key.</summary>
public sealed class FileDeployment : IAsyncLifetime
{
    /// <summary>The length of most files, which has several slices and a partial one.</summary>
    public const int FileLength = (3 << 20) + 1;

    /// <summary>The position from which a "changing" file has another ETag.</summary>
    private const int ChangePosition = 2 << 20;

    private const int ChunkLength = 64 << 10;

    private WebApplication _origin = null!;

    internal TestServer Server { get; private set; } = null!;

    /// <summary>For each key, the total length of the ranges that the server has requested.</summary>
    internal ConcurrentDictionary<string, long> RequestedBytes { get; } = new(StringComparer.Ordinal);

    /// <summary>Returns a part of any file. The period of the bytes is a prime, so that slices differ.</summary>
    public static byte[] GetBytes(long start, int count)
    {
        var bytes = new byte[count];
        for (int i = 0; i < count; i++) bytes[i] = (byte)((start + i) % 251);
        return bytes;
    }

    public async ValueTask InitializeAsync()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        _origin = builder.Build();
        _origin.Run(RespondAsync);
        await _origin.StartAsync(TestContext.Current.CancellationToken);
        string origin = $"{_origin.Urls.Single()}/{{key}};ttl=1h;slice-threshold=64KB";
        Server = await TestServer.StartAsync("--groups", $"files={origin},dumped={origin}");
    }

    public async ValueTask DisposeAsync()
    {
        await Server.DisposeAsync();
        await _origin.DisposeAsync();
    }

    private async Task RespondAsync(HttpContext context)
    {
        string key = context.Request.Path.Value![1..];
        long length = key switch
        {
            "small" => 3,
            "huge" => 5L << 30,
            _ => FileLength,
        };
        RangeItemHeaderValue? range = context.Request.GetTypedHeaders().Range?.Ranges.Single();
        long start = range?.From ?? 0;
        long end = range?.To + 1 ?? length;
        bool hasChanged = key.StartsWith("changing", StringComparison.Ordinal) && start >= ChangePosition;

        HttpResponse response = context.Response;
        response.ContentLength = end - start;
        response.Headers.ETag = hasChanged ? "\"2\"" : "\"1\"";
        if (key is "private") response.Headers.CacheControl = "private";
        if (range is not null)
        {
            response.StatusCode = StatusCodes.Status206PartialContent;
            response.Headers.ContentRange = $"bytes {start}-{end - 1}/{length}";
            RequestedBytes.AddOrUpdate(key, end - start, (_, before) => before + end - start);
        }

        for (long position = start; position < end; position += ChunkLength)
        {
            byte[] chunk = GetBytes(position, (int)Math.Min(ChunkLength, end - position));
            await response.Body.WriteAsync(chunk, context.RequestAborted);
        }
    }
}
