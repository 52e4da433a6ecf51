using Pinyon.Configuration;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>The parameters of a simulated world; a seed determines the rest.</summary>
/// <param name="Name">The name that tests print.</param>
internal sealed record Scenario(string Name)
{
    /// <summary>Beyond this size, nodes pace their slot statuses and merge membership changes.</summary>
    public const int MaxSmallNodes = 8;

    public int Nodes { get; init; } = 3;

    public bool IsLarge => Nodes > MaxSmallNodes;

    /// <summary>The number of applications that use the nodes as clients, and are no members.</summary>
    public int Applications { get; init; }

    /// <summary>Whether the nodes are in two zones. A node that restarts may change its zone.</summary>
    public bool HasZones { get; init; }

    /// <summary>Whether each process chooses its own replica count, and whether it has a near cache.</summary>
    public bool HasMixedSettings { get; init; }

    /// <summary>Whether no key is hot, and nodes instead ask for copies of the keys that they read again.</summary>
    public bool CopiesRepeatedReads { get; init; }

    /// <summary>Whether each group keeps all of its keys on one member.</summary>
    public bool HasSingleOwners { get; init; }

    /// <summary>The number of replicas that <see cref="Configure"/> gives the default group.</summary>
    public int Replicas { get; init; }

    /// <summary>The number of replicas in a second group, or null if there is only the default group.</summary>
    public int? SecondGroupReplicas { get; init; }

    /// <summary>The number of <see cref="Tests.Bystanders"/>.</summary>
    public int Bystanders { get; init; }

    /// <summary>The memory budget of each group on each node.</summary>
    public long GroupBytes { get; init; } = 1 << 20;

    /// <summary>The limits of each node's queues and buffers.</summary>
    public MemoryPlan MemoryPlan { get; init; } = MemoryPlan.Largest;

    /// <summary>Whether the stores are so full that they evict entries.</summary>
    public bool IsFull { get; init; }

    /// <summary>Whether keys are deleted faster than the stores can retain their tombstones.</summary>
    public bool DropsTombstones { get; init; }

    public int Clients { get; init; } = 6;

    public int Keys { get; init; } = 2;

    /// <summary>The number of requests of each client in a round.</summary>
    public int Operations { get; init; } = 30;

    /// <summary>
    /// The number of rounds, each of which restarts the clients and faults. Half of a round's keys are those of the
    /// previous round.
    /// </summary>
    public int Rounds { get; init; } = 1;

    /// <summary>The share of sets whose values are too large for a peer connection, 0 to 1.</summary>
    public double LargeValueShare { get; init; }

    /// <summary>Whether most gets read their values as streams, some of them only in part.</summary>
    public bool HasStreamedReads { get; init; }

    /// <summary>The minimum share of gets among the requests, 0 to 1.</summary>
    public double MoreGets { get; init; }

    /// <summary>The updates that clients send in addition to gets, sets and deletes.</summary>
    public Updates Updates { get; init; }

    /// <summary>Whether clients send only ordered batches and transactions (<see cref="PipelineRequest"/>).</summary>
    public bool HasPipelines { get; init; }

    /// <summary>The number of clients that run distributed transactions (<see cref="Transactions.Bank"/>).</summary>
    public int Tellers { get; init; }

    /// <summary>Returns the time that a slow procedure takes on a worker. Null if there are no tellers.</summary>
    public Func<World, TimeSpan>? NextJobDuration { get; init; }

    /// <summary>The longest delay of a message; a later one may overtake it.</summary>
    public TimeSpan MaxMessageDelay { get; init; } = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// Whether most messages take only a small part of <see cref="MaxMessageDelay"/>, so that a whole exchange of
    /// messages can overtake a slow one.
    /// </summary>
    public bool HasFewSlowMessages { get; init; }

    /// <summary>The longest pause of a client between two requests.</summary>
    public TimeSpan MaxPause { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>The largest error of a node's wall clock, in either direction.</summary>
    public TimeSpan ClockError { get; init; }

    public IReadOnlyList<Fault> Faults { get; init; } = [];

    /// <summary>The max time for which a node is frozen or a link is cut.</summary>
    public TimeSpan MaxFaultDuration { get; init; } = TimeSpan.FromSeconds(4);

    /// <summary>The share of restarts among the changes of a list, 0 to 1.</summary>
    public double RestartShare { get; init; } = 0.25;

    /// <summary>Whether members find each other by gossip instead of a member list.</summary>
    public bool Gossips { get; init; }

    /// <summary>Whether a request to a live node may fail. If false, the failover guarantee is checked.</summary>
    public bool MayFail { get; init; } = true;

    /// <summary>Whether some nodes are starved in every round.</summary>
    public bool HasStarvedNodes { get; init; }

    /// <summary>The max time until a membership change reaches each node.</summary>
    public TimeSpan MaxViewChangeDelay { get; init; } = TimeSpan.FromMilliseconds(200);

    /// <summary>Changes to the default options of the nodes.</summary>
    public Action<PinyonNodeOptions> Configure { get; init; } = options => options.Groups[0].ReplicaCount = 0;

    /// <summary>Checks the keys in the world after all clients have finished.</summary>
    public Func<World, IReadOnlyList<string>, Task> Settled { get; init; } = (_, _) => Task.CompletedTask;

    /// <summary>The origin of the loaders; null = no loaders.</summary>
    public Origin? Origin { get; init; }

    /// <summary>The origin of the factories of clients that use HybridCache; null = they use the group.</summary>
    public Origin? Factories { get; init; }

    /// <summary>
    /// Whether clients read each HybridCache entry through an outer entry. They then write only by removing the inner
    /// entry's tag, which the outer entry inherits.
    /// </summary>
    public bool HasNestedEntries { get; init; }

    /// <summary>Receives the events of all HybridCache instances.</summary>
    public Action<HybridCacheEvent>? OnEvent { get; init; }

    /// <summary>Checks each node after all clients have finished.</summary>
    public Action<SimulatedNode> Ended { get; init; } = _ => { };

    /// <summary>
    /// Whether each value has only one version. False if replicas change: a replica with a higher watermark makes the
    /// owner reissue a write with a new version, and gets may already have seen the old version.
    /// </summary>
    public bool HasOneVersion { get; init; } = true;

    /// <summary>The rule that every history must satisfy.</summary>
    public Consistency Consistency { get; init; } = Consistency.Register;

    /// <summary>An additional check of each key's operations, which throws if it fails.</summary>
    public Action<string, IReadOnlyList<Operation>> Rule { get; init; } = (_, _) => { };

    public override string ToString() => Name;
}
