using Pinyon.TestKit;

namespace Pinyon.Tests;

/// <summary>Tests which tests the reporter names as too slow for their tier.</summary>
public sealed class SlowTestListTests
{
    [Fact]
    public void Only_tests_above_the_limit_of_their_slowest_tier_are_named_with_the_slowest_first() =>
        Describe(runningTier: "integration").ShouldBe(
        [
            "slow      12.0 s  slow integration (limit 10 s)",
            "slow       0.6 s  slow fast (limit 0.5 s)",
        ]);

    [Theory]
    [InlineData("all")]
    [InlineData("release")]
    public void A_tier_with_more_rounds_names_no_test(string tier) => Describe(tier).ShouldBeEmpty();

    private static List<string> Describe(string runningTier)
    {
        var list = new SlowTestList(runningTier);
        Add("fast", 0.5m);
        Add("slow fast", 0.6m);
        Add("integration", 9, "integration");
        Add("slow integration", 12, "integration");
        Add("full", 60, "integration", "full");
        Add("release", 60, "release");
        return list.Describe();

        void Add(string name, decimal seconds, params string[] tiers)
        {
            Dictionary<string, IReadOnlyCollection<string>> traits = [];
            if (tiers.Length > 0) traits["Tier"] = tiers;
            list.Start(name, name, traits);
            list.Finish(name, seconds);
        }
    }
}
