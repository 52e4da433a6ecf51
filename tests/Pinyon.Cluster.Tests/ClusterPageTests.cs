namespace Pinyon.Cluster.Tests;

/// <summary>
/// Runs every command of docs/operate/cluster.md unchanged, and checks the output that the page shows.
/// </summary>
public sealed class ClusterPageTests
{
    private static readonly GuidePage Page = new("operate/cluster.md");

    public static TheoryData<string> Titles => [.. Page.Titles];

    [Theory]
    [MemberData(nameof(Titles))]
    [Trait("Tier", "full")]
    public Task Every_command_in_each_section_prints_the_documented_output(string title) => Page.TypeAsync(title);
}
