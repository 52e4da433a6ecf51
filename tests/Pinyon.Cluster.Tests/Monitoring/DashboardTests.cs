using System.Globalization;
using System.Net;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>The dashboard of one node; <see cref="DemoTests"/> has that of a cluster.</summary>
[Collection<OneBrowser>]
public sealed class DashboardTests(Chromium chromium)
{
    // The key "pine", base64url-encoded.
    private const string Pine = "ui/api/groups/default/explain/cGluZQ";
    private const string PineEntry = "ui/api/groups/default/keys/cGluZQ";
    private const string Analysis = "ui/api/analysis";

    private static readonly CacheValue Nut = new("secret nut"u8.ToArray());

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_dashboard_shows_injected_HTML_as_text_on_every_screen()
    {
        string hostile = $"<img src=x onerror=alert(1)>\"&#+/../松{new string('w', 100)}";
        await using var web = new WebNode(pinyon => pinyon.Configure(options => options.Name = hostile));
        web.App.MapPinyonDashboard("/admin/cache").AllowAnonymous();
        await web.StartAsync();
        await HeatAsync(web.Group, $"{hostile}\u202e\n", 30_000);
        for (int i = 0; i < 10_000; i++) await web.Group.GetAsync("<b>:1", Cancellation);

        IPage page = await chromium.OpenAsync($"{web.Client.BaseAddress}admin/cache");
        await Expect(page.Locator("#name")).ToHaveTextAsync(hostile);
        string ratio = await page.Locator("#ratio", new() { HasText = "%" }).InnerTextAsync();
        double.Parse(ratio.Trim('≈', '%'), CultureInfo.InvariantCulture).ShouldBe(75, tolerance: 5);
        await Expect(page.Locator("#missed-keys")).ToContainTextAsync("<b>:1");
        await Expect(page.Locator("#largest-keys")).ToContainTextAsync("<img src=x");
        await Expect(page.Locator("#groups")).ToContainTextAsync("32 MB guaranteed");
        await page.Locator("#missed-keys button").FocusAsync();
        foreach (string key in (string[])["Tab", "Enter"]) await page.Keyboard.PressAsync(key);

        await Expect(page.Locator("#verdict")).ToContainTextAsync($"{hostile}\\u{{202e}}\\u{{a}} is cached");
        await Expect(page.Locator("#key-result")).ToBeFocusedAsync();
        await Expect(page.Locator("#remove")).ToBeHiddenAsync();
        await page.GetByRole(AriaRole.Button, new() { Name = "Pause" }).PressAsync("Enter");
        await Expect(page.Locator("#status")).ToHaveTextAsync("paused");
        await ShouldBeSmallAsync(page);
        chromium.Errors.ShouldBeEmpty();
        await Chromium.ShouldBeAccessibleAsync(page);
        await page.SetViewportSizeAsync(320, 640);
        await page.GetByRole(AriaRole.Button, new() { Name = "Dark" }).PressAsync("Space");
        await Expect(page.Locator("html")).ToHaveCSSAsync("color-scheme", "dark");
        await Chromium.ShouldBeAccessibleAsync(page);
        (await Should.ThrowAsync<PlaywrightException>(page.EvaluateAsync("document.body.innerHTML = '<b>'")))
            .Message.ShouldContain("TrustedHTML");
    }

    [Fact]
    [Trait("Program", "native")]
    [Trait("Tier", "full")]
    public async Task The_dashboard_prompts_for_a_token_and_removes_keys_with_write_permission()
    {
        using var tokens = new TokensFile();
        (string admin, string writer) = (await tokens.AddAsync("a:admin"), await tokens.AddAsync("b:admin,write"));
        await using var node = ServerNode.WithFreePorts("node1");
        await node.StartAsync("--tokens", tokens.Path, "--insecure-peers");
        using var client = new HttpClient { BaseAddress = node.Http };
        client.DefaultRequestHeaders.Authorization = new("Bearer", writer);
        await client.PutAsync("v1/groups/default/keys/pine?ttl=2h", new StringContent("nut"), Cancellation);
        client.DefaultRequestHeaders.Authorization = new("Bearer", admin);
        (await client.DeleteAsync("v1/groups/default/keys/pine", Cancellation))
            .StatusCode.ShouldBe(HttpStatusCode.Forbidden);

        IPage page = await chromium.OpenAsync($"{node.Http}ui");
        await page.Locator("#token").EnterAsync("wrong");
        await Expect(page.GetByRole(AriaRole.Alert)).ToHaveTextAsync("The token is not valid.");
        await Chromium.ShouldBeAccessibleAsync(page);
        await page.Locator("#token").EnterAsync(writer);
        await Expect(page.Locator("#status")).ToHaveTextAsync("ready");
        await page.Locator("#key").EnterAsync("pine");
        await Expect(page.Locator("#facts")).ToContainTextAsync("in 2 h");
        await Expect(page.Locator("#facts dd")).ToContainTextAsync(["string", "3 B"]);
        await page.Locator("#remove").ClickAsync();
        await Expect(page.Locator("#verdict")).ToContainTextAsync("pine is not cached. It was deleted");

        Signals.SendKill(node.Process.Id);
        await Expect(page.GetByRole(AriaRole.Alert)).ToHaveTextAsync("The node is not responding. Retrying.");
    }

