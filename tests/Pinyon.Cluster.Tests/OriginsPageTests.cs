namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/guide/origins.md does what the page shows, typed into one shell.</summary>
public sealed class OriginsPageTests
{
    [Fact]
    public Task Page_EveryCommand_AnswersAsShown()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/sqlite3"), "sqlite3 is not installed (Debian: sqlite3)");
        var page = new GuidePage("origins.md") { ShowsErrors = true };
        return page.TypeAsync(page.Titles);
    }
}
