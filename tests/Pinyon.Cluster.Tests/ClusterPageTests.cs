namespace Pinyon.Cluster.Tests;

/// <summary>Runs every command of docs/operate/cluster.md unchanged, and checks the output that the page shows.</summary>
public sealed class ClusterPageTests
{
    private static readonly GuidePage Page = new("operate/cluster.md");

    public static TheoryData<string> Titles => [.. Page.Titles];

    [Theory]
    [MemberData(nameof(Titles))]
    public Task Section_EveryCommand_PrintsTheDocumentedOutput(string title) => Page.TypeAsync(title);
}
