using Pinyon.Configuration;
using Pinyon.Store;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>Adds features to a scenario, beyond plain reads and writes and independent of its faults.</summary>
internal static class ScenarioKinds
{
    /// <summary>The working memory with which <see cref="MemoryPlan.QueueKeys"/> is 8.</summary>
    private const long FewWorkingBytes = 32 << 10;

    /// <summary>
    /// The max duration of a request. The timeout is three seconds, but a write may also wait for a read lease and for
    /// replicas, or be frozen.
    /// </summary>
    private static readonly TimeSpan MaxRequestDuration = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan SlowLoadTimeout = TimeSpan.FromSeconds(8);

    private static readonly TimeSpan MaxPartitionDuration = TimeSpan.FromSeconds(20);

    /// <summary>Longer than the lease of a transaction's locks, but within the deadline of a call.</summary>
    private static readonly TimeSpan LongJobDuration = TimeSpan.FromSeconds(1.9);

    /// <summary>Makes every key hot, so that nodes serve each other's keys from their near caches.</summary>
    public static Scenario WithNearCache(Scenario scenario) => Group(scenario, hotReads: 0, replicas: 0) with
    {
        Operations = 2 * scenario.Operations,
        MoreGets = 0.75,
    };

    /// <summary>Replaces the copies of hot keys with those of repeated reads.</summary>
    public static Scenario Repeating(Scenario scenario) =>
        scenario with { CopiesRepeatedReads = true, MoreGets = 0.75 };

    /// <summary>Adds one replica of every entry, and the near cache.</summary>
    public static Scenario Replicas(Scenario scenario) => Group(scenario, hotReads: 0, replicas: 1);

    /// <summary>Adds atomic updates, replicas and the near cache.</summary>
    public static Scenario Updating(Scenario scenario, Updates updates)
    {
        // Use no large values: they are padded with spaces, which updates cannot parse.
        Scenario updating = Replicas(scenario) with
        {
            Updates = updates,
            MoreGets = 0.2,
            LargeValueShare = 0,
        };
        return updates is not Updates.Expiring ? updating : updating with
        {
            Consistency = Consistency.LossyRegister,
            HasOneVersion = false,   // an expire gives a value another version
            Rule = (key, operations) =>
            {
                Operation[] late = [.. ExpiryRule.Broken(operations, scenario.MaxMessageDelay)];
                if (late.Length > 0) throw new HistoryException(key, "missing after its expiration", late);
            },
        };
    }

    /// <summary>Makes clients send ordered batches of plain operations and transactions.</summary>
    public static Scenario Pipelining(Scenario scenario, Updates updates) => scenario with
    {
        Updates = updates,
        HasPipelines = true,
        Clients = 4,
        Operations = 2 * scenario.Operations / 3,
        Rule = (_, _) => { }, // each round of a batch has its own timeout
    };

    /// <summary>Adds distributed transactions and slow procedures, on other keys than those of the clients.</summary>
    public static Scenario Banking(Scenario scenario) => scenario with
    {
        Tellers = 4,
        Clients = 3,
        NextJobDuration = world => world.Random.Next(3) == 0 ? LongJobDuration : world.UpTo(LongJobDuration / 4),
        MaxMessageDelay = TimeSpan.FromMilliseconds(20),
        LargeValueShare = 0,
    };

    /// <summary>Adds transactions to a cluster in which nothing fails. No other request may fail or wait.</summary>
    public static Scenario BankingUndisturbed(Scenario scenario) => Banking(scenario) with
    {
        Faults = [],
        MayFail = false,
        Rule = (key, operations) => AnswersWithin(LongJobDuration / 4, key, operations),
    };

    /// <summary>Adds transactions while members leave, return and restart. No other request may fail.</summary>
    public static Scenario BankingDuringChanges(Scenario scenario, int replicas) =>
        Banking(Changing(scenario with { Faults = [] }, changes: 2, replicas, hotReads: 0)) with { MayFail = false };

    /// <summary>Adds loaders and the near cache.</summary>
    public static Scenario WithLoaders(Scenario scenario, Origin origin) =>
        Group(scenario, hotReads: 0, replicas: 0) with
        {
            Origin = origin,
            MoreGets = 0.3,
            Consistency = Consistency.LossyRegister,
        };

    /// <summary>Makes many loads outlast the request timeout, and some the load timeout.</summary>
    public static Scenario WithSlowLoads(Scenario scenario) => WithLargeValues(scenario, share: 0.1) with
    {
        Operations = scenario.Operations / 2,
        Origin = scenario.Origin! with
        {
            Slowest = TimeSpan.FromSeconds(6),
            Timeout = SlowLoadTimeout,
            Hanging = 2 * SlowLoadTimeout,
            LargeValueShare = 0.3,
        },

        // A get may open its key twice, and its last attempt may start a load just before the load timeout.
        Rule = (key, operations) => AnswersWithin(2 * (SlowLoadTimeout + MaxRequestDuration), key, operations),
    };

