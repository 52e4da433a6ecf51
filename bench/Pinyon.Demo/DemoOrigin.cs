using System.Collections.Concurrent;
using System.Net;

namespace Pinyon.Demo;

/// <summary>
/// The slow web server behind the cache. It counts loads itself, independently of the nodes' statistics.
/// </summary>
internal sealed class DemoOrigin : IAsyncDisposable
{
    /// <summary>The prefix of the warm-up's keys, which are neither counted nor cached.</summary>
    public const string Sample = "sample-";

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(20);

    private readonly ConcurrentDictionary<string, int> _loads = new();
    private readonly WebApplication _server;

    public DemoOrigin()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        _server = builder.Build();
        _server.Run(RespondAsync);
    }

    /// <summary>How often each key was loaded.</summary>
    public ICollection<int> Loads => _loads.Values;

    public static string PageOf(string product) => product.PadRight(12_000, '.');

    /// <summary>Starts the server and returns its URL.</summary>
    public async Task<string> StartAsync()
    {
        await _server.StartAsync();
        return _server.Urls.Single();
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    private async Task RespondAsync(HttpContext context)
    {
        string product = context.Request.Path.Value![1..];
        if (product.StartsWith(Sample, StringComparison.Ordinal)) context.Response.Headers.CacheControl = "no-store";
        else _loads.AddOrUpdate(product, 1, (_, count) => count + 1);
        await Task.Delay(Delay, TimeProvider.System, context.RequestAborted);
        await context.Response.WriteAsync(PageOf(product), context.RequestAborted);
    }
}
