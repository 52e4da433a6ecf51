namespace Pinyon.Tests.Membership.Gossip;

/// <summary>Tests two new nodes that have founded a cluster because two of their seeds did not answer.</summary>
public sealed class GossipLateMergeTests
{
    private const int Seeds = 5;
    private const int Outage = 70_000;

    public enum OldSeeds
    {
        /// <summary>Both old nodes list both.</summary>
        Both,

        /// <summary>Both old nodes list the first one.</summary>
        First,

        /// <summary>The first old node has no seeds, and the second lists the first.</summary>
        Founder,
    }

    public static MatrixTheoryData<OldSeeds, bool> Lists => new(Enum.GetValues<OldSeeds>(), [false, true]);

    [Theory]
    [MemberData(nameof(Lists))]
    public void The_clusters_merge_when_the_seeds_answer(OldSeeds style, bool usesHostNames) => ForEachSeed(world =>
    {
        var nodes = new FourNodes(world, usesHostNames);
        nodes.StartOld(style);
        nodes.StartNew();
        world.Run(Outage);
        world.Agree(nodes.New).ShouldBeTrue();

        nodes.Heal();

        // A founder shows no second host name of the list, so it counts as foreign until the other old node answers.
        if (style is OldSeeds.Founder && usesHostNames) ShouldMerge(world);
        else ShouldMergeWithoutReports(world);
    });

    [Fact]
    public void The_clusters_merge_although_both_new_nodes_have_restarted_in_turn() => ForEachSeed(world =>
    {
        var nodes = new FourNodes(world);
        nodes.StartOld(OldSeeds.Both);
        nodes.StartNew();
        for (int index = 0; index < 2; index++)
        {
            world.Run(Outage / 2);
            nodes.RestartNew(index);
        }

        world.Run(10_000);
        nodes.Heal();

        ShouldMergeWithoutReports(world);
    });

    [Theory]
    [InlineData(9, true)]
    [InlineData(11, false)]
    public void The_clusters_merge_only_for_ten_minutes_which_a_restart_does_not_extend(int minutes, bool merges)
    {
        var world = new GossipWorld(seed: 1);
        var nodes = new FourNodes(world);
        nodes.StartOld(OldSeeds.Both);
        nodes.StartNew();
        world.Run(300_000);
        nodes.RestartNew(0);
        world.Run((minutes * 60_000) - 300_000);

        nodes.Heal();

        if (merges) ShouldMergeWithoutReports(world);
        else ShouldStayApartAndReport(world, nodes);
    }

    [Fact]
    public void A_cluster_that_has_a_seed_of_its_own_stays_apart() => ForEachSeed(world =>
    {
        var nodes = new FourNodes(world);
        nodes.StartOld(OldSeeds.Both, furtherSeeds: [world.NextAddress()]);
        nodes.StartNew();
        world.Run(Outage);

        nodes.Heal();

        ShouldStayApartAndReport(world, nodes);
    });

    [Fact]
    public void Clusters_with_equal_node_names_stay_apart() => ForEachSeed(world =>
    {
        var nodes = new FourNodes(world) { NewNames = ["new1", "old2"] };
        nodes.StartOld(OldSeeds.Both);
        nodes.StartNew();
        world.Run(Outage);

        nodes.Heal();

        ShouldStayApartAndReport(world, nodes);
    });

