using System.Net.WebSockets;
using Pinyon.Cluster.Tests.Monitoring;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Applications;

/// <summary>The applications under samples/, in processes of their own.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class SamplesTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-sample-");
    private readonly HttpClient _client = new() { Timeout = TimeSpan.FromMinutes(5) };

    /// <summary>Debug or Release, as this test was built.</summary>
    public static string Configuration { get; } = new DirectoryInfo(AppContext.BaseDirectory).Parent!.Name;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Two_instances_of_the_Prices_sample_share_loads_and_changes()
    {
        (string a, string b) = (NewUrl(), NewUrl());
        await using RunningProcess first = await StartWebAsync(a, "Prices");
        await using RunningProcess second = await StartWebAsync(b, "Prices");
        await first.LineAsync("Finished migrating to", Token);

        await ShouldShowAsync("null", first, a, b);
        (await _client.PutAsync($"{b}/prices/1/3.99", null, Token)).EnsureSuccessStatusCode();
        await ShouldShowAsync("\"3.99\"", second, b, a);
        (await _client.DeleteAsync($"{b}/prices", Token)).EnsureSuccessStatusCode();
        await ShouldShowAsync("\"3.99\"", first, a, b);
        (await _client.GetFromJsonAsync<DateTimeOffset?>($"{a}/changed", Token)).ShouldNotBeNull();

        async Task ShouldShowAsync(string amount, RunningProcess loader, params string[] urls)
        {
            foreach (string url in urls.Concat(urls))
            {
                (await _client.GetStringAsync($"{url}/prices/1", Token))
                    .ShouldBe($"{{\"amount\":{amount},\"loadedBy\":{loader.Id}}}");
            }
        }
    }

    [Fact]
    public async Task Two_instances_of_the_WebSockets_sample_share_loads()
    {
        (string a, string b) = (NewUrl(), NewUrl());
        await using RunningProcess first = await StartWebAsync(a, "WebSockets");
        await using RunningProcess second = await StartWebAsync(b, "WebSockets");

        foreach (string url in (string[])[a, b])
        {
            (await _client.GetStringAsync($"{url}/pine", Token)).ShouldBe($"pine was loaded by process {first.Id}\n");
        }

        string port = (await first.LineAsync("is a member of the cluster", Token)).Split("127.0.0.1:")[1].Split('.')[0];
        using var socket = new ClientWebSocket { Options = { Proxy = null } };
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{port}"), Token);
    }

    [Fact]
    public async Task The_BatchWorker_sample_loads_each_key_of_overlapping_orders_once()
    {
        await using RunningProcess worker =
            Start("BatchWorker", "Logging__LogLevel__Default=Error", "Pinyon__JoinLocal=false");

        (await worker.ExitAsync(Token)).ShouldBe(0);
        worker.Output.ShouldBe("""
            Asking the supplier for 20 prices
            Articles 1 to 20 cost 2100
            Asking the supplier for 10 prices
            Articles 11 to 30 cost 4100
            Articles 6 to 25 cost 3100
            """);
    }

    [Fact]
    public async Task The_Aspire_sample_runs_clustered_replicas_and_a_client_of_servers()
    {
        Tier.RequireProgram("aspire");
        await using var build = RunningProcess.Start(
            "dotnet", "build", Path.Combine(RunScript.Root, "samples", "AppHost"), "-c", Configuration,
            "-p:RunAnalyzers=true", "--disable-build-servers");
        build.WaitTimeout = TimeSpan.FromMinutes(10);
        (await build.ExitAsync(Token)).ShouldBe(0, build.Output);
        (Uri shop, Uri api, Uri cache) = (new(NewUrl()), new(NewUrl()), new(NewUrl()));
        var grpc = new Uri(NewUrl());
        await using RunningProcess host = Start(
            "AppHost", $"ShopPort={shop.Port}", $"ApiPort={api.Port}", $"CachePort={cache.Port}", "Window=01:00:00",
            $"Server={Path.Combine(AppContext.BaseDirectory, "pinyon-server")}", $"ASPNETCORE_URLS={NewUrl()}",
            $"ASPIRE_DASHBOARD_OTLP_ENDPOINT_URL={NewUrl()}", "ASPIRE_ALLOW_UNSECURED_TRANSPORT=true",
            "DcpPublisher__WaitForResourceCleanup=true", $"GrpcPort={grpc.Port}",
            $"DOTNET_ROOT={Path.GetFullPath("../../../..", typeof(object).Assembly.Location)}");
        try
        {
            await SeesAsync($"{shop}status", members: 2);
            await SeesAsync($"{cache}healthz", members: 2);
            await UntilAsync(async () => await _client.GetStringAsync(api, Token) == "Hello"
                && (await IsCountedAsync("127.0.0.1") || await IsCountedAsync("::1")));

            (await StateAsync($"{cache}healthz")).Members.ShouldBe(2, "the API owns nothing");
            using HttpResponseMessage refusal = await _client.GetAsync(grpc, Token);
            (await refusal.Content.ReadAsStringAsync(Token)).ShouldContain("gRPC port");
        }
        finally
        {
            TestContext.Current.TestOutputHelper?.WriteLine(host.Output);
            if (!host.HasExited) Signals.SendTerminate(host.Id);
            host.WaitTimeout = TimeSpan.FromMinutes(5);
            await host.ExitAsync(Token);
        }

        async Task<bool> IsCountedAsync(string client) =>
            (await _client.GetStringAsync($"{cache}v1/groups/limits/explain/client {client}", Token))
                .Contains("\"found\":true");
    }

    public void Dispose()
    {
        _client.Dispose();
        _folder.Delete(recursive: true);
    }

    private static string NewUrl() => $"http://127.0.0.1:{Ports.Next()}";

    private static async Task UntilAsync(Func<Task<bool>> condition) => await Tool.UntilAsync(
        async () =>
        {
            try
            {
                return $"{await condition()}";
            }
            catch (HttpRequestException notStarted)
            {
                return notStarted.Message;
            }
        },
        bool.TrueString);

    private RunningProcess Start(string sample, params string[] variables) => RunningProcess.Start("env", [
        "--chdir", _folder.FullName, $"XDG_DATA_HOME={_folder}",
        $"ConnectionStrings__Sqlite=Data Source={_folder}/shop.db", .. variables,
        "dotnet", Path.Combine(RunScript.Root, "samples", sample, "bin", Configuration, "net11.0", $"{sample}.dll"),
    ]);

    private async Task<RunningProcess> StartWebAsync(string url, string sample)
    {
        RunningProcess shop = Start(
            sample, "DOTNET_ENVIRONMENT=Development", $"URLS={url}", "Pinyon__RequestTimeout=00:01:00",
            $"DOTNET_CONTENTROOT={Path.Combine(RunScript.Root, "samples", sample)}");
        await shop.LineAsync("Application started", Token);
        return shop;
    }

    private Task SeesAsync(string url, int members) =>
        UntilAsync(async () => (await StateAsync(url)).Members == members);

    private async Task<State> StateAsync(string url) => (await _client.GetFromJsonAsync<State>(url, Token))!;

    private sealed record State(int Members);
}
