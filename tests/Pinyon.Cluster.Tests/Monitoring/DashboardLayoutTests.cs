using Microsoft.AspNetCore.Builder;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>The order and the size of the dashboard's panels, on a laptop and on a phone.</summary>
[Collection<OneBrowser>]
[Trait("Tier", "full")]
public sealed class DashboardLayoutTests(Chromium chromium) : IAsyncDisposable
{
    /// <summary>The height in pixels of a panel that has one line of text, rounded up.</summary>
    private const int OneLine = 45;

    private static readonly string[] Groups = ["default", "a", "b", "c"];

    private readonly WebNode _web = new(pinyon => Array.ForEach(Groups, name => pinyon.AddGroup(name)));

    public static TheoryData<int, int> Screens => new() { { 1280, 720 }, { 390, 844 } };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _web.DisposeAsync();

    [Theory]
    [MemberData(nameof(Screens))]
    public async Task Without_findings_the_dashboard_starts_with_the_ring_and_the_members(int width, int height)
    {
        IPage page = await OpenAsync(width, height);

        string firstPanel = await page.Locator(".card:visible h2").First.InnerTextAsync();
        float membersBottom = await BottomOfAsync(page.Locator("#members"));
        page.ShouldSatisfyAllConditions(
            () => firstPanel.ShouldBe("Ring"),
            () => membersBottom.ShouldBeLessThan(height));
    }

    [Theory]
    [MemberData(nameof(Screens))]
    public async Task An_analysis_panel_is_one_line_until_it_has_content(int width, int height)
    {
        IPage page = await OpenAsync(width, height);

        string[] tallPanels = await page.Locator("#overview .card:not(#explain)").EvaluateAllAsync<string[]>(
            "(panels, limit) => panels.filter(panel => panel.offsetHeight > limit).map(panel => panel.innerText)",
            OneLine);
        tallPanels.ShouldBeEmpty();
        await Chromium.ShouldBeAccessibleAsync(page);

        await _web.Group.SetAsync("tree:1", new CacheValue("nut"u8.ToArray()), Cancellation);
        await _web.Group.GetAsync("tree:1", Cancellation);
        await Expect(page.Locator("#ratio", new() { HasText = "100%" })).ToBeVisibleAsync();
        await Expect(page.Locator("#patterns")).ToBeVisibleAsync();
        await Expect(page.Locator("#largest-keys button")).ToBeVisibleAsync();
        await Expect(page.Locator("#causes")).ToBeHiddenAsync();

        await _web.Group.GetAsync("tree:2", Cancellation);
        await Expect(page.Locator("#causes")).ToBeVisibleAsync();
        chromium.Errors.ShouldBeEmpty();
    }

    [Theory]
    [MemberData(nameof(Screens))]
    public async Task Findings_come_first_and_leave_the_ring_on_the_first_screen(int width, int height)
    {
        IPage page = await OpenAsync(width, height);

        // Keys that are written and read with different spellings are a finding.
        foreach (CacheGroup group in Groups.Select(name => _web.Node.GetGroup(name)))
        {
            await group.SetAsync("Tree:1", new CacheValue("nut"u8.ToArray()), Cancellation);
            for (int i = 0; i < 100; i++) await group.GetAsync("tree:1", Cancellation);
        }

        await Expect(page.Locator("#findings h3")).ToHaveCountAsync(4);

        IReadOnlyList<string> panels = await page.Locator(".card:visible h2").AllInnerTextsAsync();
        float ringBottom = await BottomOfAsync(page.Locator("#ring"));
        int shownFindings = await page.Locator("#findings li:visible").CountAsync();
        page.ShouldSatisfyAllConditions(
            () => panels.Take(2).ShouldBe(["4 findings", "Ring"]),
            () => panels.ShouldNotContain("No findings"),
            () => ringBottom.ShouldBeLessThan(height),
            () => shownFindings.ShouldBe(3));

        await page.GetByRole(AriaRole.Button, new() { Name = "Show all" }).PressAsync("Enter");
        await Expect(page.Locator("#findings .next:visible")).ToHaveCountAsync(4);
        await Chromium.ShouldBeAccessibleAsync(page);
    }

    [Theory]
    [MemberData(nameof(Screens))]
    public async Task Long_keys_show_the_part_in_which_they_differ(int width, int height)
    {
        IPage page = await OpenAsync(width, height);
        for (int i = 0; i < 12; i++)
        {
            string key = $"catalog:{new string('w', 70)}:§{i % 3}:{new string('w', 30)}";
            await _web.Group.GetAsync(key, Cancellation);
            await _web.Group.SetAsync($"stored-{key}", new CacheValue("nut"u8.ToArray()), Cancellation);
        }

        await Expect(page.Locator("#missed-keys button")).ToHaveCountAsync(3);
        await page.Locator("#missed-keys").ScrollIntoViewIfNeededAsync();

        // A character that is cut off is not the element at its own position.
        bool[] areVisible = await page.Locator("#missed-keys button").EvaluateAllAsync<bool[]>("""
            buttons => buttons.map(button => {
                const texts = document.createTreeWalker(button, NodeFilter.SHOW_TEXT);
                while (!texts.nextNode().data.includes("§"));
                const text = texts.currentNode, digit = new Range();
                digit.setStart(text, text.data.indexOf("§") + 1);
                digit.setEnd(text, text.data.indexOf("§") + 2);
                const { right, top, bottom } = digit.getBoundingClientRect();
                return document.elementFromPoint(right + 8, (top + bottom) / 2) === text.parentElement;
            })
            """);
        areVisible.ShouldBe([true, true, true]);
        await Chromium.ShouldBeAccessibleAsync(page);
    }

    private static async Task<float> BottomOfAsync(ILocator element)
    {
        var box = (await element.BoundingBoxAsync())!;
        return box.Y + box.Height;
    }

    /// <summary>Starts an idle node, and returns its dashboard once the state and the analysis are shown.</summary>
    private async Task<IPage> OpenAsync(int width, int height)
    {
        _web.App.MapPinyonDashboard().AllowAnonymous();
        await _web.StartAsync();
        IPage page = await chromium.OpenAsync($"{_web.Client.BaseAddress}ui/");
        await page.SetViewportSizeAsync(width, height);
        await Expect(page.Locator("#members-up")).ToHaveTextAsync("1 of 1");
        await Expect(page.Locator("#scope")).ToContainTextAsync("1 member");
        return page;
    }
}
