using Pinyon.Analysis;
using Pinyon.Diagnostics;
using Pinyon.Groups;
using Pinyon.Membership.Gossip;
using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.Replication;
using Pinyon.Store;
using Pinyon.Views;

namespace Pinyon.Reports;

/// <summary>Reads the counters of a node's components.</summary>
internal sealed class NodeStatisticsSource(
    SharedBudget memory,
    MessageBudgets budgets,
    GroupRegistry groups,
    SlotCoordinator slots,
    ViewPublisher views,
    NodeContext node) : INodeStatisticsSource
{
    /// <summary>Reads the peer port's statistics. Null while the node has no peer port.</summary>
    public Func<PeerPortStatistics>? ReadPeerPort { get; set; }

    public required SlowLinkMonitor LinkMonitor { get; init; }

    public required ReplicaMonitor ReplicaMonitor { get; init; }

    /// <inheritdoc/>
    public NodeStatistics Statistics => new()
    {
        BudgetBytes = memory.Bytes,
        PeerCalls = node.Counters.PeerCalls.Value,
        PeerErrors = node.Counters.PeerErrors.Value,
        PeerRequests = node.Counters.PeerRequests.Value,
        RingMismatches = node.Counters.RingMismatches.Value,
        Redirects = node.Counters.Redirects.Value,
        WritesPastDeadline = node.Counters.WritesPastDeadline.Value,
        LeasesLost = views.LeasesLost,
        LeaseWaits = node.Counters.LeaseWaits.Value,
        LockWaits = node.Counters.LockWaits.Value,
        TransactionRestarts = node.Counters.TransactionRestarts.Value,
        ClocksAhead = node.Clock.TimesAhead,
        LinksOpen = views.Current.CountLinks(LinkState.Open),
        LinksDown = views.Current.CountLinks(LinkState.Down),
        LinksSlow = LinkMonitor.SlowLinks.Count,
        LinksUnused = views.Current.CountLinks(LinkState.New),
        IsCutOff = views.Current.States.IsCutOff,
        MembershipErrors = node.Counters.MembershipErrors.Value,
        Messages = budgets.Statistics,
        PeerPort = ReadPeerPort?.Invoke() ?? default,
        Migration = slots.Statistics,
        UnderReplicatedSlots = ReplicaMonitor.UnderReplicatedSlots,
        Gossip = (views.Membership as GossipMembership)?.Statistics ?? default,
    };

    /// <inheritdoc/>
    IEnumerable<KeyValuePair<string, GroupStatistics>> INodeStatisticsSource.Groups =>
        groups.All.Select(localGroup => KeyValuePair.Create(localGroup.Name, localGroup.Statistics));

    /// <inheritdoc/>
    IEnumerable<PatternCount> INodeStatisticsSource.PatternCounts =>
        groups.All.SelectMany(localGroup => PatternMetrics.Read(localGroup.Name, localGroup.Analyzer));
}
