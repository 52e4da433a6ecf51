using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>What the dashboard and <c>pinyon doctor</c> say about crashes, origins and the empty key.</summary>
[Collection<OneBrowser>]
[Trait("Tier", "full")]
public sealed class DashboardIncidentTests(Chromium chromium)
{
    private const int KeyCount = 6;

    private static readonly string[] Small = ["--memory", "64MB"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_misses_after_a_crash_and_a_quick_restart_are_put_down_to_the_restart()
    {
        string[] flags = [.. Small, "--replicas", "0"];
        await using LocalCluster cluster = await LocalCluster.StartAsync(flags);
        await cluster.SettledAsync();
        (await cluster.PostAsync(cluster.Nodes[0], """{"pine": 1}""")).Dispose();
        ServerNode owner = cluster.Nodes[await cluster.FindOwnerAsync("pine")];
        Signals.SendKill(owner.Process.Id);
        await owner.Process.ExitAsync(Cancellation);
        await owner.StartAsync(cluster.Nodes, flags);
        await cluster.SettledAsync();

        (await cluster.GetAsync(cluster.Nodes[0], "v1/groups/default/keys/pine")).Dispose();

        IPage page = await chromium.OpenAsync($"{owner.Http}ui/");
        await Expect(page.Locator("#causes div", new() { HasText = "owner changed" })).ToContainTextAsync("100%");
        await Expect(page.Locator("#findings")).ToContainTextAsync($"{owner.Name} has crashed and restarted");
        await page.LookUpAsync("default", "pine");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("Its owner failed");
        await DoctorShouldAgreeAsync(page, owner, "has crashed", "note");
    }

    [Theory]
    [InlineData("http")]
    [InlineData("postgres")]
    public async Task A_stopped_origin_shows_as_failed_reads_failed_loads_and_stale_values(string kind)
    {
        await using TestOrigin origin = await TestOrigin.StartAsync(kind);
        await using LocalCluster cluster = await StartAsync(
            origin, $"prices={origin.Healthy};ttl=1s;stale-if-error=1h", $"names={origin.Healthy}");
        ServerNode node = cluster.Nodes[0];
        await ReadAsync(cluster, "prices", HttpStatusCode.OK);
        IPage page = await chromium.OpenAsync($"{node.Http}ui/");
        await page.LookUpAsync("prices", "key0");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("key0 is expired, and kept");
        await Expect(page.Locator("#status")).ToHaveTextAsync("ready");

        await origin.StopAsync();
        await ReadAsync(cluster, "names", HttpStatusCode.BadGateway);

        await Expect(page.Locator("#problem-note")).ToContainTextAsync($"{KeyCount} failed");
        await Expect(page.Locator("#status")).ToHaveTextAsync("failing");
        await Expect(page.Locator("#failed-reads")).ToHaveTextAsync($"{KeyCount} reads failed");
        await Expect(page.Locator("#failed-loads")).ToHaveTextAsync($"{KeyCount} loads failed");
        await Expect(page.Locator("#avoided-note")).ToContainTextAsync("succeeded");
        await Expect(GetLoads(page, "names")).ToHaveTextAsync(["0", "6", "–", "6", "0", "0", "0", "–"]);
        await Expect(page.Locator("#findings .severe")).ToContainTextAsync("Start the origin");

        (await cluster.GetAsync(node, "v1/groups/prices/keys/key0")).EnsureSuccessStatusCode().Dispose();
        await Expect(page.Locator("#verdict")).ToContainTextAsync("key0 is expired, and served as stale");
        await Expect(page.Locator("#facts")).ToContainTextAsync("3 B");
        await Expect(GetLoads(page, "prices").Nth(4)).ToHaveTextAsync("1");
        await Chromium.ShouldBeAccessibleAsync(page);
        (await RunAsync(node, "explain", "key0", "--group", "prices")).ShouldContain("served as stale");
    }

    // A server without tokens offers no removal.
    [Fact]
    public async Task A_value_that_is_served_as_stale_can_be_removed()
    {
        var answer = LoadResult.Found("nut"u8.ToArray());
        await using var web = new WebNode(pinyon => AllowAll(pinyon).AddGroup("prices", group =>
        {
            group.Loader = (_, _, _) => ValueTask.FromResult(answer);
            group.TimeToLive = TimeSpan.FromSeconds(1);
            group.StaleIfError = TimeSpan.FromHours(1);
        }));
        IPage page = await OpenAsync(web);
        await web.Node.GetGroup("prices").GetAsync("key0", Cancellation);
        await page.LookUpAsync("prices", "key0");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("key0 is expired, and kept");

        answer = LoadResult.Failed("No such table");
        await web.Node.GetGroup("prices").GetAsync("key0", Cancellation);

        await Expect(page.Locator("#verdict")).ToContainTextAsync("key0 is expired, and served as stale");
        await page.Locator("#remove").ClickAsync();
        await Expect(page.Locator("#verdict")).ToContainTextAsync("key0 is not cached");
        await Expect(page.Locator("#removal")).ToBeEmptyAsync();
    }

    [Theory]
    [InlineData("http")]
    [InlineData("postgres")]
    public async Task Each_fault_of_an_origin_has_one_finding_with_its_own_advice(string kind)
    {
        await using TestOrigin origin = await TestOrigin.StartAsync(kind);
        await using LocalCluster cluster = await StartAsync(
            origin,
            $"closed={origin.Closed}",
            $"denied={origin.Denied}",
            $"hanging={origin.Delayed(600)};load-timeout=2s",
            $"slow={origin.Delayed(3)};load-timeout=2m");
        IPage page = await chromium.OpenAsync($"{cluster.Nodes[0].Http}ui/");

        await ReadAsync(cluster, "closed", HttpStatusCode.BadGateway);
        await ReadAsync(cluster, "denied", HttpStatusCode.BadGateway);
        await Task.WhenAll(
            ReadAsync(cluster, "hanging", HttpStatusCode.GatewayTimeout),
            ReadAsync(cluster, "slow", HttpStatusCode.OK));

        await ShouldFindAsync("closed", "was unreachable for 6 of its keys.*those keys fail.*Start the origin");
        await ShouldFindAsync("denied", "has denied access for 6 of its keys.*those keys fail.*credentials");
        await ShouldFindAsync("hanging", "has not answered in time for 6 .*those keys fail.*load-timeout");
        await ShouldFindAsync("slow", "is slow.*Reads wait that long.*refresh-after");
        await Expect(page.Locator("#findings")).Not.ToContainTextAsync("max-concurrent-loads");
        await Expect(page.Locator("#findings .next").First).ToBeVisibleAsync();
        await DoctorShouldAgreeAsync(page, cluster.Nodes[1], "The origin", "error", "error", "error", "warning");

        Task ShouldFindAsync(string group, string pattern) =>
            Expect(page.Locator("#findings li", new() { HasText = $"'{group}'" }))
                .ToContainTextAsync(new Regex(pattern, RegexOptions.None, Regex.InfiniteMatchTimeout));
    }

    [Fact]
    public async Task The_empty_key_of_a_server_is_listed_and_looked_up()
    {
        await using var node = ServerNode.WithFreePorts("node1");
        await node.StartAsync(Small);
        using var client = new HttpClient();
        using var value = new StringContent("nut");
        string url = $"{node.Http}v1/groups/default/keys/?keyEncoding=base64url";
        (await client.PutAsync(url, value, Cancellation)).EnsureSuccessStatusCode().Dispose();
        IPage page = await chromium.OpenAsync($"{node.Http}ui/");

        await page.Locator("#largest-keys button", new() { HasText = "the empty key" }).ClickAsync();

        await Expect(page.Locator("#verdict")).ToContainTextAsync("In default, the empty key is cached");
        (await RunAsync(node, "explain", "--key-base64", "")).ShouldMatch("(?s)the empty key.*Size +3");
    }

    [Fact]
    public async Task The_empty_key_of_an_application_is_looked_up_and_removed()
    {
        await using var web = new WebNode(pinyon => AllowAll(pinyon));
        IPage page = await OpenAsync(web);
        await web.Group.SetAsync(CacheKey.Empty, new CacheValue("nut"u8.ToArray()), Cancellation);

        await page.LookUpAsync("default", "");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("the empty key is cached");
        await page.Locator("#remove").ClickAsync();
        await Expect(page.Locator("#verdict")).ToContainTextAsync("the empty key is not cached. It was deleted");
    }

    private static PinyonBuilder AllowAll(PinyonBuilder pinyon)
    {
        pinyon.Services.AddAuthorizationBuilder().AddPolicy("all", policy => policy.RequireAssertion(_ => true));
        return pinyon;
    }

    private async Task<IPage> OpenAsync(WebNode web)
    {
        web.App.MapPinyonDashboard(removePolicy: "all").AllowAnonymous();
        await web.StartAsync();
        return await chromium.OpenAsync($"{web.Client.BaseAddress}ui/");
    }

    private static ILocator GetLoads(IPage page, string group) =>
        page.Locator("#origins tr", new() { HasText = group }).Locator("td");

    private static async Task<LocalCluster> StartAsync(TestOrigin origin, params string[] groups)
    {
        var cluster = LocalCluster.WithFreePorts(2);
        foreach (ServerNode node in cluster.Nodes) node.Variables = origin.Variables;
        await Task.WhenAll(cluster.Nodes.Select(node =>
            node.StartAsync(cluster.Nodes, [.. Small, "--groups", string.Join(',', groups)])));
        await cluster.SettledAsync();
        return cluster;
    }

    private static Task ReadAsync(LocalCluster cluster, string group, HttpStatusCode expected) =>
        Task.WhenAll(Enumerable.Range(0, KeyCount).Select(async i =>
        {
            using HttpResponseMessage read = await cluster.GetAsync(cluster.Nodes[0], $"v1/groups/{group}/keys/key{i}");
            read.StatusCode.ShouldBe(expected, await read.Content.ReadAsStringAsync(Cancellation));
        }));

    private static async Task<string> RunAsync(ServerNode node, params string[] arguments)
    {
        string[] words = [.. CliProgram.Command, .. arguments, "--node", $"{node.Http}"];
        await using var cli = RunningProcess.Start(words[0], words[1..]);
        await cli.ExitAsync(Cancellation);
        return cli.Output;
    }

    /// <summary>Asserts that the doctor has the page's findings and advice on a topic, with these severities.</summary>
    private static async Task DoctorShouldAgreeAsync(
        IPage page, ServerNode node, string topic, params string[] severities)
    {
        JsonNode?[] findings =
        [
            .. JsonNode.Parse(await RunAsync(node, "doctor", "--json"))!["checks"]!.AsArray()
                .SelectMany(check => check!["findings"]!.AsArray())
                .Where(finding => $"{finding!["message"]}".Contains(topic, StringComparison.Ordinal)),
        ];
        findings.Select(finding => $"{finding!["severity"]}").ShouldBe(severities);
        await Expect(page.Locator("#findings li", new() { HasText = topic })).ToHaveCountAsync(severities.Length);
        foreach (JsonNode? finding in findings)
        {
            // The two list the affected members differently.
            string message = $"{finding!["message"]}";
            if (message.StartsWith("On ", StringComparison.Ordinal)) message = message.Split(": ", 2)[1];
            ILocator shown = page.Locator("#findings li", new() { HasText = message });
            await Expect(shown.Locator(".next")).ToHaveTextAsync($"{finding["fix"]}");
        }
    }

    /// <summary>A web server or PostgreSQL, and the origins of groups that meet each of its faults.</summary>
    private sealed class TestOrigin : IAsyncDisposable
    {
        private IAsyncDisposable? _server;

        public required string Healthy { get; init; }

        public required string Closed { get; init; }

        public required string Denied { get; init; }

        /// <summary>Returns an origin that answers after a number of seconds.</summary>
        public required Func<int, string> Delayed { get; init; }

        public string[] Variables { get; private init; } = [];

        public static Task<TestOrigin> StartAsync(string kind) => kind is "http" ? StartWebAsync() : StartSqlAsync();

        public ValueTask StopAsync() => Interlocked.Exchange(ref _server, null)?.DisposeAsync() ?? default;

        public ValueTask DisposeAsync() => StopAsync();

        private static async Task<TestOrigin> StartWebAsync()
        {
            string url = $"http://127.0.0.1:{Ports.Next()}";
            WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(["--urls", url]);
            builder.Logging.ClearProviders();
            WebApplication app = builder.Build();
            app.MapGet("/denied/{key}", () => Results.StatusCode(StatusCodes.Status401Unauthorized));
            app.MapGet("/{seconds:int}/{key}", async (int seconds, CancellationToken aborted) =>
            {
                await Task.Delay(TimeSpan.FromSeconds(seconds), TimeProvider.System, aborted);
                return "nut";
            });
            await app.StartAsync(Cancellation);
            return new TestOrigin
            {
                _server = app,
                Healthy = $"{url}/0/{{key}}",
                Closed = $"http://127.0.0.1:{Ports.Next()}/{{key}}",
                Denied = $"{url}/denied/{{key}}",
                Delayed = seconds => $"{url}/{seconds}/{{key}}",
            };
        }

        private static async Task<TestOrigin> StartSqlAsync()
        {
            var database = new TestDatabase("postgres");
            await database.StartAsync();
            string connection = database.Connection;
            return new TestOrigin
            {
                _server = database,
                Variables =
                [
                    $"SHOP={connection}",
                    $"CLOSED={connection};Port={Ports.Next()}",
                    $"DENIED={connection.Replace(TestDatabase.Password, "old", StringComparison.Ordinal)}",
                ],
                Healthy = Describe("SHOP", 0),
                Closed = Describe("CLOSED", 0),
                Denied = Describe("DENIED", 0),
                Delayed = seconds => Describe("SHOP", seconds),
            };

            static string Describe(string variable, int seconds) => $"postgres;connection-env={variable};"
                + $"query=SELECT 'nut' FROM pg_sleep({seconds}) WHERE length(@key) > 0";
        }
    }
}
