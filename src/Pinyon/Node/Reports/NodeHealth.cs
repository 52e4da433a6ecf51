using Pinyon.Diagnostics;
using Pinyon.Groups;
using Pinyon.Migration;
using Pinyon.Operations;
using Pinyon.Values;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Reports;

/// <summary>Combines the findings of a node's monitors for readiness probes, health checks and the log.</summary>
internal sealed class NodeHealth(
    NodeStatisticsSource source,
    MembershipMonitor members,
    GroupRegistry groups,
    SlotCoordinator slots,
    ViewPublisher views,
    NodeContext node)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly NodeHealthLogger _log = new(node.Logger, source, node.DescribeOption);
    private readonly DroppedEntryMonitor _droppedEntries = new();
    private volatile bool _hasBeenReady;

    /// <summary>Receives the refusals of the front ends' connection limits.</summary>
    public RefusalMonitor Refusals { get; } = new(node.Time);

    /// <summary>The record of contacts with nodes of other clusters, or null while the node has no peer port.</summary>
    public ForeignNodeLog? ForeignNodes { get; set; }

    public required InitialResync Resync { private get; init; }

    /// <inheritdoc cref="PinyonNodeOptions.IsServer"/>
    public required bool IsServer { get; init; }

    public required TimeSpan UpdateFailoverTimeout { private get; init; }

    /// <inheritdoc cref="JoinCondition.Incompatibility"/>
    public required Task<string> IncompatibleCluster { get; init; }

    /// <summary>The number of slots whose replicas this node has yet to receive.</summary>
    public int MissingReplicaSlots => slots.GetMissingCopies().Count;

    public StuckThreadMonitor Threads { get; } = new(node.Workers);

    /// <inheritdoc cref="PinyonNode.HasRingMismatch"/>
    public bool HasRingMismatch => _log.HasRingMismatch;

    /// <inheritdoc cref="LocalNodeState.IsLeaving"/>
    public bool IsLeaving => views.LocalState.IsLeaving;

    /// <summary>Why this member cannot join its cluster or is cut off, or null. Always null on a client.</summary>
    public string? JoinObstacle => node.IsClient ? null : views.LocalState.StartGate.Obstacle;

    /// <inheritdoc cref="StartGate.IsCutOff"/>
    public bool IsCutOff => views.LocalState.StartGate.IsCutOff;

    /// <inheritdoc cref="StartGate.IsOverdue"/>
    public bool IsJoinOverdue => views.LocalState.StartGate.IsOverdue;

    /// <summary>Whether another node's name keeps this node out of its cluster.</summary>
    public bool IsSeparated => views.LocalState.Discovery.ConflictingMember is not null;

    /// <inheritdoc cref="IDiscovery.Problem"/>
    public string? DiscoveryProblem => views.LocalState.Discovery.Problem;

    /// <summary>
    /// Returns whether this node has received the slots and replicas that were assigned to it when it joined, has
    /// finished waiting for silent members, and has replayed the removals from before its join. Once true, the result
    /// stays true.
    /// </summary>
    public bool HasFinishedJoining()
    {
        if (_hasBeenReady) return true;
        if (slots.MayShareSlots() || !views.Current.States.Importing.IsEmpty) return false;
        if (!Resync.HasEnded()) return false;
        if (node.IsClient || CountPendingRemovals() == 0) _hasBeenReady = true;
        return _hasBeenReady;
    }

    /// <summary>Runs <paramref name="action"/> when this node has joined and imported its slots.</summary>
    public void WhenReady(Action action)
    {
        node.Tasks.Observe(RunAsync());

        async Task RunAsync()
        {
            await views.LocalState.StartGate.Opened;
            while (!HasFinishedJoining()) await Task.Delay(PollInterval, node.TimeProvider, node.Tasks.Stopping);
            if (!IsLeaving && !IsSeparated) action();
        }
    }

    /// <summary>Returns all degraded states that an operator should investigate, most specific first.</summary>
    /// <param name="quotesLoaders">Whether to include the errors of loaders, which can contain keys or data.</param>
    public IEnumerable<HealthProblem> FindProblems(bool quotesLoaders = true)
    {
        if (Threads.Problem is { } stuck) yield return new(HealthProblem.StuckThread, stuck);
        if (FindIncompatibility() is { } incompatibility)
        {
            yield return new(HealthProblem.IncompatibleMember, $"{incompatibility} No data is exchanged with it.");
        }

        if (ForeignNodes?.Problem is { } foreignNode)
        {
            yield return new(
                HealthProblem.ForeignNode,
                $"{foreignNode} No data is exchanged with it. Check the cluster name and the configured addresses.");
        }

        if (CountPendingRemovals() is > 0 and var pending)
        {
            yield return new(
                HealthProblem.PendingRemovals,
                $"Failed removals that wait for their replay: {pending}. Other instances can serve the removed entries "
                + "until this instance reaches the cluster, so keep it running.");
        }

        if (DescribeRefusedUpdates() is { } refused) yield return new(HealthProblem.RefusedUpdates, refused);
        if (members.Problem is { } membership)
        {
            yield return new(IsCutOff ? HealthProblem.CutOff : HealthProblem.Membership, membership);
        }

        if (HasRingMismatch)
        {
            yield return new(
                HealthProblem.RingMismatch,
                "Other nodes use a different member list, so reads can be stale. Give every node the same list.");
        }

        if (source.Statistics.LinksDown is > 0 and var count)
        {
            string message = count == 1
                ? "One member cannot be reached. Fallback nodes serve its keys."
                : $"{count} members cannot be reached. Fallback nodes serve their keys.";
            if (node.IsClient)
            {
                message = $"This client cannot reach {count} of its servers, and its log says why. Requests for their "
                    + "keys fail as long as the other servers reach them. Check that they are running. Behind NAT or "
                    + "in containers, each server needs its own forwarded port in Servers, or a reachable --advertise "
                    + "address.";
            }

            yield return new(HealthProblem.UnreachableMembers, message);
        }

        if (source.ReplicaMonitor.Problem is { } replicas) yield return new(HealthProblem.MissingReplicas, replicas);
        foreach (LocalGroup group in groups.All)
        {
            // A slow origin fails no read, so only the reports of the whole cluster mention it.
            if (group.OriginState is not { Fault: not OriginFault.Slow } origin) continue;
            if (group.Parent?.OriginState is { Fault: not OriginFault.Slow }) continue;
            if (!quotesLoaders) origin = origin with { Reason = "" };
            LocalGroup named = group.Parent ?? group;
            yield return OriginJudge.Describe(named.Name, named.Options.OriginName, origin);
        }

        if (groups.Problem is { } settings) yield return new(HealthProblem.Groups, settings);
        string? copies = Find(group => group.UnstoredCopies.Problem).FirstOrDefault();
        if (copies is not null) yield return new(HealthProblem.UnstoredCopies, copies);
        if (_droppedEntries.Problem is { } dropped) yield return new(HealthProblem.DroppedEntries, dropped);
        string? fullGroup = Find(group => group.FullGroupMonitor.Problem).FirstOrDefault();
        if (fullGroup is not null) yield return new(HealthProblem.FullGroup, fullGroup);
        if (source.LinkMonitor.Problem is { } slow) yield return new(HealthProblem.SlowMember, slow);
        foreach (string limit in Refusals.Problems) yield return new(HealthProblem.ConnectionLimit, limit);
    }

    /// <summary>Updates the monitors, and logs their changes. The node calls this method once per second.</summary>
    public void Check()
    {
        NodeStatistics now = source.Statistics;
        _log.Check(now, views.Current.RingChecksum, views.Current.TakeRingMismatch(), node.Time.Now);
        _log.LogStuckThread(Threads.Problem);
        if (!IsCutOff) _log.LogRefusedUpdates(DescribeRefusedUpdates());
        _droppedEntries.Check(now.Migration.EntriesDropped, node.Time.Now);
        members.Check();
        source.ReplicaMonitor.Check();
        if (views.LocalState.StartGate.IsOpen) HasFinishedJoining(); // Records the import even if no probe asks.
        if (slots.HasStarted && !IsLeaving) _log.LogImportProgress(now.Migration.SlotsImporting);
    }

    private string? FindIncompatibility() => views.Current.Links
        .Select(link => link.Incompatibility)
        .Append(ForeignNodes?.Incompatibility)
        .FirstOrDefault(incompatibility => incompatibility is not null);

    private string? DescribeRefusedUpdates()
    {
        SlotStates states = views.Current.States;
        if (states.BlockedUpdates is not { } blocked || states.IsCutOff) return null;
        if (blocked.Refused.IsEmpty)
        {
            return "This node holds back updates of some keys after an outage, until it has exchanged the missed "
                + "writes with the member that served them.";
        }

        string silent = string.Join(", ", states.Awaited.Names.Where(name => states.FindPeer(name)?.IsUp is false));
        return blocked.IsBelowMinimum
            ? $"This node refuses all updates, because it is below {node.DescribeOption("MinMembers")}. "
                + $"That ends when a member returns, exits or joins. Silent members: {silent}."
            : "This node refuses updates of the keys that it has taken over. That ends when their owner returns, "
                + $"exits, or has answered no member for {Quantity.FormatDuration(UpdateFailoverTimeout)}. "
                + $"Silent members: {silent}.";
    }

    private IEnumerable<string> Find(Func<LocalGroup, string?> problem) => groups.All.Select(problem).OfType<string>();

    private int CountPendingRemovals() => groups.All.Sum(group => group.Invalidator.PendingRemovals.Count);
}
