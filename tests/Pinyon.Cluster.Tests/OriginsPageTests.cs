using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/server/origins.md does what the page shows, typed into one shell.</summary>
public sealed class OriginsPageTests
{
    [Fact]
    public Task Page_EveryCommand_PrintsTheDocumentedOutput()
    {
        Tier.RequireProgram("sqlite3");
        var page = new GuidePage("server/origins.md") { ShowsErrors = true };
        return page.TypeAsync(page.Titles);
    }
}
