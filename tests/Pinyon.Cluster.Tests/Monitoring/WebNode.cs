using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>A web application with a node, in this process and in the environment Production.</summary>
internal sealed class WebNode : IAsyncDisposable
{
    public WebNode(Action<PinyonBuilder>? configure = null, string environment = "Production")
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { EnvironmentName = environment });
        builder.WebHost.UseKestrelCore().UseUrls($"{Client.BaseAddress}");
        builder.Services.AddRouting();
        PinyonBuilder pinyon = builder.AddPinyon(options =>
            (options.Name, options.MemoryBytes, options.RequestTimeout) = ("web1", 32 << 20, TimeSpan.FromSeconds(30)));
        configure?.Invoke(pinyon);
        App = builder.Build();
        App.MapPinyonHealth();
        App.MapPinyonMetrics().AllowAnonymous();
    }

    public WebApplication App { get; }

    public HttpClient Client { get; } = new() { BaseAddress = new Uri($"http://127.0.0.1:{Ports.Next()}/") };

    public PinyonNode Node => App.Services.GetRequiredService<PinyonNode>();

    public CacheGroup Group => Node.GetGroup("default");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public Task StartAsync() => App.StartAsync(Cancellation);

    public async Task<(HttpStatusCode Status, string Text)> RequestAsync(string path, string method = "GET")
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), path);
        using HttpResponseMessage answer = await Client.SendAsync(request, Cancellation);
        return (answer.StatusCode, await answer.Content.ReadAsStringAsync(Cancellation));
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await App.StopAsync(new CancellationToken(canceled: true))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await App.DisposeAsync();
    }
}