    /// <summary>Makes many values large, and the near caches large enough for them.</summary>
    public static Scenario WithLargeValues(Scenario scenario, double share = 0.6) => scenario with
    {
        GroupBytes = 32 << 20,
        LargeValueShare = share,
        HasStreamedReads = true,
    };

    /// <summary>Makes clients use HybridCache, with L1 and load leases.</summary>
    /// <remarks>
    /// A loaded value may not be stored, because another load won or the owner was lost, but it is still returned to
    /// its own callers. The history is then not linearizable, but must never be stale.
    /// </remarks>
    public static Scenario Hybrid(Scenario scenario, Origin origin) => scenario with
    {
        Factories = origin,
        MoreGets = 0.7,
        Consistency = Consistency.LossyNeverStale,
        Rule = (_, _) => { },   // callers wait as long as factories take
    };

    /// <summary>
    /// Moves slots away and back while L1 caches have long-lived copies, and injects a fault at a lease holder that is
    /// a client. No member fails, so no stale read is excused.
    /// </summary>
    public static Scenario MovingCopies(Scenario scenario, Fault holderFault) =>
        Hybrid(ChangingWithNearCache(scenario, changes: 0, replicas: 0), new Origin()) with
        {
            Faults = [Faults.ComeAndGo(changes: 3), Faults.Repeat(holderFault, times: 3)],
            Applications = 2,
            RestartShare = 0,
            Keys = 6,
            Operations = 60,
            MoreGets = 0.85,
            MaxPause = TimeSpan.FromMilliseconds(200),
            MaxMessageDelay = TimeSpan.FromMilliseconds(20),
        };

    /// <summary>Makes members leave, return and restart.</summary>
    public static Scenario Changing(Scenario scenario, int changes, int replicas, double hotReads = 100) =>
        Group(scenario, hotReads, replicas) with
        {
            Nodes = Math.Max(scenario.Nodes, 4),
            MaxPause = 3 * scenario.MaxPause,
            Faults = [.. scenario.Faults, Faults.ComeAndGo(changes)],
            Rule = AnswersInTime,
            HasOneVersion = replicas == 0,
        };

    /// <summary>
    /// Updates a few counters without pauses while members change, so that writes are still being replicated when their
    /// slot is sealed. There is no failure, so clients must not notice.
    /// </summary>
    public static Scenario Contending(Scenario scenario) =>
        Changing(Updating(scenario, Updates.Counting), changes: 1, replicas: 1) with
        {
            Nodes = 4,
            Clients = 12,
            Operations = 20,
            MoreGets = 0,
            MaxPause = TimeSpan.FromMilliseconds(10),
            MaxMessageDelay = TimeSpan.FromMilliseconds(400),
            HasFewSlowMessages = true,
            Faults = [Faults.ComeAndGo(1)],
        };

    /// <summary>Members find each other by gossip, and are replaced.</summary>
    public static Scenario Gossiping(Scenario scenario) => Group(scenario, hotReads: 100, replicas: 1) with
    {
        Nodes = Math.Max(scenario.Nodes, 4),
        Gossips = true,
        MaxPause = 3 * scenario.MaxPause,
        Faults = [.. scenario.Faults, Faults.ReplaceANodeAsync],
        Rule = AnswersInTime,
        HasOneVersion = false,
    };

    /// <summary>
    /// Restarts all members in turn, each with a newer protocol version. Although there are no replicas, no entry is
    /// lost and no request fails.
    /// </summary>
    public static Scenario Upgrading(Scenario scenario) =>
        GossipingWith(scenario, replicas: 0, Faults.UpgradeANodeAsync) with
        {
            Nodes = 3,
            MayFail = false,
        };

    /// <summary>Kills two of the three members that store an entry at once. No request may fail.</summary>
    public static Scenario Killing(Scenario scenario) =>
        GossipingWith(scenario, replicas: 2, Faults.KillTwoAsync) with { MayFail = false };

    /// <summary>
    /// Kills any member while another joins, with one replica. No entry may be lost and no request may fail.
    /// </summary>
    public static Scenario KillingDuringJoins(Scenario scenario) =>
        GossipingWith(scenario, replicas: 1, world => world.Changes.KillDuringJoinAsync()) with
        {
            MayFail = false,
            Keys = 8, // many keys and few writes, so that a lost entry is read before it is overwritten
            MoreGets = 0.5,
            MaxPause = 5 * scenario.MaxPause,
        };

