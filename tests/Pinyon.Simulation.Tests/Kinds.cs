using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>What a world has besides plain reads and writes, whatever goes wrong in it.</summary>
internal static class Kinds
{
    /// <summary>A request has three seconds; a write may wait for a lease and replicas, or be frozen.</summary>
    private static readonly TimeSpan Longest = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan LongestSplit = TimeSpan.FromSeconds(20);

    /// <summary>Every key is hot, so nodes answer each other's keys from copies (R4).</summary>
    public static Scenario Copies(Scenario scenario) => Group(scenario, hotReads: 0, replicas: 0) with
    {
        Operations = 2 * scenario.Operations,
        MoreGets = 0.75,
    };

    /// <summary>A replica of every entry (R9), and copies.</summary>
    public static Scenario Replicas(Scenario scenario) => Group(scenario, hotReads: 0, replicas: 1);

    /// <summary>Updates, with replicas and copies.</summary>
    public static Scenario Updating(Scenario scenario, Updates updates)
    {
        // A long value has spaces in front, which no update reads.
        // Nor is a member lost: one that wakes would update what it has, without what its stand-in has accepted (R6).
        Scenario updating = Replicas(scenario) with
        {
            Updates = updates,
            MoreGets = 0.2,
            LongShare = 0,
            LongestFault = TimeSpan.FromSeconds(0.5),
        };
        return updates is not Updates.Expiring ? updating : updating with
        {
            Consistency = Consistency.LossyRegister,
            HasOneVersion = false,   // an expire gives a value another version
            Rule = (key, operations) => ExpiryRule.Broken(operations, scenario.SlowestMessage)
                .ShouldBeEmpty($"{key}:\n{TimeDiagram.Draw(operations)}"),
        };
    }

    /// <summary>Loaders (R3) and copies.</summary>
    public static Scenario Loading(Scenario scenario, Origin origin) =>
        Group(scenario, hotReads: 0, replicas: 0) with
        {
            Origin = origin,
            MoreGets = 0.3,
            Consistency = Consistency.LossyRegister,
        };

    /// <summary>Clients use HybridCache: first levels (R4), and the right to load.</summary>
    /// <remarks>
    /// A load that is not kept, because another one was or the owner was lost, still answers its own callers. That is
    /// no register, but it must never be stale.
    /// </remarks>
    public static Scenario Hybrid(Scenario scenario, Origin origin) => scenario with
    {
        Factories = origin,
        MoreGets = 0.7,
        Consistency = Consistency.LossyNeverStale,
        Rule = (_, _) => { },   // callers wait as long as factories take
    };

    /// <summary>Members leave, return and start anew.</summary>
    public static Scenario Changing(Scenario scenario, int changes, int replicas, double hotReads = 100) =>
        Group(scenario, hotReads, replicas) with
        {
            Nodes = 4,
            LongestPause = 3 * scenario.LongestPause,
            Faults = [.. scenario.Faults, Faults.ComeAndGo(changes)],
            Rule = AnswersInTime,
            HasOneVersion = replicas == 0,
        };

    /// <summary>Members find each other by gossip, and are replaced.</summary>
    public static Scenario Gossiping(Scenario scenario) => Group(scenario, hotReads: 100, replicas: 1) with
    {
        Nodes = 4,
        Gossips = true,
        LongestPause = 3 * scenario.LongestPause,
        Faults = [.. scenario.Faults, Faults.ReplaceANodeAsync],
        Rule = AnswersInTime,
        HasOneVersion = false,
    };

    /// <summary>All members restart in turn, each with a newer protocol. No entry is kept twice, none is lost, and no
    /// request fails (P5).</summary>
    public static Scenario Upgrading(Scenario scenario) =>
        GossipingWith(scenario, replicas: 0, Faults.UpgradeANodeAsync) with { Nodes = 3, MayFail = false };

    /// <summary>Two of the three members that keep an entry are killed at once, and no request fails (P5).</summary>
    public static Scenario Killing(Scenario scenario) =>
        GossipingWith(scenario, replicas: 2, Faults.KillTwoAsync) with { MayFail = false };

    /// <summary>With one replica, any member is killed while one joins: nothing is lost, no request fails (P5).
    /// </summary>
    public static Scenario KillingDuringJoins(Scenario scenario) =>
        GossipingWith(scenario, replicas: 1, world => world.Changes.KillDuringJoinAsync()) with
        {
            MayFail = false,
            Keys = 8,   // many keys and few writes: what was lost is read before it is written again
            MoreGets = 0.5,
            LongestPause = 5 * scenario.LongestPause,
        };

