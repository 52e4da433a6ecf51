namespace Pinyon.Cluster.Tests.Applications;

/// <summary>Follows the tutorial in samples/Shop/README.md with the shop that was built with the tests.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class TutorialTests
{
    [Fact]
    public Task Every_step_costs_the_documented_number_of_queries()
    {
        var page = new GuidePage("../samples/Shop/README.md")
        {
            Preparation = $"""
                ln -s '{RunScript.Root}/samples' samples
                export XDG_DATA_HOME=$PWD SHOP_PROGRAM=samples/Shop/bin/{SamplesTests.Configuration}/net11.0/Shop.dll
                trap 'samples/Shop/shop.sh stop' EXIT
                """,
        };
        return page.TypeAsync(page.Titles);
    }
}
