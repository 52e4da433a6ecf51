namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/guide/any-language.md does what the page shows, typed into one shell.</summary>
public sealed class AnyLanguagePageTests
{
    [Fact]
    public Task Page_EveryCommand_PrintsTheDocumentedOutput()
    {
        var page = new GuidePage("any-language.md");
        return page.TypeAsync(page.Titles);
    }
}
