using System.Net;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Access;

/// <summary>Tests a group that only a .NET client declares, on a server that opens only its peer port.</summary>
[Trait("Tier", "integration")]
public sealed class ClientGroupTests : IAsyncDisposable
{
    private const string Key = "/v1/groups/hybrid/keys/user:7";

    private readonly TestMachine _machine = new();
    private WebApplication _server = null!;
    private IHost _client = null!;
    private string _token = "";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_flags_of_the_server_apply_to_the_group_of_a_client()
    {
        await StartAsync("--replicas 1 --eviction lru --groups default;replicas=2");

        GroupOptions options = _server.Services.GetRequiredService<PinyonNode>().GetLocalGroup("hybrid").Options;

        (options.ReplicaCount, options.Eviction).ShouldBe((1, EvictionPolicyKind.Lru));
    }

    [Theory]
    [InlineData("--http 8080", "read")]
    [InlineData("--http 0.0.0.0:8080 --tokens tokens", "read,write")]
    [InlineData("--http 0.0.0.0:8080 --tokens tokens", "read,write:hybrid")]
    public async Task An_operator_can_read_and_delete_but_not_store(string flags, string scope)
    {
        await StartAsync(flags, scope);

        (await SendAsync("GET", Key, 200)).ShouldContain("Ada");
        (await SendAsync("GET", "/v1/groups/hybrid/keys", 200)).ShouldContain("user:7");
        (await SendAsync("PUT", Key, 403)).ShouldContain("--groups");
        await SendAsync("GET", $"{Key}?lease=60s", 403);
        await SendAsync("DELETE", Key, 204);
        (await GetOrCreateAsync("Bob")).ShouldBe("Bob");
        await SendAsync("POST", "/v1/groups/hybrid/clear", 204);
        (await GetOrCreateAsync("Eve")).ShouldBe("Eve");
    }

    [Theory]
    [InlineData("--http 0.0.0.0:8080", "--tokens")]
    [InlineData("--resp 0.0.0.0:6379", "--tokens")]
    [InlineData("--tokens tokens", "for this cache group")]
    public async Task Other_callers_can_neither_read_nor_delete(string flags, string explanation)
    {
        await StartAsync(flags, "read,write,admin:default");

        (await SendAsync("GET", Key, 403)).ShouldContain(explanation);
        await SendAsync("GET", "/v1/groups/hybrid/entries", 403);
        await SendAsync("DELETE", Key, 403);

        (await GetOrCreateAsync("Bob")).ShouldBe("Ada");
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _server.DisposeAsync();
        _machine.Dispose();
    }

    private async Task StartAsync(string flags, string scope = "read")
    {
        (_token, string line) = TokenList.Generate("operator", scope);
        int port = Ports.Next();
        string arguments = $"--peer-listen {port} --insecure-peers --memory 16MB --log-level none {flags}";
        _server = ServerHost.Build(_machine.WithFile("tokens", line).OptionsOf(arguments.Split(' ')));
        await _server.Services.GetRequiredService<NodeHostedService>().JoinAsync();

        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.AddPinyon(options => options.Servers = $"127.0.0.1:{port}").AddHybridCache();
        _client = builder.Build();
        await _client.StartAsync(Cancellation);
        for (int i = 0; i < 3; i++) await GetOrCreateAsync("Ada");
    }

    private ValueTask<string> GetOrCreateAsync(string value) => _client.Services.GetRequiredService<HybridCache>()
        .GetOrCreateAsync("user:7", _ => ValueTask.FromResult(value), cancellationToken: Cancellation);

    private async Task<string> SendAsync(string method, string path, int expectedStatus)
    {
        using var body = new MemoryStream();
        var context = new DefaultHttpContext { RequestServices = _server.Services, Response = { Body = body } };
        context.Connection.RemoteIpAddress = IPAddress.Loopback;
        context.Request.Method = method;
        context.Request.QueryString = new QueryString(new Uri($"http://localhost{path}").Query);
        context.Request.Headers.Authorization = $"Bearer {_token}";
        context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget = path;

        await ((IApplicationBuilder)_server).Build()(context);

        await context.Response.CompleteAsync();
        string text = Encoding.UTF8.GetString(body.ToArray());
        context.Response.StatusCode.ShouldBe(expectedStatus, text);
        return text;
    }
}
