namespace Pinyon.Cluster.Tests;

/// <summary>
/// Runs the commands of the example cluster in docs/operate/cluster.md unchanged, and checks their output.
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
