using Microsoft.AspNetCore.Builder;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>What the dashboard shows when a member or its own node fails.</summary>
[Collection<OneBrowser>]
[Trait("Tier", "full")]
public sealed class DashboardOutageTests(Chromium chromium)
{
    private const int ProblemsFound = 7;
    private const string Gray = "grayscale(1)";
    private const string Red = "rgb(176, 42, 48)";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Program", "native")]
    public async Task A_page_that_is_opened_after_a_crash_names_the_lost_member_until_it_returns()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        (ServerNode survivor, ServerNode lost) = (cluster.Nodes[0], cluster.Nodes[2]);
        string[] flags = ["--memory", "64MB", "--join", survivor.Peer];
        foreach (ServerNode node in cluster.Nodes) await node.StartAsync(flags);
        await cluster.SettledAsync();
        Signals.SendKill(lost.Process.Id);
        await cluster.SeesAsync(survivor, 2);

        IPage page = await chromium.OpenAsync($"{survivor.Http}ui/");

        ILocator finding = page.Locator("#findings li", new() { HasText = "Lost members" });
        await Expect(finding).ToContainTextAsync("node3");
        await Expect(finding.Locator(".next")).ToBeVisibleAsync();
        await Expect(page.Locator("#members .state")).ToHaveTextAsync(["alive", "alive", "lost"]);
        await Expect(page.Locator("#members-up")).ToHaveTextAsync("2 of 3");
        await Expect(page.Locator("#members tr").Last).ToContainTextAsync(lost.Peer);
        await Expect(page.Locator("#no-findings")).ToBeHiddenAsync();
        await Chromium.ShouldBeAccessibleAsync(page);

        string[] words = [.. CliProgram.Command, "analyze", "--node", $"{survivor.Http}"];
        await using var cli = RunningProcess.Start(words[0], words[1..]);
        (await cli.ExitAsync(Cancellation)).ShouldBe(ProblemsFound, cli.Output);
        cli.Output.ShouldContain("lost without a graceful leave: node3");

        await lost.StartAsync(flags);
        await Expect(page.Locator("#members-up")).ToHaveTextAsync("3 of 3");
        await Expect(finding).ToHaveCountAsync(0);
        chromium.Errors.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_server_that_is_cut_off_says_in_red_that_requests_fail_and_counts_them()
    {
        await using var cluster = LocalCluster.WithFreePorts(3);
        ServerNode lone = cluster.Nodes[0];
        await Task.WhenAll(cluster.Nodes.Select(node =>
            node.StartAsync(cluster.Nodes, "--memory", "64MB", "--min-members", "2")));
        await cluster.SettledAsync();
        IPage page = await chromium.OpenAsync($"{lone.Http}ui/");
        await Expect(page.Locator("#members-up")).ToHaveTextAsync("3 of 3");

        foreach (ServerNode node in cluster.Nodes.Skip(1)) Signals.Freeze(node.Process.Id);
        await Expect(page.Locator("#status")).ToHaveTextAsync("cut off");
        for (int i = 0; i < 7; i++) (await cluster.GetAsync(lone, $"v1/groups/default/keys/pine{i}")).Dispose();

        await Expect(page.Locator("#status")).ToHaveCSSAsync("color", Red);
        await ShouldShowFailuresAsync(page, count: 7);
        await Expect(page.Locator("#findings h3").First).ToHaveTextAsync("Cut off");
        await Expect(page.Locator("#findings h3").First).ToHaveCSSAsync("color", Red);

        foreach (ServerNode node in cluster.Nodes.Skip(1)) Signals.Thaw(node.Process.Id);
        await Expect(page.Locator("#status")).ToHaveTextAsync("ready");
        await Expect(page.Locator("#members-up")).ToHaveTextAsync("3 of 3");
        chromium.Errors.ShouldBeEmpty();
    }

    [Fact]
    public async Task An_application_that_is_cut_off_does_not_look_ready()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        string[] members = [$"web1=127.0.0.1:{Ports.Next()}", .. cluster.Nodes.Select(node => node.Entry)];
        await using var web =
            new WebNode(pinyon => pinyon.UseStatic(members).Configure(options => options.MinMembers = 2));
        web.App.MapPinyonDashboard("/admin/cache").AllowAnonymous();
        await Task.WhenAll(cluster.Nodes
            .Select(node => node.StartAsync("--memory", "64MB", "--static", string.Join(',', members)))
            .Append(web.StartAsync()));
        IPage page = await chromium.OpenAsync($"{web.Client.BaseAddress}admin/cache");
        await Expect(page.Locator("#status")).ToHaveTextAsync("ready");
        await Expect(page.Locator("#scope")).ToContainTextAsync("3 members");

        foreach (ServerNode node in cluster.Nodes) Signals.Freeze(node.Process.Id);
        await Expect(page.Locator("#problem")).ToContainTextAsync("cut off");
        await Assert.ThrowsAsync<CacheException>(() => web.Group.GetAsync("pine", Cancellation).AsTask());

