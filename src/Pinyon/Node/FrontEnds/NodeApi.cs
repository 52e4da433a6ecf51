using Pinyon.Diagnostics;
using Pinyon.KeyEvents;
using Pinyon.Placement;
using Pinyon.Procedures;
using Pinyon.PubSub;
using Pinyon.Replication;
using Pinyon.Reports;
using Pinyon.Views;

namespace Pinyon.FrontEnds;

/// <summary>
/// The services of a node that front ends need beyond the public members of <see cref="PinyonNode"/>. With
/// <see cref="GroupApi"/>, it is the facade through which front ends reach the core.
/// </summary>
internal sealed class NodeApi(MemberReporter reporter, ViewPublisher views, NodeContext node)
{
    /// <summary>The name of the meter and the activity source that front ends share with the node.</summary>
    public const string MeterName = NodeMeter.Name;

    public required CacheGroupTable Groups { get; init; }

    public required NodeHealth Health { get; init; }

    public ClientLoadTable ClientLoads => reporter.ClientLoads;

    /// <summary>The groups that the database numbers of the Redis protocol stand for.</summary>
    public required DatabaseTable Databases { get; init; }

    /// <summary>The addresses at which cluster-aware Redis clients reach the members.</summary>
    public required RedisClusterDirectory RedisCluster { get; init; }

    /// <summary>The publish/subscribe service that broadcasts messages to all members.</summary>
    public required PubSubService Channels { get; init; }

    /// <summary>Reports the changes of keys as keyspace notifications, and to clients that cache values.</summary>
    public required KeyEventHub KeyEvents { get; init; }

    /// <summary>Collects the reports of all members.</summary>
    public required ReportCollector Reports { get; init; }

    public required ReplicaConfirmer Confirmer { get; init; }

    /// <summary>Converts between the expiration times of this node's entries and Unix times.</summary>
    public required UnixClock UnixClock { get; init; }

    /// <inheritdoc cref="MemoryPlan.RequestBytes"/>
    public required MemoryBudget RequestMemory { get; init; }

    /// <summary>The procedures that front ends have registered.</summary>
    public required ProcedureTable Procedures { get; init; }

    /// <inheritdoc cref="PinyonNodeOptions.MemoryPlan"/>
    public required MemoryPlan MemoryPlan { get; init; }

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
