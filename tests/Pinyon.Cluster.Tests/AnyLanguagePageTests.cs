namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/server/http.md does what the page shows, typed into one shell.</summary>
public sealed class AnyLanguagePageTests
{
    [Fact]
    public Task Every_command_in_the_guide_prints_the_documented_output()
    {
        var page = new GuidePage("server/http.md");
        return page.TypeAsync(page.Titles);
    }
}