        await Expect(page.Locator("#status")).ToHaveTextAsync("failing");
        await Expect(page.Locator("#status")).ToHaveCSSAsync("color", Red);
        await ShouldShowFailuresAsync(page, count: 1);
        chromium.Errors.ShouldBeEmpty();
    }

    [Fact]
    public async Task The_misses_after_the_crash_of_an_owner_without_replicas_name_the_changed_owner()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync("--memory", "64MB", "--replicas", "0");
        await cluster.SettledAsync();
        (await cluster.PostAsync(cluster.Nodes[0], """{"pine": 1}""")).Dispose();
        int owner = await cluster.FindOwnerAsync("pine");
        ServerNode survivor = cluster.Nodes[(owner + 1) % 3];
        IPage page = await chromium.OpenAsync($"{survivor.Http}ui/");
        Signals.SendKill(cluster.Nodes[owner].Process.Id);
        await Expect(page.Locator("#members-up")).ToHaveTextAsync("2 of 3");

        await page.LookUpAsync("default", "pine");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("Its owner failed");
        (await cluster.GetAsync(survivor, "v1/groups/default/keys/pine")).Dispose();

        await Expect(page.Locator("#causes div", new() { HasText = "owner changed" })).ToContainTextAsync("100%");
        await Chromium.ShouldBeAccessibleAsync(page);
    }

    [Fact]
    public async Task A_frozen_node_and_a_pending_lookup_look_so_before_the_requests_time_out()
    {
        await using var node = ServerNode.WithFreePorts("node1");
        IPage page = await OpenAsync(node);

        // Without a timeout, the page cannot learn of the freeze from a failed request.
        await page.EvaluateAsync("() => { AbortSignal.timeout = () => new AbortController().signal; }");
        await page.LookUpAsync("default", "pine");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("pine is not cached");
        Signals.Freeze(node.Process.Id);

        await Expect(page.Locator("#status")).ToHaveTextAsync("no reply");
        await Expect(page.Locator("#ring-card")).ToHaveCSSAsync("filter", Gray);
        await Expect(page.Locator("#no-findings")).ToHaveCSSAsync("filter", Gray);
        await Expect(page.Locator("#node-age")).ToContainTextAsync("ago");
        await Expect(page.Locator("#key-age")).ToContainTextAsync("ago");
        await page.LookUpAsync("default", "oak");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("Looking up oak");
        await Expect(page.Locator("#facts")).ToBeEmptyAsync();
        await Chromium.ShouldBeAccessibleAsync(page);

        Signals.Thaw(node.Process.Id);
        await Expect(page.Locator("#status")).ToHaveTextAsync("ready");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("oak is not cached");
        await Expect(page.Locator("#ring-card")).ToHaveCSSAsync("filter", "none");
        await Expect(page.Locator("#node-age")).ToBeEmptyAsync();
    }

    [Fact]
    public async Task Pausing_does_not_make_an_offline_node_look_healthy()
    {
        await using var node = ServerNode.WithFreePorts("node1");
        IPage page = await OpenAsync(node);
        Signals.SendKill(node.Process.Id);
        await Expect(page.Locator("#status")).ToHaveTextAsync("offline");

        await page.GetButton("Pause").ClickAsync();

        await Expect(page.Locator("#status")).ToHaveTextAsync("paused");
        await Expect(page.Locator("#ring-card")).ToHaveCSSAsync("filter", Gray);
        await Expect(page.Locator("#problem")).ToContainTextAsync("not responding");
        await page.GetButton("Resume").ClickAsync();
        await Expect(page.Locator("#status")).ToHaveTextAsync("offline");
    }

    [Fact]
    public async Task A_paused_page_shows_its_age_and_no_member_in_green()
    {
        await using var node = ServerNode.WithFreePorts("node1");
        IPage page = await OpenAsync(node);
        ILocator state = page.Locator("#members .state");
        string green = await state.EvaluateAsync<string>("state => getComputedStyle(state).color");

        await page.GetButton("Pause").ClickAsync();

        await Expect(state).Not.ToHaveCSSAsync("color", green);
        await Expect(page.Locator("#node-age")).ToContainTextAsync("ago");
        await Expect(page.Locator("#analysis-age")).ToContainTextAsync("ago");
        await page.LookUpAsync("default", "pine");
        await Expect(page.Locator("#verdict")).ToContainTextAsync("pine is not cached");
        await Expect(page.Locator("#key-age")).ToContainTextAsync("ago");

        await page.GetButton("Resume").ClickAsync();
        await Expect(state).ToHaveCSSAsync("color", green);
        await Expect(page.Locator("#key-age")).ToBeEmptyAsync();
    }

    private static async Task ShouldShowFailuresAsync(IPage page, int count)
    {
        await Expect(page.Locator("#problem-note")).ToContainTextAsync($"{count} failed");
        await Expect(page.Locator("#problem")).ToContainTextAsync("Requests fail here. This node is cut off");
        await Expect(page.Locator("#problem")).ToHaveCSSAsync("color", Red);
        await Expect(page.Locator("#problem")).ToContainTextAsync("1 of 3");
        await Expect(page.Locator("#members-up")).ToHaveTextAsync("1 of 3");
        await Expect(page.Locator("#failed-reads")).ToContainTextAsync($"{count} read");
        await Expect(page.Locator("#ratio")).ToHaveTextAsync("0%");
        await Chromium.ShouldBeAccessibleAsync(page);
    }

    private async Task<IPage> OpenAsync(ServerNode node)
    {
        await node.StartAsync("--memory", "64MB");
        IPage page = await chromium.OpenAsync($"{node.Http}ui/");
        await Expect(page.Locator("#status")).ToHaveTextAsync("ready");
        await Expect(page.Locator("#scope")).ToContainTextAsync("1 member");
        return page;
    }
}
