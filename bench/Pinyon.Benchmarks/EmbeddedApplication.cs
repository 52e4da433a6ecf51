using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Pinyon.Benchmarks;

/// <summary>A web application with an embedded node and some of the server's routes, for the scale section.</summary>
internal static class EmbeddedApplication
{
    private const string Group = "default";
    private const string KeyRoute = $"/v1/groups/{Group}/keys/{{key}}";

    public static Task RunAsync(string[] settings)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(settings);
        builder.Logging.AddFilter("Microsoft", LogLevel.Warning);
        builder.AddPinyon(options => options.MemoryBytes = 32 << 20).AddGroup(Group, group => group.ReplicaCount = 1);
        WebApplication app = builder.Build();
        var node = app.Services.GetRequiredService<PinyonNode>();
        CacheGroup cache = node.GetGroup(Group);
        app.MapPinyonHealth();
        app.MapGet("/statz", () => new { Node = node.Statistics });
        app.MapGet(KeyRoute, async (string key) =>
            await cache.GetAsync(key) is { } entry ? Results.Bytes(entry.Bytes) : Results.NotFound());
        app.MapPut(KeyRoute, async (string key, Stream body) =>
        {
            byte[] value = new byte[Keys.ValueBytes];
            await body.ReadExactlyAsync(value);
            await cache.SetAsync(key, new CacheValue(value));
            return Results.NoContent();
        });
        app.MapPost($"/v1/groups/{Group}/invalidate", async (string tag) =>
        {
            await cache.RemoveByTagAsync(tag);
            return Results.NoContent();
        });
        return app.RunAsync();
    }
}
