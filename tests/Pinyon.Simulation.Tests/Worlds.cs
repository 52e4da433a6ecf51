using Pinyon.Simulation.Tests.Outages;
using Pinyon.Simulation.Tests.Returns;
using static Pinyon.Simulation.Tests.ScenarioKinds;

namespace Pinyon.Simulation.Tests;

/// <summary>Creates a scenario for every seed: a few rounds of faults, each followed by the time to converge.</summary>
/// <remarks>
/// The seed determines the kind of scenario and every event in it. Clients work in rounds, each with faults, and half
/// of a round's keys are those of the previous round. Each key's history therefore stays short enough to check, and the
/// next round still detects damage that a fault left behind.
/// </remarks>
internal static class Worlds
{
    private const int Rounds = 4;

    private const int MaxLargeNodes = 14;

    /// <summary>One in this many seeds has a large cluster. Half of these clusters have starved nodes.</summary>
    private const int LargePeriod = 11;

    /// <summary>One in this many seeds is a storm.</summary>
    private const int StormPeriod = 5;

    /// <summary>In one of this many seeds, each group has a single owner.</summary>
    private const int SingleOwnerPeriod = 7;

    private static readonly Origin Origin = new()
    {
        Throws = 0.1,
        Hangs = 0.05,
        MaxTimeToLive = TimeSpan.FromMilliseconds(400),
    };

    private static readonly Origin Factories = new()
    {
        Throws = 0.1,
        Hangs = 0.02,
        Hanging = TimeSpan.FromSeconds(12), // longer than a load lease
        MaxTimeToLive = TimeSpan.FromSeconds(20),
    };

