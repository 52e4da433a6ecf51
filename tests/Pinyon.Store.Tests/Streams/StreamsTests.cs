using Pinyon.HitRates.Caches;
using Pinyon.HitRates.Streams;

namespace Pinyon.Store.Tests.Streams;

/// <summary>
/// Checks that the default policy stays close to the best of LRU, D20 and LIRS on synthetic request streams.
/// </summary>
public sealed class StreamsTests
{
    public static TheoryData<string> Names => [.. StreamKinds.Names];

    [Theory]
    [MemberData(nameof(Names))]
    [Trait("Tier", "integration")]
    public void The_default_policy_misses_at_most_10_percent_more_than_the_best_policy(string name)
    {
        StreamsOptions options = new()
        {
            Streams = [name],
            Policy = "w-tinylfu",
            Sizes = [1000],
            Driver = CacheDriver.Policy,
            Seed = 1,
        };

        StreamResult figure = new StreamsRun(options).GetResults().ShouldHaveSingleItem();

        figure.Policy.ShouldBeLessThan(figure.Best * 1.1, figure.ToString());
    }

    [Fact]
    public void The_same_seed_generates_the_same_requests()
    {
        uint[] keys = StreamKinds.Create("phase-mixed", 100, seed: 7).Keys;

        StreamKinds.Create("phase-mixed", 100, seed: 7).Keys.ShouldBe(keys);
        StreamKinds.Create("phase-mixed", 100, seed: 8).Keys.ShouldNotBe(keys);
    }

    [Fact]
    public void A_loop_workload_requests_every_key_equally_often()
    {
        var writer = new RequestWriter(100, seed: 0);

        writer.Loop(1.5, 3);

        writer.Keys.CountBy(key => key).Count().ShouldBe(150);
        writer.Keys.CountBy(key => key).ShouldAllBe(key => key.Value == 2);
    }
}
