using Microsoft.Extensions.Caching.Hybrid;
using Pinyon;

// Caches the files of the folder in the setting "Database". A read responds with status 201 if its factory has run.
WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Warning);
builder.Logging.AddSimpleConsole(options => options.TimestampFormat = "HH:mm:ss.fff ");
builder.AddPinyon(options => options.MemoryBytes = 16 << 20).AddHybridCache();
WebApplication app = builder.Build();
app.UseDeveloperExceptionPage();
app.MapPinyonHealth();

app.MapGet("/keys/{key}", async (string key, string tag, HybridCache cache) =>
{
    int status = StatusCodes.Status200OK;
    string value = await cache.GetOrCreateAsync(key, LoadAsync, tags: [tag]);
    return Results.Text(value, statusCode: status);

    async ValueTask<string> LoadAsync(CancellationToken token)
    {
        status = StatusCodes.Status201Created;
        return await File.ReadAllTextAsync(Path.Combine(app.Configuration["Database"]!, key), token);
    }
});
app.MapPut("/keys/{key}", (string key, string tag, string value, HybridCache cache) =>
    cache.SetAsync(key, value, tags: [tag]));
app.MapDelete("/keys/{key}", (string key, HybridCache cache) => cache.RemoveAsync(key));
app.MapDelete("/tags/{tag}", (string tag, HybridCache cache) => cache.RemoveByTagAsync(tag));

await app.RunAsync();
