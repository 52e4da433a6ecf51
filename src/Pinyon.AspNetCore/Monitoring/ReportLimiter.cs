using Microsoft.AspNetCore.Http;

namespace Pinyon.AspNetCore.Monitoring;

/// <summary>
/// Limits how many monitoring responses an endpoint builds and sends concurrently, and responds with 503 beyond the
/// limit. A response can take megabytes of memory, and its client may never read it.
/// </summary>
internal sealed class ReportLimiter(TimeProvider time)
{
    private const int MaxConcurrentReports = 8;

    private static readonly TimeSpan SendTimeout = TimeSpan.FromSeconds(5);

    private int _activeReports;

    public Task SendAsync(HttpContext context, string contentType, Func<string> createReport) =>
        SendAsync(context, contentType, _ => Task.FromResult(createReport()));

    public async Task SendAsync(
        HttpContext context, string contentType, Func<CancellationToken, Task<string>> createReport)
    {
        bool hasPermit = Interlocked.Increment(ref _activeReports) <= MaxConcurrentReports;
        try
        {
            if (!hasPermit) context.Response.StatusCode = StatusCodes.Status503ServiceUnavailable;
            context.Response.ContentType = hasPermit ? contentType : "text/plain";
            context.Response.Headers.CacheControl = "no-store";
            string text = hasPermit
                ? await createReport(context.RequestAborted)
                : "Too many reports are being sent. Try again.\n";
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
            Interlocked.Decrement(ref _activeReports);
        }
    }
}
