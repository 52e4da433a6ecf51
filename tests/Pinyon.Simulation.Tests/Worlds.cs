namespace Pinyon.Simulation.Tests;

/// <summary>Creates a scenario for every seed: one minute of virtual time, with faults every ten seconds.</summary>
/// <remarks>
/// The seed determines the kind of scenario and every event in it. Clients work in rounds, each with faults, and half
/// of a round's keys are those of the previous round. Each key's history therefore stays short enough to check, and the
/// next round still detects damage that a fault left behind.
/// </remarks>
internal static class Worlds
{
    /// <summary>From this seed on, clients use HybridCache.</summary>
    public const int FirstHybrid = 1_000_000;

    /// <summary>From this seed on, members change while others are lost, in every round.</summary>
    public const int FirstStorm = 2_000_000;

    /// <summary>From this seed on, the kinds in which members change are repeated with zones.</summary>
    public const int FirstWithZones = 3_000_000;

    /// <summary>From this seed on, members differ in their group settings, as in a rolling deployment.</summary>
    public const int FirstWithMixedSettings = 4_000_000;

    /// <summary>From this seed on, clients send ordered batches and transactions.</summary>
    public const int FirstWithPipelines = 5_000_000;

    private const int Rounds = 6;

    private static readonly Origin Origin = new()
    {
        Throws = 0.1,
        Hangs = 0.05,
        MaxTimeToLive = TimeSpan.FromMilliseconds(400),
    };

    private static readonly (string Name, Func<Scenario, Scenario> Make)[] All =
    [
        ("registers", static basis => basis),
        ("copies", ScenarioKinds.NearCaching),
        ("replicas", ScenarioKinds.Replicas),
        ("counters", static basis => ScenarioKinds.Updating(basis, Updates.Counting)),
        ("appended values", static basis => ScenarioKinds.Updating(basis, Updates.Appending)),
        ("expiring values", static basis => ScenarioKinds.Updating(basis, Updates.Expiring)),
        ("loaders", static basis => ScenarioKinds.Loading(basis, Origin)),
        ("loaders of many",
            static basis => ScenarioKinds.Loading(basis, Origin with { TakesMany = true }) with { Keys = 6 }),
        ("members", static basis => ScenarioKinds.Changing(basis, 1, replicas: 0)),
        ("members and copies", static basis => ScenarioKinds.ChangingWithNearCache(basis, 1, replicas: 0)),
        ("members and loaders", static basis => ScenarioKinds.ChangingWithLoaders(basis, 1, replicas: 0)),
        ("members and replicas", static basis => ScenarioKinds.Changing(basis, 1, replicas: 1)),
        ("members, replicas and copies", static basis => ScenarioKinds.ChangingWithNearCache(basis, 1, replicas: 1)),
        ("gossip", ScenarioKinds.Gossiping),
        ("members, replicas and loaders", static basis => ScenarioKinds.ChangingWithLoaders(basis, 1, replicas: 1)),
        ("gossip and a rolling upgrade", ScenarioKinds.Upgrading),
        ("gossip and two kills at once", ScenarioKinds.Killing),
        ("gossip and a kill during a join", ScenarioKinds.KillingDuringJoins),
        ("gossip and long splits", ScenarioKinds.Partitioning),
        ("members and counters",
            static basis => ScenarioKinds.Changing(ScenarioKinds.Updating(basis, Updates.Counting), 1, 1)),
        ("members and a guest",
            static basis => ScenarioKinds.ChangingWithNearCache(basis, 1, replicas: 0) with { LiteMembers = 1 }),
        ("a frozen member", static basis => ScenarioKinds.Freezing(basis, replicas: 0)),
        ("a frozen member with replicas", static basis => ScenarioKinds.Freezing(basis, replicas: 1)),
        ("loads and a lost owner", ScenarioKinds.LoadingDuringLosses),
        ("counters and a kill", ScenarioKinds.CountingDuringKills),
    ];

    private static readonly Origin Factories = new()
    {
        Throws = 0.1,
        Hangs = 0.02,
        Hanging = TimeSpan.FromSeconds(12), // longer than a load lease
        MaxTimeToLive = TimeSpan.FromSeconds(20),
    };

    private static readonly (string Name, Func<Scenario, Scenario> Make)[] Hybrid =
    [
        ("hybrid", static basis => ScenarioKinds.Hybrid(basis, Factories)),
        ("hybrid with replicas", static basis => ScenarioKinds.Hybrid(ScenarioKinds.Replicas(basis), Factories)),
        ("hybrid with members",
            static basis => ScenarioKinds.Hybrid(ScenarioKinds.ChangingWithNearCache(basis, 1, 0), Factories)),
        ("hybrid with both",
            static basis => ScenarioKinds.Hybrid(ScenarioKinds.ChangingWithNearCache(basis, 1, 1), Factories)),
    ];

