using Pinyon.Membership.Gossip;
using Pinyon.TestKit;

namespace Pinyon.Tests.Membership.Gossip;

/// <summary>Members that are slow or cut off for a while, and are not dead.</summary>
public sealed class GossipPauseTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(10)]
    [Trait("Tier", "integration")]
    public void Members_converge_within_12_seconds_after_a_90_second_partition(int count)
    {
        List<long> times = [];
        for (int seed = 0; seed < 20; seed++)
        {
            var world = new GossipWorld(seed);
            world.StartMany(count);
            HashSet<SimulatedMember> half = [.. world.Running.Take(count / 2)];
            world.Passes = (from, to) => half.Contains(from) == half.Contains(to);
            world.Run(90_000);
            world.Agree(half).ShouldBeTrue("each side goes on alone");

            world.Passes = static (_, _) => true;
            times.Add(world.RunUntil(() => world.Agree(), 60_000));
        }

        times.Sort();
        output.WriteLine($"n = {count}: {times[0]} / {times[times.Count / 2]} / {times[^1]} ms");
        times[^1].ShouldBeLessThanOrEqualTo(12_000);
    }

    [Fact]
    public void A_partition_heals_within_12_seconds_despite_many_dead_members()
    {
        var world = new GossipWorld(1);
        world.StartMany(2);
        for (int i = 0; i < 100; i++)
        {
            SimulatedMember pod = world.Start($"pod{i}", world.Running[0].Address);
            world.Run(2_000);
            world.Kill(pod);
            world.RunUntil(() => world.Agree(), 60_000);
        }

        for (int partition = 0; partition < 5; partition++)
        {
            world.Passes = static (_, _) => false;
            world.Run(90_000);

            world.Passes = static (_, _) => true;
            world.RunUntil(() => world.Agree(), 60_000).ShouldBeLessThanOrEqualTo(12_000);
        }
    }

    [Fact]
    public void A_healing_partition_makes_no_member_declare_its_own_side_dead()
    {
        for (int seed = 0; seed < 50; seed++)
        {
            var world = new GossipWorld(seed);
            world.StartMany(3);
            SimulatedMember[] side = [.. world.Running.Take(2)];
            world.Passes = (from, to) => side.Contains(from) == side.Contains(to);
            world.RunUntil(() => world.Agree(side) && world.Agree([world.Running[2]]), 60_000);

            world.Passes = static (_, _) => true;
            for (int i = 0; i < 1_000; i++)
            {
                world.Run(10);
                bool isWhole = side[0].StateOf(side[1].Self.Name) is not MemberState.Dead
                    && side[1].StateOf(side[0].Self.Name) is not MemberState.Dead;
                isWhole.ShouldBeTrue($"seed {seed}, {i * 10} ms after the partition");
            }
        }
    }

    [Fact]
    public void Pauses_of_two_seconds_get_no_member_declared_dead()
    {
        var world = new GossipWorld(3);
        world.StartMany(10);
        for (int i = 0; i < 200; i++)
        {
            world.Freeze(world.Running[world.Random.Next(10)], 2_000);
            world.Run(3_000);
            world.Agree().ShouldBeTrue();
        }

        world.Running.Sum(member => member.Node.Statistics.FalseDeaths).ShouldBe(0);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void Long_pauses_of_many_members_get_no_healthy_member_declared_dead()
    {
        var world = new GossipWorld(4);
        world.StartMany(50);
        SimulatedMember[] healthy = [.. world.Running.Skip(8)];
        int died = 0;
        for (int i = 0; i < Tier.Size(usual: 2, full: 10); i++)
        {
            foreach (SimulatedMember stalling in world.Running.Take(8)) world.Freeze(stalling, 16_000);
            for (int second = 0; second < 20; second++)
            {
                world.Run(1_000);
                died += healthy.Sum(one => healthy.Count(other => other.StateOf(one.Self.Name) is MemberState.Dead));
            }
        }

        died.ShouldBe(0);
        world.RunUntil(() => world.Agree(), 30_000).ShouldBeLessThan(30_000);
    }

    [Fact]
    public void A_frozen_member_refutes_its_death_soon_after_it_resumes()
    {
        var world = new GossipWorld(5);
        world.StartMany(5);
        SimulatedMember frozen = world.Running[2];
        world.Freeze(frozen, 20_000);
        world.Run(19_900);
        world.Running[0].StateOf(frozen.Self.Name).ShouldBe(MemberState.Dead);

        world.RunUntil(() => world.Agree(), 10_000).ShouldBeLessThan(3_000);

        frozen.Node.Statistics.Suspicions.ShouldBe(0, "it judges nobody for its own pause");
    }

    [Theory]
    [InlineData(3_600_000)]
    [InlineData(-3_600_000)]
    public void A_clock_jump_causes_no_member_to_be_suspected(long jump)
    {
        var world = new GossipWorld(6);
        world.StartMany(5);

        foreach (SimulatedMember member in world.Running) member.Ahead = jump;
        world.Run(10_000);

        world.Agree().ShouldBeTrue();
        world.Running.Sum(member => member.Node.Statistics.Suspicions).ShouldBe(0);
        world.Kill(world.Running[0]);
        world.RunUntil(() => world.Agree(), 20_000).ShouldBeLessThan(20_000, "and time goes on");
    }

    [Fact]
    public void The_last_surviving_member_wakes_no_more_often_than_an_idle_member()
    {
        var world = new GossipWorld(7);
        world.StartMany(2);
        world.Kill(world.Running[1]);
        world.Run(120_000);
        GossipNode last = world.Running[0].Node;

        int wakes = 0;
        for (long now = world.Now; now < world.Now + 10_000; wakes++)
        {
            now += last.NextTickDelay;
            last.Tick(now);
        }

        wakes.ShouldBeLessThanOrEqualTo(40);
    }
}
