using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>A host with a node and a recorded log.</summary>
internal sealed class Application : IDisposable
{
    private readonly IHost _host;

    /// <summary>Builds the host.</summary>
    /// <param name="add">Configures the node.</param>
    /// <param name="settings">The configuration, as <c>KEY=VALUE</c>.</param>
    public Application(Action<PinyonBuilder>? add, params string[] settings)
    {
        var configuration = new ConfigurationManager();
        configuration.AddCommandLine(settings);
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { Configuration = configuration });
        builder.Logging.AddProvider(new FakeLoggerProvider(Log));
        PinyonBuilder pinyon = builder.AddPinyon(options => options.MemoryBytes = 16 << 20);
        add?.Invoke(pinyon);
        _host = builder.Build();
    }

    public FakeLogCollector Log { get; } = new();

    /// <summary>The exceptions that were logged at the default levels, Information and above.</summary>
    public IReadOnlyList<Exception> Exceptions => Log.GetExceptions(LogLevel.Information);

    public IServiceProvider Services => _host.Services;

    public PinyonNode Node => Services.GetRequiredService<PinyonNode>();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>
    /// Starts the applications concurrently, waits until membership converges, and checks that all of them read a value
    /// that the first one writes.
    /// </summary>
    public static async Task ShouldFormAClusterAsync(params Application[] all)
    {
        Tier.RequireRealTime();
        await Task.WhenAll(all.Select(each => Task.Run(each.StartAsync, Token)));
        await Wait.UntilAsync(() => all.All(each => each.Node.Members.Length >= all.Length && each.IsReady));

        await all[0].Node.GetGroup("default").SetAsync("pine", new CacheValue("nut"u8.ToArray()), Token);
        foreach (Application each in all)
        {
            (await each.Node.GetGroup("default").GetAsync("pine", Token)).ShouldNotBeNull();
        }
    }

    private bool IsReady => Node.Api.Health.HasFinishedJoining();

    public Task StartAsync() => _host.StartAsync(Token);

    public Task StopAsync() => _host.StopAsync(Token);

    public void Dispose() => _host.Dispose();
}
