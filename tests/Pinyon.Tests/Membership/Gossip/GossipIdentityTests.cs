namespace Pinyon.Tests.Membership.Gossip;

/// <summary>
/// Tests that clusters with the same name stay apart at reused addresses, and that one cluster never stays apart from
/// itself.
/// </summary>
public sealed class GossipIdentityTests
{
    private const int Seeds = 15;

    public enum SeedStyle
    {
        /// <summary>Every node has all addresses of its cluster as seeds.</summary>
        All,

        /// <summary>Every node has the first node as its seed, including the first node.</summary>
        First,

        /// <summary>Every node has the first two nodes as seeds.</summary>
        FirstTwo,

        /// <summary>The first node has no seeds, and the others have the first node.</summary>
        Founder,

        /// <summary>Like <see cref="Founder"/>, but the others know the first node by a host name.</summary>
        FounderByName,

        /// <summary>Each node has the previous node as its seed.</summary>
        Chain,
    }

    public static MatrixTheoryData<SeedStyle, string, int> Reuses =>
        new(Enum.GetValues<SeedStyle>(), ["n", "b"], [100, 30_000]);

    public static TheoryData<SeedStyle> Styles => new(Enum.GetValues<SeedStyle>());

    [Theory]
    [MemberData(nameof(Reuses))]
    [Trait("Tier", "integration")]
    public void Clusters_do_not_merge_when_one_reuses_an_address_of_the_other(
        SeedStyle style, string prefix, int pause) =>
        ForEachSeed(world =>
        {
            var a = new TestCluster(world, style, "n");
            var b = new TestCluster(world, style, prefix);
            b.Addresses[2] = a.Addresses[2];
            a.Start(0, 1, 2);
            world.Run(2_000);
            a.Kill(2);
            world.Run(pause);

            b.Start(0, 1, 2);
            world.Run(60_000);

            ShouldStayApart(world, a, b);
        });

    [Theory]
    [InlineData("n")]
    [InlineData("b")]
    public void A_rolling_restart_with_a_stale_seed_in_another_cluster_causes_no_merge(string prefix) =>
        ForEachSeed(world =>
        {
            var a = new TestCluster(world, SeedStyle.All, "n");
            var b = new TestCluster(world, SeedStyle.All, prefix);
            b.Addresses[2] = a.Addresses[2];
            a.Start(0, 1, 2);
            world.Run(10_000);
            a.Kill(2);
            b.Start(0, 1, 2);

            foreach (TestCluster cluster in new[] { a, a, b })
            {
                foreach (int index in new[] { 0, 1 })
                {
                    world.Run(10_000);
                    cluster.Kill(index);
                    cluster.Start(index);
                }
            }

            world.Run(30_000);
            ShouldStayApart(world, a, b);
        });

    [Theory]
    [InlineData("n", 0)]
    [InlineData("b", 0)]
    [InlineData("b", 30_000)]
    public void A_node_that_founds_a_cluster_at_the_address_of_a_dead_member_stays_alone(string prefix, int pause) =>
        ForEachSeed(world =>
        {
            var a = new TestCluster(world, SeedStyle.All, "n");
            var b = new TestCluster(world, SeedStyle.Founder, prefix);
            b.Addresses[0] = a.Addresses[2];
            a.Start(0, 1, 2);
            world.Run(10_000);
            a.Kill(2);
            world.Run(pause);

            b.Start(0);
            world.Run(60_000);

            ShouldStayApart(world, a, b);
        });

    [Fact]
    public void A_foreign_cluster_with_equal_names_at_a_seed_address_is_reported_but_not_joined() =>
        ForEachSeed(world =>
        {
            var a = new TestCluster(world, SeedStyle.Founder, "n");
            var b = new TestCluster(world, SeedStyle.Founder, "n");
            b.Addresses[0] = a.Addresses[0];
            a.Start(0, 1, 2);
            world.Run(10_000);
            a.Kill(0);
            world.Passes = (from, to) => a.Running.Contains(from) == a.Running.Contains(to);
            b.Start(0, 1, 2);
            world.Run(2_000);

            world.Passes = static (_, _) => true;
            world.Run(60_000);

            ShouldStayApart(world, a, b);
            a.Running[0].Node.TakeForeignNode(out bool isSeed).ShouldNotBeNull().Address.ShouldBe(b.Addresses[0]);
            isSeed.ShouldBeTrue();
        });

    [Fact]
    public void Nodes_keep_running_when_their_seed_joins_a_cluster_with_the_same_member_names() => ForEachSeed(world =>
    {
        var a = new TestCluster(world, SeedStyle.Chain, "n");
        var b = new TestCluster(world, SeedStyle.Founder, "n", size: 4);
        b.Addresses[3] = a.Addresses[0];
        a.Start(1, 2);
        b.Start(0, 1, 2);
        world.Run(10_000);
        world.Passes = (from, to) => a.Running.Contains(from) == a.Running.Contains(to);
        b.Start(3);
        world.Run(1_000);

        world.Passes = static (_, _) => true;
        world.Run(60_000);

        ShouldStayApart(world, a, b);
    });

