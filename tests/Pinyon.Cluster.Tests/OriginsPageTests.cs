using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Every command of the pages on origins does what its page shows, typed into one shell.</summary>
public sealed class OriginsPageTests
{
    [Fact]
    [Trait("Tier", "full")]
    public Task The_sample_in_Node_js_prints_the_documented_output()
    {
        Tier.RequireProgram("node");
        var page = new GuidePage("server/origins.md")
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
        var page = new GuidePage("server/files-and-sql.md") { ShowsErrors = true };
        return page.TypeAsync(page.Titles);
    }
}
