using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Placement;
using Pinyon.Reports;

namespace Pinyon.FrontEnds;

/// <summary>
/// The services of a node that front ends need beyond the public members of <see cref="PinyonNode"/>. With
/// <see cref="GroupApi"/>, this is the entry to the only internal API that front ends may use.
/// </summary>
/// <remarks>
/// A class that exists only for front ends is in this folder. A feature's own class stays in the feature's folder, and
/// implements an interface from this folder.
/// </remarks>
internal sealed class NodeApi(MemberReporter reporter, ViewPublisher views, NodeContext node)
{
    /// <summary>The name of the meter and the activity source that front ends share with the node.</summary>
    public const string MeterName = NodeMeter.Name;

    public required CacheGroupTable Groups { get; init; }

    public required NodeHealth Health { get; init; }

    public IClientLoadRecorder ClientLoads => reporter.ClientLoads;

    /// <summary>The groups that the database numbers of the Redis protocol stand for.</summary>
    public required DatabaseTable Databases { get; init; }

    /// <summary>The addresses at which cluster-aware Redis clients reach the members.</summary>
    public required RedisClusterDirectory RedisCluster { get; init; }

    /// <summary>The publish/subscribe service that broadcasts messages to all members.</summary>
    public required IPubSub Channels { get; init; }

    /// <summary>Reports the changes of keys as keyspace notifications, and to clients that cache values.</summary>
    public required IKeyEvents KeyEvents { get; init; }

    /// <summary>Collects the reports of all members.</summary>
    public required IReportCollector Reports { get; init; }

    public required IReplicaConfirmer Confirmer { get; init; }

    /// <summary>Converts between the expiration times of this node's entries and Unix times.</summary>
    public required UnixClock UnixClock { get; init; }

    /// <inheritdoc cref="MemoryPlan.RequestBytes"/>
    public required MemoryBudget RequestMemory { get; init; }

    /// <inheritdoc cref="NodeContext.Procedures"/>
    public ProcedureTable Procedures => node.Procedures;

    /// <inheritdoc cref="PinyonNodeOptions.MemoryPlan"/>
    public MemoryPlan MemoryPlan => node.MemoryPlan;

    /// <summary>The membership provider that supplies the member list.</summary>
    public IMembershipProvider Membership => views.Membership;

    /// <inheritdoc cref="NodeContext.IsClient"/>
    public bool IsClient => node.IsClient;

    public BackgroundTasks Tasks => node.Tasks;

    /// <inheritdoc cref="NodeContext.Workers"/>
    public WorkerPool Workers => node.Workers;

    public TimeProvider Time => node.TimeProvider;

    /// <summary>The maintenance of front ends. It runs ten times a second, and must not block.</summary>
    public Action? OnTick { get; set; }

    /// <summary>Hands a front end's state to the other members. A graceful leave waits for it.</summary>
    public Func<CancellationToken, Task>? OnLeaving { get; set; }

    /// <inheritdoc cref="NodeContext.OnHashImported"/>
    public Action<string, CacheKey>? OnHashImported
    {
        get => node.OnHashImported;
        set => node.OnHashImported = value;
    }

    /// <inheritdoc cref="MemberReporter.AddSource"/>
    public void AddReportSource(IReportSource source) => reporter.AddSource(source);

    /// <summary>Creates a function that returns whether this node has gained slots since its previous call.</summary>
    public Func<bool> WatchGainedSlots()
    {
        SlotSet served = SlotSet.Empty;
        return () =>
        {
            SlotSet before = served;
            served = views.Current.ServedSlots;
            return !served.Equals(before) && !(served - before).IsEmpty;
        };
    }
}
