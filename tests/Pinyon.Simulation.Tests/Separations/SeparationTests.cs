using Pinyon.TestKit;

namespace Pinyon.Simulation.Tests.Separations;

/// <summary>Checks the guarantee for separation in clusters of two to five nodes.</summary>
[Trait("Seeds", "many")]
[Trait("Tier", "integration")]
public sealed class SeparationTests
{
    [Fact]
    public void Only_a_side_with_half_of_the_cluster_serves_until_the_phase_ends_and_every_cluster_heals()
    {
        for (int seed = 0; seed < Tier.Size(usual: 48, full: 200, release: 2000); seed++)
        {
            Simulation.Run(CreateScenario(seed), seed);
        }
    }

    private static Scenario CreateScenario(int seed)
    {
        var random = new Random(seed);
        int nodes = 2 + (seed / 2 % 4);
        int replicas = random.Next(2);
        int minMembers = random.Next(2) == 0 ? (nodes / 2) + 1 : 1;
        return new Scenario("separation")
        {
            Nodes = nodes,
            Gossips = random.Next(2) == 0,
            Replicas = replicas,
            MaxMessageDelay = TimeSpan.FromMilliseconds(random.Next(1, 20)),
            MaxPause = TimeSpan.FromMilliseconds(random.Next(4) == 0 ? 6_000 : 600),
            Clients = 0,
            Rounds = 1,
            Faults = [world => new Separation(world, minMembers).RunAsync()],
            Configure = options =>
            {
                options.MinMembers = minMembers;
                options.Groups =
                    [new() { Name = World.DefaultGroup, ReplicaCount = replicas, NearCacheMinReadsPerSecond = 0 }];
            },
        };
    }
}
