namespace Pinyon.Tests.Membership.Gossip;

/// <summary>Tests processes that use the same name, one after the other or at the same time.</summary>
public sealed class GossipNameTests(ITestOutputHelper output)
{
    [Fact]
    public void A_new_node_with_the_name_of_a_live_member_stops_without_disruption()
    {
        var world = new GossipWorld(1);
        world.StartMany(3);
        SimulatedMember older = world.Running[1];

        SimulatedMember younger = world.Start(older.Self.Name, world.Running[0].Address);
        world.Run(5_000);

        younger.Node.ConflictingMember.ShouldBe(older.Self);
        older.Node.ConflictingMember.ShouldBeNull();
        world.Agree([.. world.Running.Except([younger])]).ShouldBeTrue();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void A_name_conflict_is_detected_at_the_end_of_a_multipart_member_table()
    {
        // Names so long that the table travels in several parts.
        var world = new GossipWorld(1);
        string end = new('x', 240);
        SimulatedMember seed = world.Start($"0{end}");
        for (int i = 1; i < 150; i++) world.Start($"{i}{end}", seed.Address);
        world.RunUntil(() => world.Agree(), 60_000).ShouldBeLessThan(60_000);
        SimulatedMember older = world.Start($"last{end}", seed.Address);
        world.RunUntil(() => world.Agree(), 60_000).ShouldBeLessThan(60_000);

        SimulatedMember younger = world.Start(older.Self.Name, seed.Address);
        world.Run(5_000);

        older.Node.ConflictingMember.ShouldBeNull();
        younger.Node.ConflictingMember.ShouldBe(older.Self);
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(true, 3_000_000)]
    [InlineData(false, 0)]
    [InlineData(false, 3_000_000)]
    public void A_restarted_node_replaces_its_killed_predecessor(bool isSameAddress, long clockOfFormerAhead)
    {
        var world = new GossipWorld(2);
        world.StartMany(3);
        HostPort[] seeds = [world.Running[0].Address];
        SimulatedMember former = world.Start("again", world.NextAddress(), seeds, clockOfFormerAhead);
        world.RunUntil(() => world.Agree(), 10_000).ShouldBeLessThan(10_000);
        world.Kill(former);

        HostPort address = isSameAddress ? former.Address : world.NextAddress();
        SimulatedMember latter = world.Start("again", address, seeds);

        world.RunUntil(() => world.Agree(), 10_000).ShouldBeLessThan(3_000);
        latter.Node.ConflictingMember.ShouldBeNull();
    }

    // A node without a live seed cannot contact any member, but the others still ping its previous process.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_node_restarted_at_the_same_address_rejoins_without_a_seed(bool isSeedDead)
    {
        List<long> times = [];
        for (int seed = 0; seed < 50; seed++)
        {
            var world = new GossipWorld(seed);
            world.StartMany(3);
            SimulatedMember first = world.Running[0];
            SimulatedMember former = isSeedDead ? world.Running[1] : first;
            world.Kill(first);
            if (isSeedDead) world.Kill(former);
            world.Run(500);

            SimulatedMember latter = world.Start(
                former.Self.Name, former.Address, isSeedDead ? [first.Address] : []);
            times.Add(world.RunUntil(() => latter.Node.Members.Count() > 1, 20_000));
        }

        times.Sort();
        output.WriteLine($"{times[0]} / {times[times.Count / 2]} / {times[^1]} ms");
        times[^1].ShouldBeLessThan(5_000); // after this time a node continues alone
    }

    [Fact]
    public void The_younger_of_two_nodes_with_one_name_remains_after_a_partition_heals()
    {
        var world = new GossipWorld(3);
        world.StartMany(4);
        SimulatedMember older = world.Running[1];
        world.Passes = (from, to) => from == older == (to == older);
        world.Run(30_000);
        SimulatedMember younger = world.Start(older.Self.Name, world.Running[0].Address);
        world.Run(5_000);
        younger.Node.IsAnnounced.ShouldBeTrue();

        world.Passes = static (_, _) => true;
        world.Run(20_000);

        older.Node.ConflictingMember.ShouldBe(younger.Self);
        younger.Node.ConflictingMember.ShouldBeNull();
        world.Agree([.. world.Running.Except([older])]).ShouldBeTrue();
        older.Node.Leave(older.Clock(world.Now)).ShouldBeEmpty();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_node_that_has_yielded_its_name_rejoins_when_the_other_node_is_gone(bool leaves)
    {
        var world = new GossipWorld(3);
        world.StartMany(3);
        SimulatedMember older = world.Running[1];
        world.Freeze(older, 30_000);
        SimulatedMember younger = world.Start(older.Self.Name, world.Running[0].Address);
        world.Run(60_000);
        world.Freeze(younger, 3_000);
        world.Run(60_000);
        older.Node.ConflictingMember.ShouldBe(younger.Self);
        younger.Node.ConflictingMember.ShouldBeNull();

        if (leaves) world.Leave(younger);
        else world.Kill(younger);
        world.Run(20_000);

        older.Node.ConflictingMember.ShouldBeNull();
        world.Agree().ShouldBeTrue();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_node_that_started_before_its_seed_is_refused_until_its_name_is_free(bool isSeedRunning)
    {
        var world = new GossipWorld(6);
        HostPort address = world.NextAddress();
        SimulatedMember early = world.Start("twin", address);
        world.Run(10_000);
        world.Freeze(early, 5_000);
        SimulatedMember seed = world.Start("seed", address, []);
        SimulatedMember namesake = world.Start("twin", address);
        world.Run(20_000);
        world.RunUntil(() => early.Node.RefusedMember is null, 120_000).ShouldBe(120_000);
        early.Node.RefusedMember.ShouldBe(namesake.Self);

        world.Kill(namesake);
        if (!isSeedRunning) world.Kill(seed);

        world.RunUntil(() => early.Node.RefusedMember is null, 60_000).ShouldBeLessThan(31_000);
        world.RunUntil(() => world.Agree(), 5_000).ShouldBeLessThan(5_000);
    }

    [Fact]
    public void All_members_learn_of_a_leave_immediately_and_permanently()
    {
        var world = new GossipWorld(4);
        world.StartMany(10);
        SimulatedMember leaving = world.Running[3];

        world.Leave(leaving);
        world.Run(100);

        SimulatedMember[] others = [.. world.Running.Except([leaving])];
        world.Agree(others).ShouldBeTrue();
        world.Run(30_000);
        others.ShouldAllBe(member => member.StateOf(leaving.Self.Name) == MemberState.Left);
    }

    [Fact]
    public void Two_nodes_that_start_together_finish_joining_only_once_they_know_each_other()
    {
        var world = new GossipWorld(8);
        HostPort[] seeds = [world.NextAddress(), world.NextAddress()];
        List<SimulatedMember> starting = [world.Start("one", seeds[0], seeds), world.Start("two", seeds[1], seeds)];

        while (starting.Count > 0)
        {
            world.Now.ShouldBeLessThan(5_000);
            world.Run(1);
            starting.RemoveAll(member => member.Node.HasJoined && member.Node.Members.Count() == 2);
            starting.ShouldAllBe(member => !member.Node.HasJoined);
        }
    }

    [Fact]
    public void A_node_that_started_alone_can_be_joined_later()
    {
        var world = new GossipWorld(5);
        SimulatedMember alone = world.Start("alone");
        world.Run(60_000);
        alone.Node.IsAnnounced.ShouldBeTrue();

        world.Start("other", alone.Address);

        world.RunUntil(() => world.Agree(), 5_000).ShouldBeLessThan(1_000);
    }

    [Fact]
    public void A_node_whose_only_seed_is_its_own_alias_starts_alone_after_a_second()
    {
        var world = new GossipWorld(7);
        HostPort alias = world.NextAddress();

        SimulatedMember alone = world.Start("alone", alias);
        world.Alias(alias, alone);
        world.Run(1_300);

        alone.Node.HasJoined.ShouldBeTrue();
    }

    [Fact]
    public void A_node_that_reaches_itself_through_a_shared_seed_address_waits_for_others()
    {
        var world = new GossipWorld(7);
        world.StartMany(3);
        SimulatedMember older = world.Running[1];
        HostPort service = world.NextAddress();
        SimulatedMember younger = world.Start(older.Self.Name, service);
        world.Alias(service, younger);   // its own message comes first
        world.Run(200);
        younger.Node.HasJoined.ShouldBeFalse();

        world.Alias(service, world.Running[0]);
        world.Run(5_000);

        younger.Node.ConflictingMember.ShouldBe(older.Self);
        older.Node.ConflictingMember.ShouldBeNull();
    }

    [Fact]
    public void A_leave_by_a_node_with_a_conflicting_name_does_not_affect_the_cluster()
    {
        var world = new GossipWorld(1);
        world.StartMany(3);
        SimulatedMember[] others = [.. world.Running];
        SimulatedMember younger = world.Start(others[1].Self.Name, others[0].Address);
        world.Run(5_000);
        long changes = others[0].Node.ChangeCount;

        world.Leave(younger);
        world.Run(5_000);

        others[0].Node.ChangeCount.ShouldBe(changes);
    }

    [Fact]
    public void A_node_that_starts_before_its_seed_joins_once_the_seed_is_up()
    {
        var world = new GossipWorld(6);
        HostPort seed = world.NextAddress();
        SimulatedMember early = world.Start("early", seed);
        world.Run(100_000);
        early.Node.Members.ShouldHaveSingleItem().Member.ShouldBe(early.Self);

        world.Start("seed", seed, []);

        world.RunUntil(() => world.Agree(), 20_000).ShouldBeLessThan(11_000);
    }
}
