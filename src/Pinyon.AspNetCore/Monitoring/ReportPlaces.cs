using Microsoft.AspNetCore.Http;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>
/// Limits how many monitoring responses an endpoint builds and sends concurrently, and responds with 503 beyond the
/// limit. A response can take megabytes of memory, and its client may never read it.
/// </summary>
internal sealed class ReportPlaces(TimeProvider time)
{
    private const int Places = 8;

    private static readonly TimeSpan SendTimeout = TimeSpan.FromSeconds(5);

    private int _taken;

    public async Task SendAsync(HttpContext context, string contentType, Func<string> report)
    {
        bool hasPlace = Interlocked.Increment(ref _taken) <= Places;
        try
        {
            if (!hasPlace) context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
            context.Response.ContentType = hasPlace ? contentType : "text/plain";
            context.Response.Headers.CacheControl = "no-store";
            string text = hasPlace ? report() : "Too many reports are being sent. Try again.\n";
            using var deadline = new CancellationTokenSource(SendTimeout, time);
            using var sending = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, context.RequestAborted);
            await context.Response.WriteAsync(text, sending.Token);
        }
        catch (OperationCanceledException)
        {
            context.Abort();
        }
        finally
        {
            Interlocked.Decrement(ref _taken);
        }
    }
}
