using Microsoft.Playwright;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>Builds the documentation site, which fails on a dead link or anchor, and reads it in Chromium.</summary>
[Collection<OneBrowser>]
[Trait("Tier", "release")]
public sealed class SiteTests(Chromium browser)
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_site_finds_guides_and_types_and_draws_every_diagram()
    {
        await using var build = RunningProcess.Start(Path.Combine(RunScript.Root, "build.sh"), ["docs"]);
        build.WaitTimeout = TimeSpan.FromMinutes(15);
        (await build.ExitAsync(Token)).ShouldBe(0, build.Output);
        string site = Path.Combine(RunScript.Root, "artifacts", "docs", "site");
        int port = Ports.Next();
        await using var server = RunningProcess.Start(
            Tier.RequireProgram("python3"), ["-u", "-m", "http.server", "-b", "127.0.0.1", "-d", site, $"{port}"]);
        await server.LineAsync("Serving HTTP", Token);

        IPage page = await browser.OpenAsync($"http://127.0.0.1:{port}/");
        await page.Locator("#search-query").FillAsync("MinMembers");
        await Assertions.Expect(page.Locator("#search-results")).ToContainTextAsync("Production checklist");
        await Assertions.Expect(page.Locator("#search-results")).ToContainTextAsync("Class PinyonOptions");

        int total = 0;
        foreach (string file in Directory.EnumerateFiles(site, "*.html", SearchOption.AllDirectories))
        {
            int diagrams = (await File.ReadAllTextAsync(file, Token)).AsSpan().Count("lang-mermaid");
            if (diagrams == 0) continue;
            await page.GotoAsync($"http://127.0.0.1:{port}/{Path.GetRelativePath(site, file)}");
            await Assertions.Expect(page.Locator(".mermaid > svg:not([aria-roledescription=error])"))
                .ToHaveCountAsync(diagrams);
            total += diagrams;
        }

        total.ShouldBePositive();
    }
}
