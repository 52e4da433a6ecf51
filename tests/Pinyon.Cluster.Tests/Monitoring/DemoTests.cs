using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Playwright;
using Pinyon.Demo;
using static Microsoft.Playwright.Assertions;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary><c>./run.sh demo</c> in a terminal of 80 columns, with its dashboard in a browser.</summary>
[Collection<OneBrowser>]
public sealed class DemoTests(Chromium chromium, ITestOutputHelper output)
{
    private const string Dashboard = "http://127.0.0.1:9527/ui/";

    /// <summary>Just wide enough for the desktop layout, so that the screenshot is readable in the README.</summary>
    private const int PictureWidth = 1024;

    private readonly string _socket = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_demo_survives_an_owner_crash_and_shows_its_planted_caching_mistakes()
    {
        await chromium.OpenAsync("about:blank");
        await using FileStream turn = await RunScript.ReservePortsAsync();
        await TmuxAsync("new-session", "-d", "-x", "80", "-y", "24", "-c", RunScript.Root,
            "env -u MSBuildExtensionsPath -u MSBuildSDKsPath -u MSBUILD_EXE_PATH -u no_proxy -u NO_PROXY "
                + "http_proxy=http://127.0.0.1:9 ./run.sh demo; echo ended $?; cat");
        try
        {
            (await ShowsAsync("./pinyon.sh analyze")).ShouldContain(Dashboard);
            await PlayAsync(await chromium.OpenAsync(Dashboard));
            await TmuxAsync("send-keys", "q");

            (await ShowsAsync("ended ")).ShouldContain(" requests: 0 failed, 0 stale, 1 load per product.\nended 0");
            Enumerable.Range(9527, 3).ShouldAllBe(port => Ports.IsFree(port));
        }
        finally
        {
            await TmuxAsync("kill-server");
            File.Delete(_socket);
        }
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_shop_has_no_findings_without_its_caching_mistakes()
    {
        await chromium.OpenAsync("about:blank");
        await using FileStream turn = await RunScript.ReservePortsAsync();
        await using var origin = new DemoOrigin();
        using var cluster = new DemoCluster(await origin.StartAsync());
        using var load = new DemoLoad([.. DemoCluster.Numbers.Select(DemoCluster.AddressOf)]) { AvoidsMistakes = true };
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        await cluster.StartAsync(Cancellation);
        await load.WarmUpAsync(Cancellation);

        Task running = load.RunAsync(stop.Token);
        try
        {
            await Tool.UntilAsync(() => Task.FromResult($"{load.Requests > 6 * DemoLoad.Products}"), "True");
            await ShouldBeHealthyAsync(await chromium.OpenAsync(Dashboard));
            if (Picture is not null) await PhotographAsync();
        }
        finally
        {
            await stop.CancelAsync();
            await Should.ThrowAsync<OperationCanceledException>(running);
        }
    }

    [Fact]
    public async Task The_demo_counters_detect_the_errors_of_a_faulty_cache()
    {
        await using var origin = new DemoOrigin();
        string address = await origin.StartAsync();
        await using var bad = new WebNode();
        bad.App.MapPut("/v1/groups/default/keys/{key}", () => Results.Ok());
        bad.App.MapGet("/v1/groups/default/keys/{key}", () => "0");
        bad.App.MapGet("/v1/groups/products/keys/product:0", () => Results.Redirect($"{address}/product:0"));
        await bad.StartAsync();
        using var load = new DemoLoad(bad.Client.BaseAddress!);
        using var stop = new CancellationTokenSource();

        Task running = load.RunAsync(stop.Token);
        await Tool.UntilAsync(
            () => Task.FromResult($"{(load.Failed > 0, load.Stale > 0, origin.Loads.Sum() > 1)}"), "True, True, True");

        await stop.CancelAsync();
        await Should.ThrowAsync<OperationCanceledException>(running);
    }

    /// <summary>The path at which bench/dashboard.sh expects the README's screenshot, or null.</summary>
    private static string? Picture => Environment.GetEnvironmentVariable("PINYON_PICTURE");

    private async Task PlayAsync(IPage page)
    {
        await ShowsAsync("Press k");
        await Expect(page.Locator("#members-up")).ToHaveTextAsync("3 of 3");
        await Expect(page.Locator("#traffic-chart .curve")).Not.ToHaveCountAsync(0);
        (await (await page.APIRequest.GetAsync($"{Dashboard}api/state")).TextAsync())
            .ShouldContain("\"name\":\"products\",\"mayRemove\":false");

        await Expect(page.Locator("#findings h3")).ToHaveTextAsync(["Stale values"]);
        await Expect(page.Locator("#findings li")).ToContainTextAsync(["stock:*"]);
        await Expect(page.Locator("#missed-keys")).ToContainTextAsync("banner:sale");
        await Expect(page.Locator("#patterns tr", new() { HasText = "price:*" })).ToContainTextAsync("expired");
        await Expect(page.Locator("#scope")).ToContainTextAsync("3 members");

        await TmuxAsync("send-keys", "k");
        (await ShowsAsync("Press r")).ShouldContain("node3    down");
        await Expect(page.Locator("#members tr").Last).ToContainTextAsync("lost");
        await Expect(page.Locator("#spokes path")).ToHaveCountAsync(2);

        await TmuxAsync("send-keys", "r");
        string screen = await ShowsAsync("Press k");
        screen.ShouldContain("the origin counted 1,000 loads of 1,000 products", customMessage: screen);
        await Expect(page.Locator("#spokes path")).ToHaveCountAsync(3);
        await Expect(page.Locator("#migration dd").Last).ToContainTextAsync("MB");
        chromium.Errors.ShouldBeEmpty();
        await Chromium.ShouldBeAccessibleAsync(page);
        await page.CloseAsync();
    }

    private static async Task ShouldBeHealthyAsync(IPage page)
    {
        await Expect(page.Locator("#ratio")).ToContainTextAsync("%");
        await Expect(page.Locator("#members .state")).ToHaveTextAsync(["alive", "alive", "alive"]);
        await Expect(page.GetByText("The causes of misses are below")).ToBeVisibleAsync();
        await Expect(page.Locator("#findings")).ToBeHiddenAsync();
        await Expect(page.Locator("#problem")).ToBeEmptyAsync();
    }

    private async Task PhotographAsync()
    {
        // The analysis covers up to two minutes, which must not include the start of the nodes. The page is open for
        // the last of those minutes, which fills its traffic chart.
        await Task.Delay(TimeSpan.FromSeconds(65), TimeProvider.System, Cancellation);
        IPage page = await chromium.OpenAsync(Dashboard, scale: 1.625f);
        await page.SetViewportSizeAsync(PictureWidth, 720);
        await Task.Delay(TimeSpan.FromSeconds(58), TimeProvider.System, Cancellation);
        await ShouldBeHealthyAsync(page);
        var lastPanel = (await page.Locator("#no-findings").BoundingBoxAsync())!;
        await page.SetViewportSizeAsync(PictureWidth, (int)(lastPanel.Y + lastPanel.Height) + 14);
        await page.ScreenshotAsync(new() { Path = Picture });
        for (int i = 0; i < 9; i++)
        {
            IPage fresh = await chromium.OpenAsync(Dashboard);
            double paint = await fresh.EvaluateAsync<double>("""
                new Promise(done => new PerformanceObserver(all => all.getEntriesByName("first-contentful-paint")
                    .forEach(paint => done(paint.startTime))).observe({ type: "paint", buffered: true }))
                """);
            output.WriteLine($"first contentful paint: {paint:F0} ms");
        }
    }

    private Task<string> ShowsAsync(string text) => Tool.UntilAsync(
        async () =>
        {
            string screen = await TmuxAsync("capture-pane", "-p");
            if (!screen.Contains(text)) screen.ShouldNotContain("ended ", customMessage: screen);
            return screen;
        },
        text);

    private Task<string> TmuxAsync(params string[] words) =>
        Tool.RunAsync("tmux", ["-u", "-f", "/dev/null", "-S", _socket, .. words]);
}
