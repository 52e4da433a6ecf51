namespace Pinyon.Cluster.Tests.Compatibility;

/// <summary>Tests the SDCS page. The pages of the other four caches run in the test classes of those caches.</summary>
[Trait("Program", "native")]
public sealed class SdcsPageTests
{
    [Fact]
    public Task The_commands_print_the_documented_output() =>
        new GuidePage("designs/sdcs.md").TypeAsync();
}
