using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests;

/// <summary>Tests the peer port next to the application's own endpoints, over real sockets.</summary>
public sealed class PeerEndpointTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void Embedding_a_node_adds_no_gRPC_or_Protobuf_assemblies()
    {
        // The runtime lists all assemblies that this test project gets from its references, even unused ones.
        string[] paths = ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator);
        string[] names = [.. paths.Select(path => Path.GetFileName(path))];

        names.ShouldContain("Pinyon.Peering.dll");
        names.Where(name => name.Contains("Grpc") || name.Contains("Protobuf")).ShouldBeEmpty();
    }

    [Fact]
    public async Task An_application_keeps_its_own_URLs_when_it_opens_a_peer_port()
    {
        await using WebApplication app = Build(web => web.UseUrls("http://127.0.0.1:0"));
        app.MapGet("/", () => "hello");
        await app.StartAsync(Token);

        string url = app.Urls.Single();
        using var client = new HttpClient();

        (await client.GetStringAsync(new Uri(url), Token)).ShouldBe("hello");
        await ShouldBePeerPortAsync(PeersOf(app));
    }

    [Fact]
    public async Task An_application_with_a_peer_port_keeps_URLs_that_it_adds_later()
    {
        await using WebApplication app = Build(_ => { });
        app.MapGet("/", () => "hello");
        app.Urls.Add("http://127.0.0.1:0");
        await app.StartAsync(Token);

        using var client = new HttpClient();

        (await client.GetStringAsync(new Uri(app.Urls.Single()), Token)).ShouldBe("hello");
    }

    [Fact]
    public async Task Peer_requests_bypass_the_middleware_of_the_application()
    {
        await using WebApplication app = Build(web => web.UseUrls("http://127.0.0.1:0"));
        int seen = 0;
        app.Run(_ =>
        {
            seen++;
            return Task.CompletedTask;
        });
        await app.StartAsync(Token);

        await ShouldBePeerPortAsync(PeersOf(app));

        seen.ShouldBe(0);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Two_nodes_in_one_process_share_their_entries()
    {
        int[] ports = [Ports.Next(), Ports.Next()];
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddLogging();
        builder.Services.AddPinyon("a", options => Describe(options, "a", ports)).AddGroup("users");
        builder.Services.AddPinyon("b", options => Describe(options, "b", ports)).AddGroup("users");
        using IHost host = builder.Build();
        await host.StartAsync(Token);
        var a = host.Services.GetRequiredKeyedService<CacheGroup>("a/users");
        var b = host.Services.GetRequiredKeyedService<CacheGroup>("b/users");

        foreach (int number in Enumerable.Range(0, 100))
        {
            await a.SetAsync($"key{number}", new CacheValue(new[] { (byte)number }), Token);
            (await b.GetAsync($"key{number}", Token))!.Value.Bytes.ToArray().ShouldBe([(byte)number]);
        }

        host.Services.GetRequiredKeyedService<PinyonNode>("a").Statistics.PeerCalls.ShouldBeGreaterThan(0);
        await host.StopAsync(Token);
    }

    [Fact]
    public async Task A_node_that_is_the_only_listed_member_runs_alone()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddLogging();
        builder.Services.AddPinyon(options =>
        {
            options.Name = "node1";
            options.Members.Add(new Member("node1", $"127.0.0.1:{Ports.Next()}"));
        });
        using IHost host = builder.Build();
        await host.StartAsync(Token);

        var group = host.Services.GetRequiredKeyedService<CacheGroup>("default");
        await group.SetAsync("pine", new CacheValue("nut"u8.ToArray()), Token);

        (await group.GetAsync("pine", Token)).ShouldNotBeNull();
        await host.StopAsync(Token);
    }

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData("127.0.0.1")]
    [InlineData("::1")]
    public async Task The_peer_port_listens_on_all_addresses_by_default(string address)
    {
        Assert.SkipUnless(
            Socket.OSSupportsIPv6 || address == "127.0.0.1", "This machine has no IPv6.");
        int[] ports = [Ports.Next(), Ports.Next()];
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddLogging();
        builder.Services.AddPinyon(options =>
        {
            Describe(options, "a", ports);
            options.InsecurePeers = true;
        });
        using IHost host = builder.Build();
        await host.StartAsync(Token);

        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Parse(address), ports[0], Token);

        client.Connected.ShouldBeTrue();
        await host.StopAsync(Token);
    }

    [Fact]
    public async Task Startup_with_remote_members_and_no_secret_says_what_is_missing()
    {
        int port = Ports.Next();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddLogging();
        builder.Services.AddPinyon(options =>
        {
            options.Name = "a";
            options.MemoryBytes = 64 << 20;
            options.Members.Add(new Member("a", $"10.0.0.1:{port}"));
            options.Members.Add(new Member("b", "10.0.0.2:7946"));
        });
        using IHost host = builder.Build();

        (await Should.ThrowAsync<OptionsValidationException>(host.StartAsync(Token))).Message.ShouldBe(
            $"Pinyon cannot start: Members puts this node at 10.0.0.1:{port}, where non-members could read and write "
                + "all entries; give all members PeerSecretFile, or allow it with InsecurePeers.");
    }

    private static void Describe(PinyonOptions options, string name, int[] ports)
    {
        options.Name = name;
        options.MemoryBytes = 64 << 20;
        options.Members.Add(new Member("a", $"127.0.0.1:{ports[0]}"));
        options.Members.Add(new Member("b", $"127.0.0.1:{ports[1]}"));
    }

    private static WebApplication Build(Action<IWebHostBuilder> configure)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        configure(builder.WebHost);
        builder.AddPinyon(options =>
        {
            options.PeerEndpoint = new IPEndPoint(IPAddress.Loopback, 0);
            options.JoinLocal = false;
        });
        return builder.Build();
    }

    private static Uri PeersOf(WebApplication app) =>
        new($"http://{app.Services.GetRequiredService<NodeHostedService>().Server!.EndPoint}");

    private static async Task ShouldBePeerPortAsync(Uri address)
    {
        using var client = new HttpClient();
        using HttpResponseMessage response = await client.GetAsync(address, Token);
        response.StatusCode.ShouldBe(HttpStatusCode.BadRequest);
        (await response.Content.ReadAsStringAsync(Token)).ShouldContain("peer port");
    }
}
