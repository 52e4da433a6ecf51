using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Playwright;
using Pinyon.Cluster.Tests.Downloads;
using static Microsoft.Playwright.Assertions;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>How the dashboard shows, looks up and removes keys.</summary>
[Collection<OneBrowser>]
[Trait("Tier", "full")]
public sealed class DashboardLookupTests(Chromium chromium) : IAsyncDisposable
{
    private static readonly CacheValue Nut = new("nut"u8.ToArray());

    private readonly WebNode _web = new(pinyon =>
    {
        pinyon.AddGroup("default").AddGroup("carts").AddGroup("secrets");
        pinyon.Services.AddAuthorizationBuilder().AddPolicy("all", policy => policy.RequireAssertion(_ => true));
    });

    private CacheGroup Carts => _web.Node.GetGroup("carts");

    private CacheGroup Secrets => _web.Node.GetGroup("secrets");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _web.DisposeAsync();

    [Fact]
    public async Task Remove_applies_to_the_group_and_key_in_the_form_and_its_dialog_names_both()
    {
        IPage page = await OpenAsync();
        await Carts.SetAsync("pine", Nut, Cancellation);
        await Secrets.SetAsync("pine", Nut, Cancellation);
        var dialog = new TaskCompletionSource<string>();
        page.Dialog += (_, shown) => dialog.TrySetResult(shown.Message);
        ILocator remove = page.Locator("#remove");

        await page.LookUpAsync("carts", "pine");
        await Expect(remove).ToBeVisibleAsync();
        await page.Locator("#group").SelectOptionAsync("secrets");
        await Expect(remove).ToBeHiddenAsync();
        await Expect(page.Locator("#facts")).ToBeEmptyAsync();

        await page.GetButton("Explain").ClickAsync();
        await Expect(remove).ToBeVisibleAsync();
        await page.Locator("#key").FillAsync("oak");
        await Expect(remove).ToBeHiddenAsync();

        await page.Locator("#key").EnterAsync("pine");
        await remove.ClickAsync();
        await Expect(page.Locator("#verdict")).ToContainTextAsync("In secrets, pine is not cached. It was deleted");
        (await dialog.Task).ShouldContain("pine from the group secrets");
        (await Carts.GetAsync("pine", Cancellation)).ShouldNotBeNull();
        chromium.Errors.ShouldBeEmpty();
    }

    [Fact]
    public async Task An_open_lookup_follows_its_entry()
    {
        IPage page = await OpenAsync();
        await Carts.SetAsync("pine", Nut, Cancellation);
        await page.LookUpAsync("carts", "pine");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("pine is cached");

        await Carts.RemoveAsync("pine", Cancellation);

        await Expect(page.Locator("#verdict")).ToContainTextAsync("pine is not cached. It was deleted");
        await Expect(page.Locator("#remove")).ToBeHiddenAsync();
    }

    [Fact]
    public async Task Spaces_and_invisible_characters_of_keys_are_visible()
    {
        IPage page = await OpenAsync();
        await Carts.SetAsync("pine", Nut, Cancellation);
        await Carts.SetAsync("red  oak", Nut, Cancellation);
        (string Key, string Shown)[] cases =
        [
            ("pine ", "pine␣"),
            (" pine", "␣pine"),
            ("pine  nut cone", "pine␣␣nut cone"),
            ("pine\u00a0nut\u3164", @"pine\u{a0}nut\u{3164}"),
            ("pine␣", @"pine\u{2423}"),
        ];

        foreach ((string key, string shown) in cases)
        {
            await page.LookUpAsync("carts", key);
            await Expect(page.Locator("#verdict")).ToContainTextAsync($"{shown} is not cached");
        }

        await page.Locator("#largest-keys button", new() { HasText = "red␣␣oak" }).ClickAsync();
        await Expect(page.Locator("#verdict")).ToContainTextAsync("red␣␣oak is cached");
    }

