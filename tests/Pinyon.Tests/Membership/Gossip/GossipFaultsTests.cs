using Pinyon.Membership.Gossip.Messages;
using Pinyon.TestKit;

namespace Pinyon.Tests.Membership.Gossip;

/// <summary>
/// Tests gossip under random faults: the invariants always hold, and members converge soon after the last fault.
/// </summary>
public sealed class GossipFaultsTests
{
    private const int Seeds = 60;
    private const int Count = 8;
    private const long Faults = 90_000;
    private const long Healing = 60_000;

    [Fact]
    [Trait("Tier", "integration")]
    public void Members_keep_the_invariants_and_converge_under_random_faults()
    {
        for (int seed = 0; seed < Tier.Size(usual: Seeds / 5, full: Seeds); seed++)
        {
            var world = new GossipWorld(seed);
            world.StartMany(Count);
            var watch = new BeliefWatch(world);
            long end = world.Now + Faults;
            while (world.Now < end)
            {
                Disturb(world);
                world.Run(500 + world.Random.Next(4_000));
                watch.FindViolation().ShouldBeNull($"seed {seed}");
            }

            (world.Loss, world.Duplication, world.MaxDelay, world.Passes) = (0, 0, 2, static (_, _) => true);
            long took = world.RunUntil(() => world.Agree(), Healing);

            watch.FindViolation().ShouldBeNull($"seed {seed}");
            took.ShouldBeLessThan(Healing, $"seed {seed}: {Describe(world)}");
        }
    }

    [Fact]
    public void The_same_random_seed_reproduces_every_message()
    {
        ulong[] traces = [.. new[] { 7, 7, 8 }.Select(seed =>
        {
            var world = new GossipWorld(seed);
            world.StartMany(Count);
            for (int i = 0; i < 20; i++)
            {
                Disturb(world);
                world.Run(2_000);
            }

            return world.Trace;
        })];

        traces[1].ShouldBe(traces[0]);
        traces[2].ShouldNotBe(traces[0]);
    }

    private static void Disturb(GossipWorld world)
    {
        Random random = world.Random;
        SimulatedMember one = world.Running[random.Next(world.Running.Count)];
        SimulatedMember other = world.Running[random.Next(world.Running.Count)];
        switch (random.Next(9))
        {
            case 0:
                world.Loss = random.NextDouble() / 4;
                break;
            case 1:
                (world.Duplication, world.MaxDelay) = (random.NextDouble(), 1 + random.Next(400));
                break;
            case 2:
                world.Passes = (from, to) => from != one || to != other; // one direction only
                break;
            case 3:
                int group = random.Next(1 << Count);
                world.Passes = (from, to) => ((group >> (from.Address.Host[^1] & 7)) & 1)
                    == ((group >> (to.Address.Host[^1] & 7)) & 1);
                break;
            case 4:
                world.Passes = static (_, _) => true;
                break;
            case 5:
                world.Freeze(one, random.Next(20_000));
                break;
            case 6:
                one.Ahead += random.Next(-3_600_000, 3_600_000);
                break;
            case 7 when !one.IsLeaving:
                world.Kill(one);
                Return(world, one);
                break;
            case 8 when one.Frozen is null && !one.IsLeaving:
                world.Leave(one);
                Return(world, one);
                break;
        }
    }

    /// <summary>Starts a member of the same name some time later, at its old address or at another one.</summary>
    private static void Return(GossipWorld world, SimulatedMember gone)
    {
        HostPort address = world.Random.Next(2) == 0 ? gone.Address : world.NextAddress();
        HostPort[] seeds = [.. world.Running.Where(member => member != gone).Select(member => member.Address)];
        world.At(2_000 + world.Random.Next(15_000), () => world.Start(gone.Self.Name, address, seeds));
    }

    private static string Describe(GossipWorld world) => string.Join("; ", world.Running.Select(member =>
        $"{member}: {string.Join(' ', member.Node.Members.Select(rumor => $"{rumor.Name}={rumor.State}"))}"));

    /// <summary>Detects when a member's record of another member goes back to an older state.</summary>
    private sealed class BeliefWatch(GossipWorld world)
    {
        private readonly Dictionary<(SimulatedMember, string), Rumor> _seen = [];

        /// <summary>Checks all members.</summary>
        /// <returns>A description of the violation, or null if there is none.</returns>
        public string? FindViolation()
        {
            foreach (SimulatedMember member in world.Running)
            {
                foreach (Rumor rumor in member.Node.Members)
                {
                    Rumor? before = _seen.GetValueOrDefault((member, rumor.Name));
                    if (before?.Incarnation > rumor.Incarnation) return $"{member}: {rumor.Name} became older";
                    if (before?.State is MemberState.Left && rumor.State is not MemberState.Left
                        && before.Member.RunId == rumor.Member.RunId) return $"{member}: {rumor.Name} came back";
                    _seen[(member, rumor.Name)] = rumor;
                }
            }

            return null;
        }
    }
}