    private static readonly Kind[] Ordinary =
    [
        new("registers", static basis => basis),
        new("copies", WithNearCache),
        new("replicas", Replicas),
        new("counters", static basis => Updating(basis, Updates.Counting)),
        new("appends", static basis => Updating(basis, Updates.Appending)),
        new("expiry", static basis => Updating(basis, Updates.Expiring)),
        new("loaders", static basis => WithLoaders(basis, Origin)),
        new("batch-loaders", static basis => WithLoaders(basis, Origin with { TakesMany = true }) with { Keys = 6 }),
        new("members", static basis => Changing(basis, 1, replicas: 0)),
        new("members-copies", static basis => ChangingWithNearCache(basis, 1, replicas: 0)),
        new("members-loaders", static basis => ChangingWithLoaders(basis, 1, replicas: 0)),
        new("members-replicas", static basis => Changing(basis, 1, replicas: 1)),
        new("members-replicas-copies", static basis => ChangingWithNearCache(basis, 1, replicas: 1)),
        new("members-replicas-loaders", static basis => ChangingWithLoaders(basis, 1, replicas: 1)),
        new("members-counters", static basis => Changing(Updating(basis, Updates.Counting), 1, replicas: 1)),
        new("clients-copies", static basis => WithApplications(WithNearCache(basis))),
        new("clients-members", static basis => WithApplications(ChangingWithNearCache(basis, 1, replicas: 0))),
        new("clients-gossip", static basis => WithApplications(Gossiping(basis))),
        new("clients-upgrade", static basis => WithApplications(Upgrading(basis))),
        new("clients-hybrid", static basis => WithApplications(Hybrid(basis, Factories))),
        new("members-contended", Contending),
        new("gossip", Gossiping),
        new("upgrade", Upgrading),
        new("two-kills", Killing),
        new("kill-during-join", KillingDuringJoins),
        new("kill-during-leave", KillingDuringLeaves),
        new("kill-counters", CountingDuringKills),
        new("kill-after-outage", KillingAfterOutages),
        new("splits", Partitioning),
        new("freeze", static basis => Freezing(basis, replicas: 0)),
        new("freeze-replicas", static basis => Freezing(basis, replicas: 1)),
        new("waking-owner", static basis => Waking(basis, basis.SecondGroupReplicas ?? 0)),
        new("reloads", LoadingDuringLosses),
        new("small-queues", static basis => Overflowing(basis, basis.SecondGroupReplicas ?? 0)),
        new("dropped-tombstones", static basis => DroppingTombstones(basis, basis.SecondGroupReplicas ?? 0)),
        new("full-caches", static basis => Filling(basis, basis.SecondGroupReplicas ?? 0)),
        new("long-outage", static basis => Outlasting(basis, basis.SecondGroupReplicas ?? 0)),
        new("hybrid-copies", static basis => Hybrid(basis, Factories)),
        new("hybrid-replicas", static basis => Hybrid(Replicas(basis), Factories)),
        new("hybrid-members", static basis => Hybrid(ChangingWithNearCache(basis, 1, 0), Factories)),
        new("hybrid-members-replicas", static basis => Hybrid(ChangingWithNearCache(basis, 1, 1), Factories)),
        new("hybrid-moves-frozen-holder", static basis => MovingCopies(basis, Faults.FreezeAnApplicationAsync)),
        new("hybrid-moves-cut-holder", static basis => MovingCopies(basis, Faults.CutOffAnApplicationAsync)),
        new("hybrid-nested-moves", static basis => Nest(MovingCopies(basis, Faults.CutOffAnApplicationAsync))),
        new("hybrid-nested-members", static basis => Nest(Hybrid(ChangingWithNearCache(basis, 1, 1), Factories))),
        new("mixed-copies", static basis => Mix(WithNearCache(basis))),
        new("mixed-members", static basis => Mix(Changing(basis, 1, replicas: 0))),
        new("mixed-members-copies", static basis => Mix(ChangingWithNearCache(basis, 1, replicas: 0))),
        new("mixed-clients", static basis => WithApplications(Mix(ChangingWithNearCache(basis, 1, 0)))),
        new("mixed-upgrade", static basis => Mix(Upgrading(basis))),
        new("pipelines-registers", static basis => Transact(basis)),
        new("pipelines-copies", static basis => Transact(WithNearCache(basis))),
        new("pipelines-replicas", static basis => Transact(Replicas(basis))),
        new("pipelines-members", static basis => Transact(Changing(basis, 1, replicas: 0))),
        new("pipelines-members-replicas", static basis => Transact(Changing(basis, 1, replicas: 1))),
        new("pipelines-members-copies", static basis => Transact(ChangingWithNearCache(basis, 1, replicas: 1))),
        new("pipelines-gossip", static basis => Transact(Gossiping(basis))),
        new("pipelines-upgrade", static basis => Transact(Upgrading(basis))),
        new("pipelines-kill", static basis => Transact(CountingDuringKills(basis))),

        // No request may fail in these kinds, but an update fails if its owner fails while it is in flight.
        new("pipelines-two-kills", static basis => Pipelining(Killing(basis), Updates.None)),
        new("pipelines-kill-during-join", static basis => Pipelining(KillingDuringJoins(basis), Updates.None)),
        new("pipelines-freeze", static basis => Pipelining(Freezing(basis, replicas: 1), Updates.None)),

        new("bank-changes", static basis => BankingDuringChanges(basis, basis.SecondGroupReplicas ?? 0)),
        new("bank-upgrade", static basis => Banking(Upgrading(basis))),
        new("bank-outages", static basis => Banking(Replicas(basis))),
        new("bank-kill", static basis => Banking(CountingDuringKills(basis))),
        new("bank-splits", static basis => Banking(Partitioning(basis))),
        new("bank-gossip", static basis => Banking(Gossiping(basis))),
        new("purges", static basis => Purging(Changing(basis, 1, replicas: 1), replicas: 1)),
        new("changed-origins", static basis => ChangingOrigins(basis, basis.SecondGroupReplicas ?? 0)),

        new("slow-loaders", static basis => WithSlowLoads(WithLoaders(basis, Origin))),
        new("members-slow-loaders", static basis => WithSlowLoads(ChangingWithLoaders(basis, 1, replicas: 0))),
        new("big-copies", static basis => WithLargeValues(WithApplications(WithNearCache(basis)))),
        new("members-big-copies", static basis => WithLargeValues(ChangingWithNearCache(basis, 1, replicas: 1))),

        new("repeats", static basis => Repeating(WithNearCache(basis))),
        new("repeats-loaders", static basis => Repeating(WithLoaders(basis, Origin))),
        new("repeats-members", static basis => Repeating(ChangingWithNearCache(basis, 1, replicas: 1))),
        new("repeats-pipelines", static basis => Repeating(Transact(WithNearCache(basis)))),
        new("repeats-big", static basis => Repeating(WithLargeValues(WithApplications(WithNearCache(basis))))),
    ];

    /// <summary>The kinds in which members change while others are lost, in every round.</summary>
    private static readonly Kind[] Storms =
    [
        new("storm-registers", static basis => Storm(Changing(basis, 1, replicas: 0))),
        new("storm-replicas", static basis => Storm(Changing(basis, 1, replicas: 1))),
        new("storm-loaders", static basis => Storm(ChangingWithLoaders(basis, 1, replicas: 0))),
        new("storm-replicas-loaders", static basis => Storm(ChangingWithLoaders(basis, 1, replicas: 1))),
        new("storm-gossip", static basis => Storm(Gossiping(basis))),
        new("storm-counters", static basis => Storm(Changing(Updating(basis, Updates.Counting), 1, replicas: 1))),
    ];

    /// <summary>The names of the kinds.</summary>
    public static IEnumerable<string> Names => Ordinary.Concat(Storms).Select(kind => kind.Name);

