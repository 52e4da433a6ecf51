using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Server.Grpc;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;
using Pinyon.V1;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>
/// A one-node server in the test process, with the limits of a 128 MB container. It has the groups <c>default</c> and
/// <c>other</c>, and a group <c>files</c> whose origin has the key <c>a.txt</c>.
/// </summary>
public sealed class GrpcServer : IAsyncLifetime
{
    public const int MaxBodyBytes = 6 << 20;
    public const int MaxCalls = 200;

    private WebApplication? _app;

    public int Port { get; } = Ports.Next();

    public int HttpPort { get; } = Ports.Next();

    /// <summary>Additional flags of the server.</summary>
    public string[] Flags { get; init; } = [];

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public WebApplication App => _app ?? throw new InvalidOperationException("The server has not started.");

    public GrpcChannel Channel => field ??= GrpcChannel.ForAddress($"http://127.0.0.1:{Port}");

    /// <summary>The number of calls that hold a permit.</summary>
    public int CallCount => App.Services.GetRequiredService<GrpcFrontEnd>().CallCount;

    public long BodyBytes => App.Services.GetRequiredService<RequestBodyReader>().ReservedBytes;

    internal TestMachine Machine { get; } =
        new TestMachine { MemoryLimit = 128 << 20 }.WithFile("a.txt", "from the origin");

    internal Cache.CacheClient Client => new(Channel);

    public async ValueTask InitializeAsync()
    {
        // The origin's file must be old, because the server does not cache a file that has just been written.
        File.SetLastWriteTimeUtc(Path.Combine(Machine.Directory, "a.txt"), DateTime.UnixEpoch);
        string[] flags =
        [
            "--http", $"{HttpPort}", "--peer-listen", $"{Ports.Next()}", "--grpc", $"{Port}", "--memory", "128MB",
            "--log-level", "error", "--groups", $"default,other,files=file:{Machine.Directory}", .. Flags,
        ];
        _app = ServerHost.Build(Machine.OptionsOf(flags), Time);
        await _app.StartAsync(TestContext.Current.CancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        Channel.Dispose();
        await App.DisposeAsync();
        Machine.Dispose();
    }
}
