namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/guide/cluster.md does what the page shows, typed as it stands there.</summary>
public sealed class ClusterPageTests
{
    private static readonly GuidePage Page = new("cluster.md");

    public static TheoryData<string> Titles => [.. Page.Titles];

    [Theory]
    [MemberData(nameof(Titles))]
    public Task Section_EveryCommand_AnswersAsShown(string title) => Page.TypeAsync(title);
}
