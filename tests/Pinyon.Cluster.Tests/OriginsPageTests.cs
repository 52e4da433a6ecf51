using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/server/origins.md does what the page shows, typed into one shell.</summary>
public sealed class OriginsPageTests
{
    private const string Page = "server/origins.md";

    [Fact]
    [Trait("Tier", "full")]
    public Task The_sample_in_Node_js_prints_the_documented_output()
    {
        Tier.RequireProgram("node");
        var page = new GuidePage(Page, until: "Files")
        {
            ShowsErrors = true,
            Preparation = $"ln -s '{RunScript.Root}/samples' .",
        };
        return page.TypeAsync(page.Titles);
    }

    [Fact]
    public Task The_SQL_example_prints_the_documented_output()
    {
        Tier.RequireProgram("sqlite3");
        var page = new GuidePage(Page, from: "Files") { ShowsErrors = true };
        return page.TypeAsync(page.Titles);
    }
}
