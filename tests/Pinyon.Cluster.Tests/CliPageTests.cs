namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/server/cli.md does what the page shows, typed into one shell.</summary>
[Trait("Program", "native")]
public sealed class CliPageTests
{
    [Fact]
    public Task Every_command_in_the_guide_prints_the_documented_output()
    {
        var page = new GuidePage("server/cli.md") { ShowsErrors = true };
        return page.TypeAsync(page.Titles);
    }
}