    /// <summary>Freezes a member. No request to another member may fail.</summary>
    public static Scenario Freezing(Scenario scenario, int replicas) =>
        GossipingWith(scenario, replicas, Faults.FreezeANodeAsync) with { MayFail = false };

    /// <summary>
    /// Freezes or kills one member at a time while clients only read, and checks the number of loads against the
    /// single-load guarantee.
    /// </summary>
    public static Scenario LoadingDuringLosses(Scenario scenario) =>
        GossipingWith(scenario, replicas: 0, Faults.FreezeOrKillAsync) with
        {
            Origin = new Origin(),
            Keys = 30,   // so that some are first read during the loss
            MoreGets = 1,
            MaxPause = TimeSpan.FromSeconds(1.2),
            Consistency = Consistency.LossyNeverStale,
            Rule = LoadsOnceRule.CheckDuringLosses,
        };

    /// <summary>Kills the owner of counters. An increment must be applied once or be rejected.</summary>
    public static Scenario CountingDuringKills(Scenario scenario) =>
        GossipingWith(Updating(scenario, Updates.Counting), replicas: 1, Faults.KillOneAsync);

    /// <summary>Kills a member while another leaves, with one replica. No entry may be lost.</summary>
    public static Scenario KillingDuringLeaves(Scenario scenario) =>
        KillingDuringJoins(scenario) with { Faults = [world => world.Changes.KillDuringLeaveAsync()] };

    /// <summary>
    /// Writes many keys during an outage, and kills a member after the others have converged. The replicas must have
    /// received all of those writes by then.
    /// </summary>
    public static Scenario KillingAfterOutages(Scenario scenario) =>
        GossipingWith(scenario, replicas: 1, Faults.KillAfterOutageAsync) with
        {
            Rounds = 3,
            SecondGroupReplicas = scenario.SecondGroupReplicas is null ? null : 2,
            Bystanders = 48,
            MaxFaultDuration = TimeSpan.FromSeconds(8),
        };

    /// <summary>Freezes the owner of a counter, resets the counter, and increments it when the owner wakes.</summary>
    public static Scenario Waking(Scenario scenario, int replicas) =>
        Group(Updating(scenario, Updates.Counting), hotReads: 100, replicas) with
        {
            MaxMessageDelay = TimeSpan.FromMilliseconds(20),
            ClockError = TimeSpan.Zero,
            Faults = [WakingOwner.RunAsync],
        };

    /// <summary>Writes more keys during each fault than a queue of missed writes can list.</summary>
    public static Scenario Overflowing(Scenario scenario, int replicas) => WithBursts(scenario, replicas) with
    {
        MemoryPlan = MemoryPlan.Largest with { WorkingBytes = FewWorkingBytes },
        Bystanders = 120,
    };

    /// <summary>Deletes more keys during each fault than the stores can retain tombstones for.</summary>
    public static Scenario DroppingTombstones(Scenario scenario, int replicas) => Overflowing(scenario, replicas) with
    {
        GroupBytes = StoreOptions.MinBudgetBytes,
        DropsTombstones = true,
    };

    /// <summary>Stores more than the nodes have space for, while members change.</summary>
    public static Scenario Filling(Scenario scenario, int replicas) => DroppingTombstones(scenario, replicas) with
    {
        Nodes = Math.Max(scenario.Nodes, 4),
        Faults = [Faults.LoseAMemberAsync, Bystanders.WriteManyAsync, Faults.ComeAndGo(1)],
        HasOneVersion = false,
        IsFull = true,
        Consistency = Consistency.LossyRegister,
    };

    /// <summary>Freezes or cuts off members for longer than the others remember deletes.</summary>
    public static Scenario Outlasting(Scenario scenario, int replicas) => WithBursts(scenario, replicas) with
    {
        Rounds = 2,
        Faults = [Faults.OutlastTombstonesAsync, Bystanders.WriteManyAsync],
        Rule = (_, _) => { }, // a request waits for its frozen node
    };

    /// <summary>Adds network partitions that may last until each side declares the other dead.</summary>
    public static Scenario Partitioning(Scenario scenario) =>
        GossipingWith(scenario, replicas: 1, world => Faults.PartitionAsync(world, MaxPartitionDuration)) with
        {
            MaxPause = 12 * scenario.MaxPause,
        };

    /// <inheritdoc cref="Changing"/>
    public static Scenario ChangingWithNearCache(Scenario scenario, int changes, int replicas) =>
        Changing(scenario, changes, replicas, hotReads: 0) with
        {
            Operations = 2 * scenario.Operations,
            MoreGets = 0.75,
        };

