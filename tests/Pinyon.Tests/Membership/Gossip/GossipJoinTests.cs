using Pinyon.TestKit;

namespace Pinyon.Tests.Membership.Gossip;

public sealed class GossipJoinTests(ITestOutputHelper output)
{
    [Fact]
    public void A_node_joins_before_the_timeout_despite_four_seconds_of_message_loss()
    {
        var world = new GossipWorld(1);
        world.StartMany(1);
        world.Run(1_000);
        world.Loss = 1;
        world.Start("late", world.NextAddress(), [world.Running[0].Address]);
        world.Run(4_000);

        world.Loss = 0;
        world.Run(900);

        world.Agree().ShouldBeTrue();
    }

    [Fact]
    public void A_node_joins_through_other_members_if_its_seed_exits_after_answering()
    {
        for (int seed = 0; seed < 20; seed++)
        {
            var world = new GossipWorld(seed);
            world.StartMany(3);
            SimulatedMember exiting = world.Running[1];
            SimulatedMember late = world.Start("late", world.NextAddress(), [world.NextAddress(), exiting.Address]);
            world.Run(500);
            late.Node.HasJoined.ShouldBeFalse("the node still waits for its other seed");

            world.Kill(exiting);
            world.Run(2_000);

            late.Node.HasJoined.ShouldBeTrue();
            world.RunUntil(() => world.Agree(), 60_000).ShouldBeLessThan(60_000);
        }
    }

    [Fact]
    public void Many_nodes_joining_through_one_seed_converge_quickly_and_then_send_little()
    {
        var world = new GossipWorld(1) { Reads = false };
        SimulatedMember first = world.Start("n0");
        int members = Tier.Size(usual: 100, full: 1_000);
        for (int i = 1; i < members; i++) world.Start($"n{i}", first.Address);

        long took = world.RunUntil(() => world.Agree(), 30_000);
        world.Run(10_000);
        world.Reads = true;
        long before = world.Bytes;
        world.Run(20_000);
        long each = (world.Bytes - before) / 20 / members;

        output.WriteLine($"joined after {took} ms, then {each} bytes a second and member");
        took.ShouldBeLessThan(30_000);
        each.ShouldBeLessThanOrEqualTo(200);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Ten_nodes_that_start_together_converge_within_five_seconds(bool isFirstMissing)
    {
        List<long> times = [];
        for (int seed = 0; seed < 50; seed++)
        {
            var world = new GossipWorld(seed);
            HostPort[] all = [.. Enumerable.Range(0, 10).Select(_ => world.NextAddress())];
            for (int i = isFirstMissing ? 1 : 0; i < all.Length; i++)
            {
                int number = i;
                world.At(world.Random.Next(300), () => world.Start($"n{number}", all[number], all));
            }

            world.Run(300);
            times.Add(300 + world.RunUntil(() => world.Agree(), 20_000));
        }

        times.Sort();
        output.WriteLine($"{times[0]} / {times[times.Count / 2]} / {times[^1]} ms");
        times[^1].ShouldBeLessThan(5_000);
    }
}
