namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/server/rest-and-grpc.md does what the page shows, typed into one shell.</summary>
public sealed class AnyLanguagePageTests
{
    [Fact]
    public Task Page_EveryCommand_PrintsTheDocumentedOutput()
    {
        var page = new GuidePage("server/rest-and-grpc.md");
        return page.TypeAsync(page.Titles);
    }
}