    /// <inheritdoc cref="Changing"/>
    public static Scenario ChangingWithLoaders(Scenario scenario, int changes, int replicas) =>
        Changing(scenario, changes, replicas) with
        {
            Origin = new Origin { Throws = 0.05 },
            MoreGets = 0.3,
            Consistency = Consistency.LossyRegister,
        };

    /// <summary>Adds soft purges, and an origin that fails so often that their fallbacks are used.</summary>
    public static Scenario Purging(Scenario scenario, int replicas) => Group(scenario, hotReads: 0, replicas) with
    {
        Origin = new Origin { Throws = 0.3, HasFallbacks = true },
        MayFail = true,
        Consistency = Consistency.LossyNeverStale,
    };

    /// <summary>
    /// Restarts all members in turn, each with another origin, while clients purge keys. No member fails, so every
    /// stale answer is checked too.
    /// </summary>
    public static Scenario ChangingOrigins(Scenario scenario, int replicas)
    {
        Scenario purging = Purging(Upgrading(scenario), replicas);
        return purging with
        {
            Origin = purging.Origin! with { ChangesWithUpgrades = true },
            Keys = 8, // many keys and few writes, so that loaded values outlast a restart
            MoreGets = 0.5,
            Rounds = 5,
            Settled = (world, _) =>
            {
                world.Origins.CheckStaleAnswers();
                return Task.CompletedTask;
            },
        };
    }

    /// <summary>Adds applications that are clients of the cluster, and freezes one of them in each round.</summary>
    public static Scenario WithApplications(Scenario scenario) =>
        scenario with { Applications = 2, Faults = [.. scenario.Faults, Faults.FreezeAnApplicationAsync] };

    /// <summary>
    /// Combines each membership change with a fault that loses a member. With many keys and few writes, a lost write is
    /// detected before the next write replaces it.
    /// </summary>
    public static Scenario Storm(Scenario scenario) => scenario with
    {
        Faults = [Faults.LoseAMemberAsync, scenario.Faults[^1]], // the last fault is the membership change
        RestartShare = 0.5,
        Keys = 12,
        Clients = 4,
        Operations = 22,
        MaxPause = TimeSpan.FromMilliseconds(700),
        LargeValueShare = 0,

        // A node that starts and reaches no member has only its wall clock for versions.
        ClockError = scenario.ClockError / 100,

        // A loaded value that is not stored because its slot migrated is still returned to its callers, and a
        // fallback's earlier load may be read afterwards. The history is then not linearizable, but must never be
        // stale.
        Consistency = scenario.Origin is null ? scenario.Consistency : Consistency.LossyNeverStale,
    };

    private static Scenario WithBursts(Scenario scenario, int replicas) =>
        Group(scenario, hotReads: 100, replicas) with
        {
            Rounds = 3,
            Clients = 3,
            SecondGroupReplicas = replicas,
            MaxMessageDelay = TimeSpan.FromMilliseconds(20),
            MaxFaultDuration = TimeSpan.FromSeconds(8),
            LargeValueShare = 0,
            Faults = [Faults.LoseAMemberAsync, Bystanders.WriteManyAsync],
        };

    /// <summary>Uses gossip with a single fault, in a fast network.</summary>
    private static Scenario GossipingWith(Scenario scenario, int replicas, Fault fault) =>
        Group(Gossiping(scenario), hotReads: 100, replicas) with
        {
            MaxMessageDelay = TimeSpan.FromMilliseconds(20),
            LargeValueShare = 0, // a 1 MB node pins only one large value at a time, so other readers may lose their pin
            Faults = [fault],
        };

    private static Scenario Group(Scenario scenario, double hotReads, int replicas) => scenario with
    {
        Replicas = replicas,
        Configure = options => options.Groups =
        [
            new GroupOptions
            {
                Name = PinyonNodeOptions.DefaultGroup,
                ExplicitMinReads = hotReads is 100 ? null : hotReads, // so that a group with a loader has its default
                ReplicaCount = replicas,
            },
        ],
    };

    private static void AnswersInTime(string key, IReadOnlyList<Operation> operations) =>
        AnswersWithin(MaxRequestDuration, key, operations);

    private static void AnswersWithin(TimeSpan limit, string key, IReadOnlyList<Operation> operations)
    {
        foreach (Operation operation in operations.Where(each =>
            each.Kind is not (OperationKind.Change or OperationKind.Load)))
        {
            TimeSpan time = operation.End.Time - operation.Start.Time;
            if (time > limit)
            {
                throw new HistoryException(key, "served in time", [operation]);
            }
        }
    }
}
