using System.Collections.Concurrent;
using Deque.AxeCore.Playwright;
using Microsoft.Playwright;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>The system's Chromium, started for the first test that opens a page. One page is open at a time.</summary>
public sealed class Chromium : IAsyncDisposable
{
    private const float PageTimeout = 120_000;

    private IPlaywright? _playwright;
    private IBrowser? _browser;

    /// <summary>
    /// The exceptions and console messages of the open page, including violations of its content security policy.
    /// </summary>
    public ConcurrentQueue<string> Errors { get; private set; } = new();

    public static async Task ShouldBeAccessibleAsync(IPage page)
    {
        var result = await page.RunAxe();
        result.Passes.ShouldContain(rule => rule.Id == "color-contrast");
        result.Violations.SelectMany(rule => rule.Nodes, (rule, node) => $"{rule.Id}: {node.Html}").ShouldBeEmpty();
        (await page.EvaluateAsync<int>("document.documentElement.scrollWidth - innerWidth")).ShouldBe(0);
    }

    public async Task<IPage> OpenAsync(string url, float scale = 1)
    {
        string program = Tier.RequireProgram("chromium");
        Assertions.SetDefaultExpectTimeout(PageTimeout);
        _playwright ??= await Playwright.CreateAsync();
        _browser ??= await _playwright.Chromium.LaunchAsync(
            new() { ExecutablePath = program, Args = ["--disable-gpu"] });
        foreach (IBrowserContext last in _browser.Contexts) await last.CloseAsync();
        IBrowserContext context = await _browser.NewContextAsync(new() { DeviceScaleFactor = scale });
        context.SetDefaultTimeout(PageTimeout);
        IPage page = await context.NewPageAsync();
        ConcurrentQueue<string> errors = Errors = new();
        page.Console += (_, message) => errors.Enqueue(message.Text);
        page.PageError += (_, error) => errors.Enqueue(error);
        page.Dialog += (_, dialog) => _ = dialog.AcceptAsync();
        await page.GotoAsync(url);
        return page;
    }

    public async ValueTask DisposeAsync()
    {
        if (_browser is not null) await _browser.DisposeAsync();
        _playwright?.Dispose();
    }
}