    [Fact]
    public async Task A_phone_shows_the_pattern_that_misses_most_first_with_its_misses()
    {
        IPage page = await OpenAsync();
        await page.SetViewportSizeAsync(360, 740);
        for (int i = 0; i < 100; i++) await Carts.GetAsync($"price:{i}", Cancellation);
        foreach (char letter in "abcdefghijklmno") await Carts.SetAsync($"{letter}tree:1", Nut, Cancellation);
        await Expect(page.Locator("#patterns tr")).ToHaveCountAsync(16);

        await page.Locator("#pattern-card").EvaluateAsync("card => card.scrollIntoView()");

        ILocator first = page.Locator("#patterns tr").First;
        await Expect(first.Locator("th")).ToContainTextAsync("price:*");
        await Expect(first.Locator("td", new() { HasText = "no record" })).ToBeInViewportAsync(new() { Ratio = 1 });
        await Chromium.ShouldBeAccessibleAsync(page);
    }

    [Fact]
    public async Task A_server_offers_the_groups_that_only_other_members_use()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        (ServerNode asked, ServerNode other) = (cluster.Nodes[0], cluster.Nodes[1]);
        await Task.WhenAll(
            asked.StartAsync(cluster.Nodes, "--memory", "64MB", "--replicas", "0"),
            other.StartAsync(cluster.Nodes, "--memory", "64MB", "--replicas", "0", "--groups", "default,carts"));
        string key = await FindKeyOwnedByAsync(other);
        await _web.Client.PutAsync($"{other.Http}v1/groups/db3/keys/{key}", new StringContent("nut"), Cancellation);

        IPage page = await chromium.OpenAsync($"{asked.Http}ui/");

        await Expect(page.Locator("#group option")).ToHaveTextAsync(["carts", "db3", "default"]);
        await page.LookUpAsync("db3", key);
        await Expect(page.Locator("#verdict")).ToContainTextAsync($"{key} is cached");
        await page.LookUpAsync("carts", key);
        await Expect(page.Locator("#verdict")).ToContainTextAsync($"In carts, {key} is not cached");
    }

    [Fact]
    public async Task An_application_offers_its_groups_and_the_databases_but_no_group_of_another_application()
    {
        await using var server = ServerNode.WithFreePorts("node1");
        await server.StartAsync("--memory", "64MB", "--join", server.Peer, "--groups", "default,theirs");
        await _web.Client.PutAsync($"{server.Http}v1/groups/db3/keys/pine", new StringContent("nut"), Cancellation);
        await using var client = new WebNode(pinyon => pinyon.Configure(options => options.Servers = server.Peer));
        client.App.MapPinyonDashboard().AllowAnonymous();
        await client.StartAsync();

        IPage page = await chromium.OpenAsync($"{client.Client.BaseAddress}ui/");

        await Expect(page.Locator("#scope")).ToContainTextAsync("1 member");
        await Expect(page.Locator("#group option")).ToHaveTextAsync(["db3", "default"]);
        await page.LookUpAsync("db3", "pine");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("pine is cached");
    }

    [Fact]
    public async Task A_file_is_shown_with_its_size()
    {
        await using var cache = new DownloadCache<NginxOrigin>();
        await cache.PublishAsync("images", "truncate -s 5G pine.iso");
        await cache.DownloadAsync(cache.Nodes[0], "images", "curl -qsSfI $URL/pine.iso");

        IPage page = await chromium.OpenAsync($"{cache.Nodes[1].Http}ui/");
        await page.LookUpAsync("files", "images/pine.iso");

        await Expect(page.Locator("#verdict")).ToContainTextAsync("slices");
        await Expect(page.Locator("#facts dd")).ToContainTextAsync(["file", "5 GB"]);
        chromium.Errors.ShouldBeEmpty();
    }

    private async Task<string> FindKeyOwnedByAsync(ServerNode node)
    {
        for (int i = 0; ; i++)
        {
            string url = $"{node.Http}v1/groups/default/explain/pine{i}";
            string explanation = await _web.Client.GetStringAsync(url, Cancellation);
            if (explanation.Contains($"\"owner\":\"{node.Name}\"")) return $"pine{i}";
        }
    }

    private async Task<IPage> OpenAsync()
    {
        _web.App.MapPinyonDashboard(removePolicy: "all").AllowAnonymous();
        await _web.StartAsync();
        return await chromium.OpenAsync($"{_web.Client.BaseAddress}ui/");
    }
}