    /// <summary>Returns the name of the kind of world that a seed selects.</summary>
    public static string KindOf(int seed) => seed < ReturnWorlds.FirstSeed ? Select(seed).Name : Of(seed).Name;

    /// <summary>Returns whether a seed has a large cluster, unless its kind of world has a fixed size.</summary>
    public static bool IsLarge(int seed) => seed % LargePeriod == 0;

    /// <summary>Returns whether a seed has a large cluster in which nodes are starved in every round.</summary>
    public static bool IsStarved(int seed) => IsLarge(seed) && seed / 2 % 2 == 1;

    /// <summary>Returns the seeds of the kinds that <see cref="FindKinds"/> finds, in ascending order.</summary>
    /// <param name="from">The least seed.</param>
    /// <param name="name">A kind, "return", "outage", or "large" or "starved" for such clusters of every kind.</param>
    public static IEnumerable<int> FindSeeds(int from, string name)
    {
        IEnumerable<int> seeds = Enumerable.Range(from, int.MaxValue - from);
        string[] kinds = FindKinds(name);
        return name switch
        {
            "" => seeds,
            "return" => seeds.Where(seed => seed >= ReturnWorlds.FirstSeed),
            "outage" => seeds.Where(seed => seed >= OutageWorlds.FirstSeed),
            "large" => seeds.Where(IsLarge),
            "starved" => seeds.Where(IsStarved),
            _ when kinds.Length == 0 => [],
            _ => seeds.Where(seed => kinds.Contains(KindOf(seed))),
        };
    }

    /// <summary>Creates the scenario for a seed.</summary>
    /// <param name="seed">The seed.</param>
    /// <param name="kindName">Overrides the kind that the seed selects, which changes when kinds are added.</param>
    public static Scenario Of(int seed, string? kindName = null)
    {
        // The first numbers of Random are similar for similar seeds, so scramble the seed.
        var random = new Random((int)((ulong)seed * 0x9E3779B97F4A7C15 >> 33));
        if (seed >= OutageWorlds.FirstSeed) return OutageWorlds.Of(seed, random);
        if (seed >= ReturnWorlds.FirstSeed) return ReturnWorlds.Of(seed, random);

        Kind kind = kindName is null ? Select(seed) : Ordinary.Concat(Storms).Single(each => each.Name == kindName);
        var basis = new Scenario(kind.Name)
        {
            Nodes = random.Next(8) == 0 ? random.Next(5, Scenario.MaxSmallNodes + 1) : 3,
            HasZones = random.Next(4) == 0,
            SecondGroupReplicas = random.Next(2) == 0 ? random.Next(3) : null,
            Bystanders = 24,
            Rounds = Rounds,
            Operations = 15,
            MaxPause = TimeSpan.FromMilliseconds(random.Next(20, 400)),
            MaxMessageDelay = TimeSpan.FromMilliseconds(random.Next(2) == 0 ? 20 : random.Next(1, 500)),
            ClockError = TimeSpan.FromSeconds(random.Next(2) * 30),
            LargeValueShare = 0.05,
            Faults = random.Next(2) == 0 ? [Faults.AnyAsync] : [Faults.AnyAsync, Faults.AnyAsync],
            HasFewSlowMessages = random.Next(4) == 0,
            HasSingleOwners = seed % SingleOwnerPeriod == 0,
        };
        if (IsLarge(seed)) basis = basis with { Nodes = random.Next(Scenario.MaxSmallNodes, MaxLargeNodes) + 1 };
        Scenario scenario = kind.Make(basis with { HasStarvedNodes = IsStarved(seed) });
        return IsStarved(seed) ? scenario with { Faults = [Faults.StarveNodesAsync, .. scenario.Faults] } : scenario;
    }

    /// <summary>Returns the kind with the given name or, if there is none, the kinds whose names contain it.</summary>
    private static string[] FindKinds(string name) =>
        Names.Contains(name) ? [name] : [.. Names.Where(each => each.Contains(name, StringComparison.Ordinal))];

    // Odd seeds use peer connections and even seeds use single messages (see World). Each kind gets both.
    private static Kind Select(int seed)
    {
        (int period, int position) = Math.DivRem(seed / 2, StormPeriod);
        return position == StormPeriod - 1
            ? Storms[period % Storms.Length]
            : Ordinary[((period * (StormPeriod - 1)) + position) % Ordinary.Length];
    }

    private static Scenario Transact(Scenario scenario) => Pipelining(scenario, Updates.Swapping);

    private static Scenario Nest(Scenario scenario) => scenario with { HasNestedEntries = true, MoreGets = 0.9 };

    private static Scenario Mix(Scenario scenario) => scenario with
    {
        HasMixedSettings = true,
        HasOneVersion = false,
    };

    private sealed record Kind(string Name, Func<Scenario, Scenario> Make);
}
