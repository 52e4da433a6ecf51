using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/server/origins.md does what the page shows, typed into one shell.</summary>
public sealed class OriginsPageTests
{
    [Fact]
    public Task Every_command_in_the_guide_prints_the_documented_output()
    {
        Tier.RequireProgram("sqlite3");
        var page = new GuidePage("server/origins.md") { ShowsErrors = true };
        return page.TypeAsync(page.Titles);
    }
}