    [Fact]
    public void Nodes_that_have_met_an_established_member_stay_apart() => ForEachSeed(world =>
    {
        var nodes = new FourNodes(world);
        nodes.StartOld(OldSeeds.Both);
        SimulatedMember founder = world.Start("founder");
        nodes.StartNew(furtherSeeds: [founder.Address]);
        world.Run(Outage);

        nodes.Heal();
        world.Run(60_000);

        world.Agree(nodes.Old).ShouldBeTrue();
        world.Agree([founder, .. nodes.New]).ShouldBeTrue();
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_cluster_that_is_founded_at_the_address_of_a_dead_seed_stays_apart(bool listsItself) =>
        ForEachSeed(world =>
        {
            var nodes = new FourNodes(world);
            nodes.StartNew();
            world.Run(Outage);
            HostPort reused = nodes.Addresses[0];
            nodes.Old.Add(world.Start("other1", reused, listsItself ? [reused] : []));
            nodes.Old.Add(world.Start("other2", reused));
            world.Run(2_000);

            nodes.Heal();
            world.Run(60_000);

            world.Agree(nodes.Old).ShouldBeTrue();
            world.Agree(nodes.New).ShouldBeTrue();
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_cluster_at_the_addresses_of_seeds_that_have_answered_before_stays_apart(bool usesHostNames) =>
        ForEachSeed(world =>
        {
            var nodes = new FourNodes(world, usesHostNames);
            nodes.StartOld(OldSeeds.Both);
            nodes.Heal();
            nodes.StartNew();
            world.Run(10_000);
            world.Agree().ShouldBeTrue();
            nodes.Old.ForEach(world.Kill);
            nodes.Old.Clear();
            nodes.Cut();
            world.Run(30_000);
            nodes.StartOld(OldSeeds.Both, prefix: "other");

            nodes.Heal();

            ShouldStayApartAndReport(world, nodes);
        });

    private static void ForEachSeed(Action<GossipWorld> test)
    {
        for (int seed = 0; seed < Seeds; seed++) test(new GossipWorld(seed) { MaxDelay = 20 });
    }

    private static void ShouldMerge(GossipWorld world) =>
        world.RunUntil(() => world.Agree(), 20_000).ShouldBeLessThan(20_000);

    private static void ShouldMergeWithoutReports(GossipWorld world)
    {
        ShouldMerge(world);
        foreach (SimulatedMember member in world.Running) member.Node.TakeForeignNode(out _).ShouldBeNull();
    }

    private static void ShouldStayApartAndReport(GossipWorld world, FourNodes nodes)
    {
        world.Run(60_000);
        world.Agree(nodes.Old).ShouldBeTrue();
        world.Agree(nodes.New).ShouldBeTrue();
        foreach (SimulatedMember member in world.Running)
        {
            member.Node.ConflictingMember.ShouldBeNull();
            member.Node.TakeForeignNode(out bool affectsHealth).ShouldNotBeNull($"{member} reports no foreign node");
            affectsHealth.ShouldBeTrue($"{member} stays healthy");
        }
    }

    /// <summary>Two old nodes, and two new ones that list all four. The two pairs start disconnected.</summary>
    private sealed class FourNodes
    {
        private readonly GossipWorld _world;
        private readonly HostPort[] _listed;

        public FourNodes(GossipWorld world, bool usesHostNames = false)
        {
            _world = world;
            Addresses = [.. Enumerable.Range(0, 4).Select(_ => world.NextAddress())];
            _listed = [.. Addresses.Select((each, i) => usesHostNames ? new HostPort($"host{i}.test", 7946) : each)];
            Cut();
        }

        public HostPort[] Addresses { get; }

        public string[] NewNames { get; init; } = ["new1", "new2"];

        public List<SimulatedMember> Old { get; } = [];

        public List<SimulatedMember> New { get; } = [];

        public void Cut() => _world.Passes = (from, to) => Old.Contains(from) == Old.Contains(to);

        public void Heal() => _world.Passes = static (_, _) => true;

        public void StartOld(OldSeeds style, HostPort[]? furtherSeeds = null, string prefix = "old")
        {
            HostPort[] seeds = [.. style is OldSeeds.Both ? _listed[..2] : _listed[..1], .. furtherSeeds ?? []];
            Old.Add(Start($"{prefix}1", 0, style is OldSeeds.Founder ? [] : seeds));
            Old.Add(Start($"{prefix}2", 1, seeds));
            _world.Run(10_000);
        }

        public void StartNew(HostPort[]? furtherSeeds = null) =>
            New.AddRange(NewNames.Select((name, i) => Start(name, 2 + i, [.. _listed, .. furtherSeeds ?? []])));

        public void RestartNew(int index)
        {
            _world.Kill(New[index]);
            New[index] = Start(NewNames[index], 2 + index, _listed);
        }

        private SimulatedMember Start(string name, int index, HostPort[] seeds)
        {
            SimulatedMember member = _world.Start(name, Addresses[index], seeds);
            _world.Alias(_listed[index], member);
            return member;
        }
    }
}