    [Theory]
    [InlineData(2, 0)]
    [InlineData(3, 0)]
    [InlineData(2, 300)]
    [InlineData(3, 700)]
    [Trait("Tier", "integration")]
    public void Clusters_that_start_together_with_equal_names_and_a_foreign_seed_stay_apart(int size, int pause) =>
        ForEachSeed(world =>
        {
            var a = new TestCluster(world, SeedStyle.All, "n");
            var b = new TestCluster(world, SeedStyle.All, "n", size + 1);
            b.Addresses[size] = a.Addresses[2];

            b.Start([.. Enumerable.Range(0, size)]);
            world.Run(pause);
            a.Start(2, 1, 0);
            world.Run(60_000);

            ShouldStayApart(world, a, b);
        });

    [Fact]
    public void Two_nodes_that_restart_at_new_addresses_and_seed_each_other_rejoin() => ForEachSeed(world =>
    {
        world.StartMany(3);
        world.Kill(world.Running[2]);
        world.Kill(world.Running[1]);
        HostPort[] seeds = [world.Running[0].Address, world.NextAddress(), world.NextAddress()];

        world.Start("n1", seeds[1], seeds);
        world.Start("n2", seeds[2], seeds);

        ShouldConverge(world);
    });

    [Theory]
    [MemberData(nameof(Styles))]
    public void Nodes_form_one_cluster_regardless_of_start_order_and_timing(SeedStyle style) => ForEachSeed(world =>
    {
        var cluster = new TestCluster(world, style, "n", size: 5);
        int[] order = [0, 1, 2, 3, 4];
        int[] pauses = [0, 0, 50, 700, 20_000];
        world.Random.Shuffle(order);
        foreach (int index in order)
        {
            cluster.Start(index);
            world.Run(pauses[world.Random.Next(pauses.Length)]);
        }

        ShouldConverge(world);
    });

    [Theory]
    [MemberData(nameof(Styles))]
    public void Restarting_any_nodes_at_any_pace_leaves_one_cluster(SeedStyle style) => ForEachSeed(world =>
    {
        var cluster = new TestCluster(world, style, "n", size: 4);
        int[] pauses = [0, 300, 3_000, 30_000];
        cluster.Start(0, 1, 2, 3);
        for (int round = 0; round < 4; round++)
        {
            ShouldConverge(world);
            world.Run(6_000);
            int[] restarted = [.. Enumerable.Range(0, 4).Where(_ => world.Random.Next(2) == 0)];
            foreach (int index in restarted) cluster.Kill(index);
            foreach (int index in restarted)
            {
                world.Run(pauses[world.Random.Next(pauses.Length)]);
                cluster.Start(index);
            }
        }

        ShouldConverge(world);
    });

    [Theory]
    [MemberData(nameof(Styles))]
    [Trait("Tier", "integration")]
    public void Nodes_that_start_partitioned_converge_when_the_partition_heals(SeedStyle style) => ForEachSeed(world =>
    {
        var cluster = new TestCluster(world, style, "n", size: 4);
        HostPort[] side = cluster.Addresses[..2];
        world.Passes = (from, to) => side.Contains(from.Address) == side.Contains(to.Address);
        cluster.Start(0, 1, 2, 3);
        world.Run(60_000);

        world.Passes = static (_, _) => true;

        ShouldConverge(world);
    });

    [Fact]
    public void Two_new_nodes_that_also_seed_each_other_join_the_existing_cluster() => ForEachSeed(world =>
    {
        world.StartMany(3);
        HostPort[] seeds = [world.Running[0].Address, world.NextAddress(), world.NextAddress()];

        world.Start("new1", seeds[1], seeds);
        world.Start("new2", seeds[2], seeds);

        ShouldConverge(world);
    });

    private static void ForEachSeed(Action<GossipWorld> test)
    {
        for (int seed = 0; seed < Seeds; seed++) test(new GossipWorld(seed) { MaxDelay = 20 });
    }

    private static void ShouldConverge(GossipWorld world) =>
        world.RunUntil(() => world.Agree(), 60_000).ShouldBeLessThan(60_000);

    private static void ShouldStayApart(GossipWorld world, TestCluster one, TestCluster other)
    {
        world.Running.ShouldAllBe(member => member.Node.ConflictingMember == null);
        world.Agree(one.Running).ShouldBeTrue();
        world.Agree(other.Running).ShouldBeTrue();
    }

    /// <summary>The configuration and the running processes of one cluster.</summary>
    private sealed class TestCluster(GossipWorld world, SeedStyle style, string prefix, int size = 3)
    {
        private readonly HostPort _hostName = new($"first.{world.NextAddress().Host}.test", 7946);

        public HostPort[] Addresses { get; } = [.. Enumerable.Range(0, size).Select(_ => world.NextAddress())];

        public List<SimulatedMember> Running { get; } = [];

        public void Start(params int[] indexes)
        {
            foreach (int index in indexes)
            {
                Running.Add(world.Start($"{prefix}{index}", Addresses[index], GetSeeds(index)));
                if (index == 0) world.Alias(_hostName, Running[^1]);
            }
        }

        public void Kill(int index)
        {
            SimulatedMember member = Running.Single(running => running.Address == Addresses[index]);
            Running.Remove(member);
            world.Kill(member);
        }

        private HostPort[] GetSeeds(int index) => style switch
        {
            SeedStyle.All => Addresses,
            SeedStyle.First => [Addresses[0]],
            SeedStyle.FirstTwo => Addresses[..2],
            _ when index == 0 => [],
            SeedStyle.Founder => [Addresses[0]],
            SeedStyle.FounderByName => [_hostName],
            _ => [Addresses[index - 1]],
        };
    }
}