    private static readonly (string Name, Func<Scenario, Scenario> Make)[] Storms =
    [
        ("storm", static basis => ScenarioKinds.Storm(ScenarioKinds.Changing(basis, 1, replicas: 0))),
        ("storm with replicas", static basis => ScenarioKinds.Storm(ScenarioKinds.Changing(basis, 1, replicas: 1))),
        ("storm with loaders",
            static basis => ScenarioKinds.Storm(ScenarioKinds.ChangingWithLoaders(basis, 1, replicas: 0))),
        ("storm with both",
            static basis => ScenarioKinds.Storm(ScenarioKinds.ChangingWithLoaders(basis, 1, replicas: 1))),
        ("storm with gossip", static basis => ScenarioKinds.Storm(ScenarioKinds.Gossiping(basis))),
    ];

    private static readonly (string Name, Func<Scenario, Scenario> Make)[] WithZones = [.. All.Where(kind =>
        kind.Name.StartsWith("members", StringComparison.Ordinal)
        || kind.Name.StartsWith("gossip", StringComparison.Ordinal))];

    // These kinds do not expect a replica to have the entries of a lost owner.
    private static readonly (string Name, Func<Scenario, Scenario> Make)[] WithMixedSettings = [.. All.Where(kind =>
        kind.Name is "copies" or "members" or "members and copies" or "members and a guest"
            or "gossip and a rolling upgrade")];

    private static readonly (string Name, Func<Scenario, Scenario> Make)[] WithPipelines =
    [
        .. AddPipelines(
            Updates.Swapping,
            "registers", "copies", "replicas", "members", "members and replicas", "members, replicas and copies",
            "gossip", "gossip and a rolling upgrade", "counters and a kill"),

        // No request may fail in these kinds, but an update fails while the owner of its keys is down.
        .. AddPipelines(
            Updates.None,
            "gossip and two kills at once", "gossip and a kill during a join", "a frozen member with replicas"),
    ];

    /// <summary>The names of the kinds.</summary>
    public static IEnumerable<string> Names => All.Concat(Hybrid).Concat(Storms).Select(kind => kind.Name);

    /// <summary>Creates the scenario for a seed.</summary>
    /// <param name="seed">The seed.</param>
    /// <param name="kind">The name of a kind, or null to let the seed choose.</param>
    public static Scenario Of(int seed, string? kind = null)
    {
        // Odd seeds use peer connections and even seeds use single messages (see Simulation). Each kind gets both.
        var kinds = seed switch
        {
            < FirstHybrid => All,
            < FirstStorm => Hybrid,
            < FirstWithZones => Storms,
            < FirstWithMixedSettings => WithZones,
            < FirstWithPipelines => WithMixedSettings,
            _ => WithPipelines,
        };
        (string name, Func<Scenario, Scenario> make) =
            kind is null ? kinds[seed / 2 % kinds.Length] : kinds.Single(each => each.Name == kind);
        var random = new Random(seed);
        var basis = new Scenario(name)
        {
            HasZones = seed is >= FirstWithZones and < FirstWithMixedSettings,
            HasMixedSettings = seed is >= FirstWithMixedSettings and < FirstWithPipelines,
            Rounds = Rounds,
            RoundDuration = TimeSpan.FromSeconds(10),
            Operations = 15,
            MaxPause = TimeSpan.FromMilliseconds(random.Next(20, 200)),
            MaxMessageDelay = TimeSpan.FromMilliseconds(random.Next(2) == 0 ? 20 : random.Next(1, 500)),
            ClockError = TimeSpan.FromSeconds(random.Next(2) * 30),
            LargeValueShare = 0.05,
            Faults = random.Next(2) == 0 ? [Faults.AnyAsync] : [Faults.AnyAsync, Faults.AnyAsync],
        };
        Scenario scenario = make(basis) with { Name = name };
        return scenario.HasMixedSettings ? scenario with { HasOneVersion = false } : scenario;
    }

    private static IEnumerable<(string Name, Func<Scenario, Scenario> Make)> AddPipelines(
        Updates updates, params string[] names)
    {
        foreach ((string name, Func<Scenario, Scenario> make) in All.IntersectBy(names, kind => kind.Name))
        {
            yield return (name, basis => ScenarioKinds.Pipelining(make(basis), updates));
        }
    }
}