    [Theory]
    [InlineData("Production", "localhost", HttpStatusCode.Forbidden)]
    [InlineData("Development", "localhost:5000", HttpStatusCode.OK)]
    [InlineData("Development", "shop.dev.localhost", HttpStatusCode.OK)]
    [InlineData("Development", "[::1]:5000", HttpStatusCode.OK)]
    [InlineData("Development", "localhost.example", HttpStatusCode.Forbidden)]
    [InlineData("Development", "localhost", HttpStatusCode.Forbidden, "192.0.2.7")]
    public async Task Without_an_access_policy_the_dashboard_is_served_only_in_Development(
        string name, string host, HttpStatusCode expected, string client = "::ffff:127.0.0.1")
    {
        await using var web = new WebNode(pinyon => pinyon.UseStatic($"web1=127.0.0.1:{Ports.Next()}"), name);
        web.App.Use((context, next) =>
        {
            context.Connection.RemoteIpAddress = IPAddress.Parse(client);
            return next(context);
        });
        web.App.MapPinyonDashboard();
        web.Client.DefaultRequestHeaders.Host = host;
        await web.StartAsync();

        foreach (string path in (string[])["ui/", "ui/api/state", Analysis, Pine])
        {
            (await web.RequestAsync(path)).Status.ShouldBe(expected, path);
        }

        (await web.RequestAsync(PineEntry, "DELETE")).Status.ShouldBe(HttpStatusCode.Forbidden);
    }

