using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;
using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>
/// A web application with Microsoft's Redis output cache. It serves the pages <c>/{tag}/{number}</c>, each of which has
/// one tag. Every rendering of a page has a different text.
/// </summary>
internal sealed class OutputCacheApplication(WebApplication application, ConnectionMultiplexer connection)
    : IAsyncDisposable
{
    private readonly HttpClient _client = new() { BaseAddress = new Uri(application.Urls.Single()) };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static async Task<OutputCacheApplication> StartAsync(ConfigurationOptions redis)
    {
        ConnectionMultiplexer connection = await ConnectionMultiplexer.ConnectAsync(redis);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRouting();
        builder.Services.AddOutputCache(options => options.DefaultExpirationTimeSpan = TimeSpan.FromHours(1));
        builder.Services.AddStackExchangeRedisOutputCache(options =>
            options.ConnectionMultiplexerFactory = () => Task.FromResult<IConnectionMultiplexer>(connection));
        WebApplication application = builder.Build();
        application.UseOutputCache();
        application.MapGet("/{tag}/{number}", Render).CacheOutput();
        await application.StartAsync(Cancellation);
        return new OutputCacheApplication(application, connection);
    }

    /// <summary>Requests the first <paramref name="count"/> pages of each tag, and returns their texts.</summary>
    public async Task<string[]> GetPagesAsync(IEnumerable<string> tags, int count)
    {
        string[] paths = [.. tags.SelectMany(tag => Enumerable.Range(0, count).Select(number => $"{tag}/{number}"))];
        string[] pages = new string[paths.Length];
        var options = new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = Cancellation };
        await Parallel.ForAsync(0, paths.Length, options, async (i, token) =>
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, paths[i]);

            // The host is part of the cache key, and is the same for all instances behind a load balancer.
            request.Headers.Host = "shop.example";
            using HttpResponseMessage response = await _client.SendAsync(request, token);
            pages[i] = await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(token);
        });
        return pages;
    }

    public async Task EvictAsync(IEnumerable<string> tags)
    {
        IOutputCacheStore store = application.Services.GetRequiredService<IOutputCacheStore>();
        await Task.WhenAll(tags.Select(tag => store.EvictByTagAsync(tag, Cancellation).AsTask()));
    }

    /// <summary>
    /// Waits for the commands whose replies the library ignores: those that tag a page, and those that delete it.
    /// Until then, other connections may not see their effects, with Redis as with Pinyon.
    /// </summary>
    public Task WaitForCommandsAsync() => connection.GetDatabase().PingAsync();

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await application.DisposeAsync();
        await connection.DisposeAsync();
    }

    private static string Render(string tag, HttpContext context)
    {
        context.Features.Get<IOutputCacheFeature>().ShouldNotBeNull().Context.Tags.Add(tag);
        return $"{tag} {Guid.NewGuid()}";
    }
}