    /// <summary>A member freezes, and no request to another one fails (P5).</summary>
    public static Scenario Freezing(Scenario scenario, int replicas) =>
        GossipingWith(scenario, replicas, Faults.FreezeANodeAsync) with { MayFail = false };

    /// <summary>Clients only read, one member at a time is frozen or killed, and the loads are counted (P2, I8).
    /// </summary>
    public static Scenario LoadingDuringLosses(Scenario scenario) =>
        GossipingWith(scenario, replicas: 0, Faults.FreezeOrKillAsync) with
        {
            Origin = new Origin(),
            Keys = 30,   // so that some are first read during the loss
            MoreGets = 1,
            LongestPause = TimeSpan.FromSeconds(1.2),
            Consistency = Consistency.LossyNeverStale,
            Rule = LoadsOnceRule.CheckDuringLosses,
        };

    /// <summary>Counters whose owner is killed: an increment counts once, or is refused (R6).</summary>
    public static Scenario CountingDuringKills(Scenario scenario) =>
        GossipingWith(Updating(scenario, Updates.Counting), replicas: 1, Faults.KillOneAsync);

    /// <summary>Splits that may last until each side takes the other one for dead.</summary>
    public static Scenario Splitting(Scenario scenario) =>
        GossipingWith(scenario, replicas: 1, world => Faults.SplitAsync(world, LongestSplit)) with
        {
            LongestPause = 12 * scenario.LongestPause,
        };

    /// <inheritdoc cref="Changing"/>
    public static Scenario ChangingWithCopies(Scenario scenario, int changes, int replicas) =>
        Changing(scenario, changes, replicas, hotReads: 0) with
        {
            Operations = 2 * scenario.Operations,
            MoreGets = 0.75,
            CopiesOutlive = TimeSpan.FromSeconds(1),
        };

    /// <inheritdoc cref="Changing"/>
    public static Scenario ChangingWithLoaders(Scenario scenario, int changes, int replicas) =>
        Changing(scenario, changes, replicas) with
        {
            Origin = new Origin { Throws = 0.05 },
            MoreGets = 0.3,
            Consistency = Consistency.LossyRegister,
        };

    /// <summary>Each change of members meets a fault that loses one. With many keys and few writes, a write that was
    /// lost is read before the next one replaces it.</summary>
    public static Scenario Storm(Scenario scenario) => scenario with
    {
        Faults = [Faults.LoseAMemberAsync, scenario.Faults[^1]],   // the last one is the change of members
        RestartShare = 0.5,
        Keys = 12,
        Clients = 4,
        Operations = 22,
        LongestPause = TimeSpan.FromMilliseconds(700),
        LongShare = 0,

        // A node that starts, and reaches no member, has only its wall clock for versions (migration.md).
        ClockError = scenario.ClockError / 100,

        // A load that is not kept, because its slot has moved, still answers its callers. A stand-in's earlier load may
        // be found after it. That is no register, but it must never be stale.
        Consistency = scenario.Origin is null ? scenario.Consistency : Consistency.LossyNeverStale,
    };

    /// <summary>One fault alone, in a fast network.</summary>
    private static Scenario GossipingWith(Scenario scenario, int replicas, Fault fault) =>
        Group(Gossiping(scenario), hotReads: 100, replicas) with
        {
            SlowestMessage = TimeSpan.FromMilliseconds(20),
            LongShare = 0,   // a node of 1 MB lends only one at a time, and other readers may lose theirs
            Faults = [fault],
        };

    private static Scenario Group(Scenario scenario, double hotReads, int replicas) => scenario with
    {
        Configure = options => options.Groups =
        [
            new GroupOptions
            {
                Name = PinyonNodeOptions.DefaultGroup,
                NearCacheMinReadsPerSecond = hotReads,
                ReplicaCount = replicas,
            },
        ],
    };

    private static void AnswersInTime(string key, IReadOnlyList<Operation> operations)
    {
        foreach (Operation operation in operations.Where(each =>
            each.Kind is not (OperationKind.Change or OperationKind.Load)))
        {
            TimeSpan time = operation.End.Time - operation.Start.Time;
            if (time > Longest)
            {
                throw new InvalidOperationException($"'{key}': {operation.Kind} took {time}.");
            }
        }
    }
}
