namespace Pinyon.Tests.Membership.Gossip;

/// <summary>Tests processes that use the same name, one after the other or at the same time.</summary>
public sealed class GossipNameTests(ITestOutputHelper output)
{
    [Fact]
    public void Start_WithTheNameOfALivingMember_StopsAndDisturbsNobody()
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
    public void Start_WithTheNameOfTheLastMemberOfALongTable_StopsAndDisturbsNobody()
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
    public void Start_AfterItsPreviousProcessWasKilled_ReplacesIt(bool isSameAddress, long clockOfFormerAhead)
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
    public void Start_AfterItsPreviousProcessWasKilled_NeedsNoSeed(bool isSeedDead)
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
    public void Partition_WithOneNameOnBothSides_OnlyTheYoungerNodeRemains()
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

    [Fact]
    public void Leave_OfOne_IsKnownAtOnceAndForGood()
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
    public void Start_OfTwoAtOnce_IsOverWhenEachKnowsTheOther()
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
    public void Start_Alone_CanBeJoined()
    {
        var world = new GossipWorld(5);
        SimulatedMember alone = world.Start("alone");
        world.Run(60_000);
        alone.Node.IsAnnounced.ShouldBeTrue();

        world.Start("other", alone.Address);

        world.RunUntil(() => world.Agree(), 5_000).ShouldBeLessThan(1_000);
    }

    [Fact]
    public void Start_WithItselfByAnotherNameAsOnlySeed_IsAloneAfterASecond()
    {
        var world = new GossipWorld(7);
        HostPort alias = world.NextAddress();

        SimulatedMember alone = world.Start("alone", alias);
        world.Alias(alias, alone);
        world.Run(1_300);

        alone.Node.HasJoined.ShouldBeTrue();
    }

    [Fact]
    public void Start_WithOneSeedThatNamesAllMembersAndItself_WaitsForTheOthers()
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
    public void Leave_OfANodeWhoseNameIsTaken_DisturbsNobody()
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
    public void Start_BeforeItsSeed_JoinsWhenThatComes()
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
