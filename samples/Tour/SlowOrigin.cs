using System.Net;

namespace Tour;

/// <summary>A web server that takes a second to produce a value, and reports at /loads how often it did.</summary>
internal sealed class SlowOrigin : IAsyncDisposable
{
    private readonly WebApplication _server;
    private int _loads;

    public SlowOrigin()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        builder.Services.AddRoutingCore();
        _server = builder.Build();
        _server.MapGet("/loads", () => _loads);
        _server.MapGet("/reports/sales", async () =>
        {
            Interlocked.Increment(ref _loads);
            await Task.Delay(TimeSpan.FromSeconds(1), TimeProvider.System, CancellationToken.None);
            return "sales report";
        });
    }

    /// <summary>The host and port of the started server.</summary>
    public string Address => new Uri(_server.Urls.Single()).Authority;

    public Task StartAsync(CancellationToken stop) => _server.StartAsync(stop);

    public ValueTask DisposeAsync() => _server.DisposeAsync();
}
