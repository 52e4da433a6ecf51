using Pinyon.TestKit.Processes;

namespace Pinyon.Cli.Tests.Files;

/// <summary>A real server before a web server, whose values above 64 KB are files.</summary>
public sealed class FileDeployment : IAsyncLifetime
{
    internal FileOrigin Origin { get; private set; } = null!;

    internal TestServer Server { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Origin = await FileOrigin.StartAsync();
        string origin = $"{Origin.Address}/{{key}};ttl=1h;slice-threshold=64KB";
        Server = await TestServer.StartAsync("--groups", $"files={origin},dumped={origin}");
    }

    public async ValueTask DisposeAsync()
    {
        await Server.DisposeAsync();
        await Origin.DisposeAsync();
    }
}
