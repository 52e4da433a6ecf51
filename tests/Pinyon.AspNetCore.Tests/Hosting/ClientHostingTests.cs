using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using Pinyon.Reports;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests applications that <see cref="PinyonOptions.Servers"/> makes clients, over real sockets.</summary>
[Trait("Tier", "integration")]
public sealed class ClientHostingTests : IDisposable
{
    private readonly string _address = $"127.0.0.1:{Ports.Next()}";
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-client-");

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_client_starts_without_servers_and_connects_once_one_is_up()
    {
        using Application client = await StartClientAsync("Pinyon:Dns=ignored:1", "Pinyon:MinMembers=3", Secret('a'));

        (await GetAsync(client, "one"), await GetAsync(client, "two")).ShouldBe(("one", "one"));
        await Assert.ThrowsAsync<CacheException>(() => CacheOf(client).RemoveAsync("key", Token).AsTask());
        (await CheckHealthAsync(client)).Status.ShouldBe(HealthStatus.Degraded);

        using Application server = await StartServerAsync(Secret('a'));
        await Wait.UntilAsync(async () => (await CheckHealthAsync(client)).Status is HealthStatus.Healthy);
        (await GetAsync(client, "three"), await GetAsync(server, "four")).ShouldBe(("three", "three"));
        server.Node.Members.Length.ShouldBe(1);
    }

    [Theory]
    [InlineData("Pinyon:Servers=127.0.0.1:1", null, null, "Nothing listens at 127.0.0.1:1; set Servers")]
    [InlineData("Pinyon:Servers=cache.invalid:1", null, null, "'cache.invalid' does not resolve; set Servers")]
    [InlineData("Pinyon:ClusterName=shop", null, null, "cluster 'pinyon', not 'shop'; set ClusterName")]
    [InlineData("Other=", 'a', 'b', "give this application the servers' peer secret")]
    [InlineData("Other=", 'a', null, "give this application the servers' peer secret")]
    [InlineData("Other=", null, 'a', "a peer secret on both sides or on neither")]
    public async Task The_health_check_explains_a_wrong_setting_in_one_sentence(
        string setting, char? serverSecret, char? clientSecret, string expected)
    {
        using Application server = await StartServerAsync(Secret(serverSecret));
        using Application client = await StartClientAsync(setting, Secret(clientSecret));

        await Wait.UntilAsync(async () => (await CheckHealthAsync(client)).Description!.Contains(expected));

        (await CheckHealthAsync(client)).Description!.ShouldNotContain(". ");
    }

    [Fact]
    public async Task A_malformed_server_address_fails_startup()
    {
        using var client = new Application(null, "Pinyon:Servers:0=cache:7946", "Pinyon:Servers:1=cache");

        var error = await Should.ThrowAsync<OptionsValidationException>(client.StartAsync);

        error.Failures.ShouldHaveSingleItem().ShouldMatch("^Servers .*HOST:PORT");
    }

    [Theory]
    [InlineData("HOME", null, true)]
    [InlineData("HOME", false, false)]
    [InlineData("AWS_LAMBDA_FUNCTION_NAME", null, false)]
    [InlineData("K_SERVICE", true, true)]
    public async Task The_local_cache_is_off_by_default_on_serverless_hosts(string variable, bool? setting, bool isOn)
    {
        using Application server = await StartServerAsync();
        using var client = new Application(pinyon => pinyon.AddHybridCache().Configure(options =>
        {
            options.Servers = _address;
            options.EnableLocalCache = setting;
            options.ReadEnvironment = name => name == variable ? "set" : null;
        }));

        for (int i = 0; i < 5; i++) (await GetAsync(client, $"{i}")).ShouldBe("0");

        (server.Node.GetGroup("hybrid").Statistics.NearCache.Granted > 0).ShouldBe(isOn);
    }

    [Fact]
    public async Task A_client_beyond_the_limit_is_refused_until_another_disconnects()
    {
        using var server = new Application(
            pinyon => pinyon.Services.AddSingleton(TestPeering.RealTime with { MaxConnections = 12 }),
            $"Pinyon:PeerEndpoint={_address}");
        await server.StartAsync();
        List<Application> clients = [];
        try
        {
            for (int i = 0; i < 10; i++) clients.Add(await StartClientAsync());

            (await CheckHealthAsync(clients[9])).Description!.ShouldContain("at most 9 clients");
            await Wait.UntilAsync(() => clients[9].Node.Statistics.LinksDown == 1);
            server.Node.Statistics.PeerPort.ClientConnections.ShouldBe(9);
            server.Node.Api.Reports.CreateLocalReport().Problems
                .ShouldHaveSingleItem().Message.ShouldContain("ulimit -n");
            clients[0].Dispose();
            await Wait.UntilAsync(() => clients[9].Node.FindProblem(HealthProblem.Membership) is null);
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }
    }

    [Fact]
    public async Task The_server_counts_requests_under_the_name_of_their_client()
    {
        using var server = new Application(_ => { }, $"Pinyon:PeerEndpoint={_address}");
        await server.StartAsync();
        using Application idle = await StartClientAsync();
        using Application client = await StartClientAsync();

        await client.Node.GetGroup("hybrid").SetAsync("key", new CacheValue(new byte[100_000]), Token);
        await client.Node.GetGroup("hybrid").GetAsync("key", Token);

        var load = server.Node.Reporter.ClientLoads.GetRows().ShouldHaveSingleItem();
        (load.Protocol, load.Name, load.Requests).ShouldBe(("dotnet", client.Node.Self.Name, 2));
        load.BytesReceived.ShouldBeInRange(100_000, 110_000);
        load.BytesSent.ShouldBeInRange(100_000, 110_000);
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private static HybridCache CacheOf(Application app) => app.Services.GetRequiredService<HybridCache>();

    private static ValueTask<string> GetAsync(Application app, string value) =>
        CacheOf(app).GetOrCreateAsync("key", _ => ValueTask.FromResult(value), cancellationToken: Token);

    private static async Task<HealthReportEntry> CheckHealthAsync(Application app) =>
        (await app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Token)).Entries.Single().Value;

    private static async Task<Application> StartAsync(string[] settings)
    {
        var app = new Application(pinyon => pinyon.AddHybridCache().AddHealthCheck(), settings);
        await app.StartAsync();
        return app;
    }

    private Task<Application> StartServerAsync(params string[] settings) =>
        StartAsync([$"Pinyon:PeerEndpoint={_address}", .. settings]);

    private Task<Application> StartClientAsync(params string[] settings) =>
        StartAsync([$"Pinyon:Servers={_address}", .. settings]);

    private string Secret(char? variant)
    {
        if (variant is null) return "Other=";
        string file = Path.Combine(_folder.FullName, $"{variant}");
        if (!File.Exists(file)) File.WriteAllText(file, $"3f9c1e7b52d8046af1c9e37b5d20864{variant}");
        return $"Pinyon:PeerSecretFile={file}";
    }
}
