using System.Collections.Concurrent;
using System.Net.Http.Headers;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Pinyon.TestKit.Processes;

/// <summary>A web server on loopback that serves ranges of <see cref="VerifiedFile"/>s, and records them.</summary>
internal sealed class FileOrigin : IAsyncDisposable
{
    private const int ChunkLength = 64 << 10;

    private readonly WebApplication _app;

    private FileOrigin()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        _app = builder.Build();
        _app.Run(RespondAsync);
    }

    public string Address => _app.Urls.Single();

    /// <summary>The files by their paths, without the first slash.</summary>
    public ConcurrentDictionary<string, VerifiedFile> Files { get; } = new(StringComparer.Ordinal);

    /// <summary>The range of each request, which is null for a whole file.</summary>
    public ConcurrentQueue<RangeItemHeaderValue?> Requests { get; } = new();

    /// <summary>Runs before each body, and may change the response. Only 200 and 206 get the body.</summary>
    public Func<HttpContext, Task> BeforeBody { get; set; } = _ => Task.CompletedTask;

    public bool IgnoresRanges { get; set; }

    /// <summary>The first bytes of the requested ranges, without the heads by which files are described.</summary>
    public long[] SliceStarts =>
        [.. Requests.Where(each => each is not (null or { From: 0, To: 16_383 })).Select(each => each!.From!.Value)];

    public static async Task<FileOrigin> StartAsync()
    {
        var origin = new FileOrigin();
        await origin._app.StartAsync(TestContext.Current.CancellationToken);
        return origin;
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private async Task RespondAsync(HttpContext context)
    {
        HttpResponse response = context.Response;
        RangeItemHeaderValue? range = RangeHeaderValue.TryParse(context.Request.Headers.Range, out var header)
            ? header.Ranges.Single()
            : null;
        Requests.Enqueue(range);
        VerifiedFile? file = Files.GetValueOrDefault(context.Request.Path.Value![1..]);
        (long start, long end) = (0, file?.Length ?? 0);
        response.StatusCode = file is null ? 404 : 200;
        response.Headers.ETag = $"\"{file?.Version}\"";
        response.ContentType = "application/x-test";
        if (file is not null && range is not null && !IgnoresRanges)
        {
            (start, end) = (range.From!.Value, Math.Min(range.To!.Value + 1, file.Length));
            response.StatusCode = start < end ? 206 : 416;
            response.Headers.ContentRange = $"bytes {(start < end ? $"{start}-{end - 1}" : "*")}/{file.Length}";
        }

        await BeforeBody(context);
        if (response.StatusCode is not (200 or 206)) return;
        response.ContentLength = end - start;
        for (; start < end && !context.RequestAborted.IsCancellationRequested; start += ChunkLength)
        {
            await response.Body.WriteAsync(file!.Read(start, (int)Math.Min(ChunkLength, end - start)));
        }
    }
}
