using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Reports;
using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;
using Pinyon.V1;

namespace Pinyon.Server.Tests.Files;

/// <summary>A one-node server in the test process, with slices of 256 KB and a group <c>g</c>.</summary>
internal sealed class FileServer : IAsyncDisposable
{
    public const int SliceLength = 256 << 10;
    public const string Group = "/v1/groups/g";
    public const string Key = $"{Group}/keys/f";

    private readonly TestMachine _machine = new();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false, MaxResponseDrainSize = 0 });
    private readonly GrpcChannel _channel;
    private readonly WebApplication _app;

    private FileServer(string origin, string[] flags)
    {
        (int http, int grpc) = (Ports.Next(), Ports.Next());
        _app = ServerHost.Build(_machine.OptionsOf(
        [
            "--http", $"{http}", "--peer-listen", $"{Ports.Next()}", "--grpc", $"{grpc}", "--memory", "24MB",
            "--log-level", "critical", "--request-timeout", "30s", "--groups", $"g={origin}", .. flags,
        ]));
        _channel = GrpcChannel.ForAddress($"http://127.0.0.1:{grpc}");
        Rest = new RestClient(new Uri($"http://127.0.0.1:{http}"));
    }

    public RestClient Rest { get; }

    public Cache.CacheClient Grpc => new(_channel);

    public PinyonNode Node => _app.Services.GetRequiredService<PinyonNode>();

    public ServerGroups Groups => _app.Services.GetRequiredService<ServerGroups>();

    public IEnumerable<HealthProblem> Problems => Groups.FindProblems(Node);

    public long StoredSlices => Node.LocalGroups.Find("g (slices)")?.Statistics.Entries ?? 0;

    public static async Task<FileServer> StartAsync(string origin, params string[] flags)
    {
        var server = new FileServer(origin, flags);
        await server._app.StartAsync(TestContext.Current.CancellationToken);
        return server;
    }

    /// <summary>Returns the body of a download as soon as its headers have arrived.</summary>
    public Task<Stream> OpenAsync(string path = Key) =>
        _http.GetStreamAsync(new Uri(Rest.Node, path), TestContext.Current.CancellationToken);

    public async Task ShouldServeAsync(VerifiedFile file)
    {
        await using Stream body = await OpenAsync();
        (await file.VerifyAsync(body)).ShouldBe(file.Length);
    }

    /// <summary>Changes the group's origin, as a reload of the configuration does.</summary>
    public void Reconfigure(string origin)
    {
        ServerOptions next = _machine.OptionsOf("--memory", "24MB", "--groups", $"g={origin}");
        GroupOptions group = next.Node.Groups.Single(each => each.Name == "g").Clone();
        Groups.Update(next.Groups.Single(each => each.Options.Name == "g"), group);
        Node.Api.Groups.Declare(group).ShouldBeEmpty();
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        _channel.Dispose();
        Rest.Dispose();
        await _app.DisposeAsync();
        _machine.Dispose();
    }
}
