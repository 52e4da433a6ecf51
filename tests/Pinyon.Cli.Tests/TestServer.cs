extern alias server;

using Microsoft.AspNetCore.Builder;
using Pinyon.TestKit.Processes;
using server::Pinyon.Server;
using server::Pinyon.Server.Configuration;

namespace Pinyon.Cli.Tests;

/// <summary>A server that runs in the test's process, on a free loopback port.</summary>
internal sealed class TestServer(WebApplication app, int port) : IAsyncDisposable
{
    /// <summary>The server's address as <c>HOST:PORT</c>.</summary>
    public string Address => $"127.0.0.1:{Port}";

    public int Port { get; } = port;

    /// <summary>A client for checking the server's state without the command.</summary>
    public HttpClient Http { get; } = new() { BaseAddress = new Uri($"http://127.0.0.1:{port}") };

    public static async Task<TestServer> StartAsync(params string[] flags)
    {
        int port = Ports.Next();
        string[] memory = flags.Contains("--memory") ? [] : ["--memory", "64MB"];
        string[] arguments =
            ["--http", $"{port}", "--peer-listen", $"{Ports.Next()}", "--log-level", "error", .. memory, .. flags];
        ConfigurationResult configuration = ServerOptionsReader.Read(ConfigurationInput.FromProcess(arguments));
        configuration.Errors.ShouldBeEmpty();
        WebApplication app = ServerHost.Build(configuration.Options!);
        await app.StartAsync(TestContext.Current.CancellationToken);
        return new TestServer(app, port);
    }

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        await app.StopAsync();
        await app.DisposeAsync();
    }
}
