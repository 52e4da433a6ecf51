using System.Collections.Concurrent;
using System.Net;

namespace Pinyon.Demo;

/// <summary>
/// The slow web server behind the cache. It counts loads itself, independently of the nodes' statistics.
/// </summary>
internal sealed class DemoOrigin : IAsyncDisposable
{
    /// <summary>A key that shoppers often read, but that the origin does not have.</summary>
    public const string AbsentKey = "banner:sale";

    private readonly ConcurrentDictionary<string, int> _loads = new();
    private readonly WebApplication _server;

    public DemoOrigin()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _server = builder.Build();
        _server.Run(RespondAsync);
    }

    /// <summary>How often each product was loaded.</summary>
    public ICollection<int> Loads => _loads.Values;

    /// <summary>Returns the value of a product, whose size depends on its key.</summary>
    public static string PageOf(string product) =>
        product.PadRight(2_000 + product.Aggregate(0, (hash, letter) => ((hash * 397) + letter) % 16_000), '.');

    /// <summary>Starts the server and returns its URL.</summary>
    public async Task<string> StartAsync()
    {
        await _server.StartAsync();
        return _server.Urls.Single();
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private async Task RespondAsync(HttpContext context)
    {
        string key = context.Request.Path.Value![1..];
        string value = key;
        int milliseconds = 20;
        switch (key.Split(':')[0])
        {
            case "product":
                _loads.AddOrUpdate(key, 1, (_, count) => count + 1);
                value = PageOf(key);
                break;
            case "search":
                value = key.PadRight(key.Length * 2_000, '.');
                milliseconds = 120;
                break;
            case "review":
                value = key.PadRight(1_000, '.');
                break;
            case "price": // A mistake to find: prices never change, but expire after two seconds.
                context.Response.Headers.CacheControl = "max-age=2";
                break;
            case "stock": // A mistake to find: the stock changes, but nobody invalidates it.
                value = $"{key} {TimeProvider.System.GetUtcNow().ToUnixTimeSeconds() / 10}";
                break;
            default: // A mistake to find: the group does not cache that a key is absent.
                context.Response.StatusCode = StatusCodes.Status404NotFound;
                break;
        }

        await Task.Delay(TimeSpan.FromMilliseconds(milliseconds), TimeProvider.System, context.RequestAborted);
        await context.Response.WriteAsync(value, context.RequestAborted);
    }
}