    [Theory]
    [InlineData("Sec-Fetch-Site", "same-origin", HttpStatusCode.OK)]
    [InlineData("Sec-Fetch-Site", "cross-site", HttpStatusCode.Forbidden)]
    [InlineData("Origin", "http://evil.example", HttpStatusCode.Forbidden)]
    [InlineData("X-Forwarded-For", "192.0.2.7", HttpStatusCode.Forbidden)]
    public async Task In_Development_the_dashboard_refuses_other_sites_and_proxied_clients(
        string header, string value, HttpStatusCode expected)
    {
        await using var web = new WebNode(pinyon => pinyon.UseStatic($"web1=127.0.0.1:{Ports.Next()}"), "Development");
        web.App.MapPinyonDashboard();
        web.Client.DefaultRequestHeaders.Add(header, value);
        await web.StartAsync();

        (await web.RequestAsync("ui/api/state")).Status.ShouldBe(expected);
        (await web.RequestAsync(Analysis)).Status.ShouldBe(expected);
        (await web.RequestAsync(Pine)).Status.ShouldBe(expected);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_page_from_another_site_cannot_write_to_a_local_server()
    {
        await using var node = ServerNode.WithFreePorts("node1");
        await node.StartAsync("--memory", "64MB");
        await using var site = new WebNode();
        site.App.MapGet("/", () => Results.Content("<title>Another site</title>", "text/html"));
        await site.StartAsync();
        IPage page = await chromium.OpenAsync($"{site.Client.BaseAddress}");

        // The browser sends no Sec-Fetch-Site header to the second address, although it reaches the same listener.
        foreach (string host in (string[])["127.0.0.1", "[::ffff:127.0.0.1]"])
        {
            await page.EvaluateAsync(
                """
                url => Promise.allSettled([
                    fetch(url, { method: "POST", mode: "no-cors", body: '{"pine": 1}' }),
                    fetch(`${url}api/set?key=pine&value=1&expire=1`,
                        { method: "POST", mode: "no-cors", referrer: "" })])
                """,
                $"http://{host}:{node.HttpPort}/");
        }

        using var client = new HttpClient { BaseAddress = node.Http };
        (await client.GetAsync("pine", Cancellation)).StatusCode.ShouldBe(HttpStatusCode.NotFound);
    }

    [Theory]
    [InlineData("stranger", false, false)]
    [InlineData("viewer", true, false)]
    [InlineData("viewer remover", true, true)]
    public async Task The_dashboard_enforces_its_view_and_remove_policies(string roles, bool sees, bool removes)
    {
        await using var web = new WebNode(pinyon =>
        {
            pinyon.Services.AddAuthentication().AddBearerToken();
            foreach (string role in (string[])["viewer", "remover"])
            {
                pinyon.Services.AddAuthorizationBuilder().AddPolicy(role, policy => policy.RequireAssertion(asked =>
                    $"{((HttpContext)asked.Resource!).Request.Headers["Roles"]}".Contains(role)));
            }
        });
        web.App.MapPinyonDashboard(removePolicy: "remover").RequireAuthorization("viewer");
        await web.StartAsync();
        await web.Group.SetAsync("pine", Nut, Cancellation);
        web.Client.DefaultRequestHeaders.Add("Roles", roles);

        (await web.RequestAsync("ui/api/state")).Text.Contains("web1").ShouldBe(sees);
        await web.RequestAsync(PineEntry, "DELETE");

        (await web.Group.GetAsync("pine", Cancellation) is null).ShouldBe(removes);
    }

    [Fact]
    public async Task Reports_on_unusual_keys_stay_small_and_reveal_no_values()
    {
        await using var web = new WebNode();
        web.App.MapPinyonDashboard().AllowAnonymous();
        await web.StartAsync();
        for (int i = 0; i < 20; i++) await HeatAsync(web.Group, $"{i}".PadRight(20_000, 'x'), 100);
        await web.Group.SetAsync("pine", Nut, Cancellation);

        string state = (await web.RequestAsync("ui/api/state")).Text;
        string analysis = (await web.RequestAsync(Analysis)).Text;

        JsonNode.Parse(analysis)!["hotKeys"]!.ToJsonString().Length.ShouldBeInRange(6_000, 7_000);
        (state + analysis).Length.ShouldBeLessThan(12_000);
        (state + analysis + await web.RequestAsync(Pine)).ShouldNotContain("secret");
        (await web.RequestAsync($"{Pine}!")).Text.ShouldStartWith("A key must be at most 65535 bytes long");
        (await web.RequestAsync("ui/api/groups/x/explain/eQ")).Text.ShouldBe("There is no such group.\n");
        (await web.RequestAsync("ui/api/groups/default/explain/_-2ggA")).Status.ShouldBe(HttpStatusCode.OK);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_dashboard_can_remove_a_key_that_URL_normalization_would_change()
    {
        const string Group = "a/b %";
        await using var web = new WebNode(pinyon =>
        {
            pinyon.Configure(options => options.Groups.Add(new GroupOptions { Name = Group }));
            pinyon.Services.AddAuthorizationBuilder().AddPolicy("all", policy => policy.RequireAssertion(_ => true));
        });
        web.App.MapPinyonDashboard(removePolicy: "all").AllowAnonymous();
        await web.StartAsync();
        await web.App.Services.GetRequiredService<PinyonNode>().GetGroup(Group).SetAsync("..", Nut, Cancellation);

        IPage page = await chromium.OpenAsync($"{web.Client.BaseAddress}ui");
        await page.Locator("#group").SelectOptionAsync(Group);
        await page.Locator("#key").EnterAsync("..");
        await Expect(page.Locator("#facts dd")).ToContainTextAsync(["string", "10 B", "never"]);
        await page.Locator("#remove").ClickAsync();

        await Expect(page.Locator("#verdict")).ToContainTextAsync(".. is not cached. It was deleted");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_dashboard_keeps_the_selected_group_when_a_database_appears()
    {
        await using var web = new WebNode(_ => { });
        web.App.MapPinyonDashboard().AllowAnonymous();
        await web.StartAsync();
        IPage page = await chromium.OpenAsync($"{web.Client.BaseAddress}ui");
        await Expect(page.Locator("#group")).ToHaveValueAsync("default");

        await web.App.Services.GetRequiredService<PinyonNode>().GetGroup("db3").SetAsync("pine", Nut, Cancellation);

        await Expect(page.Locator("#group option")).ToHaveCountAsync(2);
        await Expect(page.Locator("#group")).ToHaveValueAsync("default");
    }

    [Fact]
    public async Task HybridCache_traffic_includes_L1_hits_and_factory_calls()
    {
        await using var web = new WebNode(pinyon => pinyon.AddHybridCache());
        web.App.MapPinyonDashboard().AllowAnonymous();
        await web.StartAsync();
        var cache = web.App.Services.GetRequiredService<HybridCache>();

        for (int i = 0; i < 100; i++)
        {
            await cache.GetOrCreateAsync("pine", _ => ValueTask.FromResult("nut"), cancellationToken: Cancellation);
        }

        JsonNode group = JsonNode.Parse((await web.RequestAsync("ui/api/state")).Text)!["groups"]!.AsArray()
            .Single(each => (string?)each!["name"] == "hybrid")!;
        $"{group["reads"]} reads, {group["loads"]} load".ShouldBe("100 reads, 1 load");
        JsonNode total = JsonNode.Parse((await web.RequestAsync(Analysis)).Text)!["traffic"]!;
        $"{total["reads"]} reads, {total["hits"]} hits, {total["loads"]} load".ShouldBe("100 reads, 99 hits, 1 load");
    }

    [Fact]
    public async Task Servers_explain_the_keys_of_a_client_but_other_applications_cannot_see_them()
    {
        await using var node = ServerNode.WithFreePorts("node1");
        await node.StartAsync("--memory", "64MB", "--join", node.Peer);
        await using var web = new WebNode(pinyon => pinyon.Configure(options => options.Servers = node.Peer));
        await using var other = new WebNode(pinyon => pinyon.AddGroup("other").Configure(options =>
        {
            options.Name = "web2";
            options.Servers = node.Peer;
        }));
        web.App.MapPinyonDashboard().AllowAnonymous();
        await Task.WhenAll(web.StartAsync(), other.StartAsync());
        await web.Group.SetAsync("mine", Nut, Cancellation);
        CacheGroup theirs = other.App.Services.GetRequiredService<PinyonNode>().GetGroup("other");
        await theirs.SetAsync("theirs", Nut, Cancellation);

        string analysis = (await web.RequestAsync(Analysis)).Text;

        analysis.ShouldContain("mine");
        analysis.ShouldNotContain("theirs");
        string explain = $"{node.Http}v1/groups/other/explain/theirs";
        (await web.Client.GetStringAsync(explain, Cancellation)).ShouldContain("\"found\":true");
        (await web.RequestAsync(explain.Replace("explain", "keys"))).Status.ShouldBe(HttpStatusCode.OK);
        (await web.RequestAsync(explain.Replace("other", "unknown"))).Status.ShouldBe(HttpStatusCode.NotFound);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_dashboard_of_a_client_does_not_list_the_client_as_a_member()
    {
        await using var node = ServerNode.WithFreePorts("node1");
        await node.StartAsync("--memory", "64MB", "--join", node.Peer);
        await using var web = new WebNode(pinyon => pinyon.Configure(options => options.Servers = node.Peer));
        web.App.MapPinyonDashboard().AllowAnonymous();
        await web.StartAsync();

        IPage page = await chromium.OpenAsync($"{web.Client.BaseAddress}ui");
        await Expect(page.Locator("#scope")).ToContainTextAsync("1 member and 1 .NET client");
        await Expect(page.Locator("#no-findings")).ToContainTextAsync("No findings");
        await Expect(page.Locator("#ratio")).ToHaveTextAsync("–");
        await Expect(page.Locator("#role")).ToHaveTextAsync("client");
        await Expect(page.Locator("#members-up")).ToHaveTextAsync("1 of 1");
        await Expect(page.Locator("#members")).Not.ToContainTextAsync("web1");
        await Expect(page.Locator("#migration")).ToBeHiddenAsync();

        await web.Group.SetAsync("tree:1", Nut, Cancellation);
        await Expect(page.Locator("#patterns")).ToContainTextAsync("tree:*");
        await Expect(page.Locator("#audit")).ToContainTextAsync("is off");
        chromium.Errors.ShouldBeEmpty();

        Signals.SendKill(node.Process.Id);
        await Expect(page.Locator("#gaps")).ToContainTextAsync("node1");
        await Expect(page.Locator("#no-findings")).Not.ToContainTextAsync("No findings");
    }

    private static async Task ShouldBeSmallAsync(IPage page)
    {
        int bytes = await page.EvaluateAsync<int>("""
            [...new Map(performance.getEntries().map(entry => [entry.name, entry.transferSize ?? 0])).values()]
                .reduce((a, b) => a + b)
            """);
        TestContext.Current.TestOutputHelper!.WriteLine($"transferred: {bytes} bytes");
        bytes.ShouldBeInRange(20_000, 150_000);
    }

    private static async Task HeatAsync(CacheGroup group, CacheKey key, int reads)
    {
        await group.SetAsync(key, Nut, Cancellation);
        for (int i = 0; i < reads; i++) await group.GetAsync(key, Cancellation);
    }
}
