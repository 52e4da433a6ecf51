namespace Pinyon.Tests.Membership.Gossip;

/// <summary>
/// Compares the time until all members detect a death with that of memberlist under the same settings.
/// </summary>
public sealed class GossipDeathTests(ITestOutputHelper output)
{
    // Measured with Go's memberlist 0.2.2: 5.8 to 6.8 s, 5.6 to 6.8 s, 8.0 to 12.0 s, 9.8 to 11.6 s.
    [Theory]
    [InlineData(3, 40, 6_800)]
    [InlineData(10, 40, 6_800)]
    [InlineData(50, 10, 12_000, Traits = ["Tier", "full"])]
    [InlineData(100, 15, 11_600, Traits = ["Tier", "full"])]
    [Trait("Tier", "integration")]
    public void All_members_detect_a_crash_as_quickly_as_HashiCorp_memberlist_does(int count, int seeds, int limit)
    {
        List<long> times = [];
        for (int seed = 0; seed < seeds; seed++)
        {
            var world = new GossipWorld(seed);
            world.StartMany(count);
            world.Run(world.Random.Next(1_000));
            world.Kill(world.Running[world.Random.Next(count)]);
            times.Add(world.RunUntil(() => world.Agree(), 60_000));
        }

        times.Sort();
        output.WriteLine($"n = {count}: {times[0]} / {times[times.Count / 2]} / {times[^1]} ms");
        times[times.Count / 2].ShouldBeLessThanOrEqualTo(limit);
        times[^1].ShouldBeLessThanOrEqualTo(limit + 4_000, "the first probe of the dead member may come late");
    }
}
