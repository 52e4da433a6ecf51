// A fixed-window rate limit per client address. All instances of the application share the same counters.
using Pinyon;

var builder = WebApplication.CreateBuilder(args);
builder.AddPinyon().AddGroup("limits");
var app = builder.Build();

CacheGroup counts = app.Services.GetRequiredKeyedService<CacheGroup>("limits");
int limit = app.Configuration.GetValue("Limit", 10);
var window = new CacheValue { TimeToLive = app.Configuration.GetValue("Window", TimeSpan.FromMinutes(1)) };

app.Use(async (context, next) =>
{
    if (await IsAllowedAsync(context)) await next(context);
    else context.Response.StatusCode = StatusCodes.Status429TooManyRequests;
});
app.MapGet("/", () => "Hello");
app.Run();

async Task<bool> IsAllowedAsync(HttpContext context)
{
    CacheKey client = $"client {context.Connection.RemoteIpAddress}";
    long count = 0;
    try
    {
        // The increment is atomic across the cluster. A client's first request creates the counter, which expires at
        // the end of the window.
        count = await counts.IncrementAsync(client, 1, window, context.RequestAborted);
        context.Response.Headers["RateLimit-Remaining"] = $"{Math.Max(0, limit - count)}";
        if (count > limit && await counts.TouchAsync(client, context.RequestAborted) is { TimeToLive: { } left })
        {
            context.Response.Headers.RetryAfter = $"{Math.Ceiling(left.TotalSeconds)}";
        }
    }
    catch (CacheException exception)
    {
        // Fail open: if the counter's owner fails during the increment, allow the request without counting it.
        app.Logger.LogWarning("The counter of {Client} is not available: {Reason}", client, exception.Message);
    }

    return count <= limit;
}
