using System.Collections.Frozen;
using Pinyon.Cluster;
using Pinyon.Cluster.Leases;
using Pinyon.Handoff;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Peers.Budget;
using Pinyon.Peers.Details;

namespace Pinyon.Groups;

/// <summary>
/// Answers what other members ask, through the same read and write as this node's callers. What it is asked for a key
/// is never sent on (R1).
/// </summary>
/// <param name="groups">The groups of this node.</param>
/// <param name="views">The cluster.</param>
/// <param name="gives">Slots that this node has, and others shall own.</param>
/// <param name="takes">Slots that this node shall own.</param>
/// <param name="budget">Counts the bytes of replies before they are copied.</param>
/// <param name="node">This node.</param>
internal sealed class PeerService(
    FrozenDictionary<string, GroupOwner> groups,
    ViewPublisher views,
    SlotGives gives,
    SlotTakes takes,
    MessageBudget budget,
    NodeContext node)
    : IPeerHandler
{
    /// <summary>What measurements call a group that this node does not have: strangers must not choose tags.</summary>
    private const string UnknownGroup = "unknown";

    private const int MaxLoggedName = 100;

    private readonly PeerReads _reads = new(budget, node);

    public required Channels Channels { get; init; }

    public PeerHello Hello => node.Hello;

    public IEnumerable<PeerFloors> Floors => node.Floors.All;

    public void Cleared(PeerFloors floors) => node.Floors.Raise(floors);

    public async ValueTask<PeerReply> AnswerAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        // The group is looked up here, once.
        ClusterView view = views.Current;
        GroupOwner? group = groups.GetValueOrDefault(request.Group);
        node.Counters.PeerRequests.Add(1);
        using RequestWatch? watch = node.Meter.Answer(
            request.Operation, group?.Name ?? UnknownGroup, request.Header.Trace);
        node.Clock.Observe(request.Header.Clock);
        if (request.Header.Ring != view.Ring && request.Header.Ring != 0) node.Counters.OtherRings.Add(1);

        GrantedLease? holder = views.Leases.Begin(view, request);
        (PeerResult[] results, BudgetShare share) = request.Operation switch
        {
            PeerOperation.Renew => ([], BudgetShare.None),
            PeerOperation.Take => (
                [await gives.AnswerAsync(request) with { Version = takes.Instance }], BudgetShare.None),
            PeerOperation.Give => ([await takes.AnswerAsync(request)], BudgetShare.None),
            PeerOperation.Publish => ([await Channels.AnswerAsync(request.Items[0])], BudgetShare.None),
            _ when group is null => (WithoutGroup(view, request), BudgetShare.None),
            PeerOperation.Get or PeerOperation.Load =>
                await _reads.AnswerAsync(group, view, request, holder, cancellationToken),
            PeerOperation.Revoke => (Revoke(group, request), BudgetShare.None),
            PeerOperation.Explain or PeerOperation.Touch => await TellAsync(group, view, request, cancellationToken),
            PeerOperation.Scan => await ScanAsync(group, view, request, cancellationToken),
            _ when request.Operation.IsOfRight() =>
                ([await group.Rights.AnswerAsync(request, cancellationToken)], BudgetShare.None),
            _ when request.Operation.IsForAll() =>
                (await ClearAsync(group, view, request, cancellationToken), BudgetShare.None),
            _ => (await group.Writes.WriteAsync(request, cancellationToken), BudgetShare.None),
        };
        LeaseGrant lease = views.Leases.End(holder, request);
        if (watch is not null) watch.Result = RequestWatch.Answered;
        ulong ring = takes.HasBegun ? view.Ring : 0;   // so that others go on asking its stand-ins (R6)
        return new PeerReply(ring, node.Clock.Now, results, lease.Number, lease.Milliseconds)
        {
            Share = share,
            Threads = request.Operation is PeerOperation.Load ? group?.LoadThreads : null,
        };
    }

    // Members may have different groups: the owner may have this one.
    private PeerResult[] WithoutGroup(ClusterView view, PeerRequest request)
    {
        if (view.Self.Weight > 0)
        {
            string name = request.Group[..Math.Min(request.Group.Length, MaxLoggedName)];
            node.Counters.LastMissingGroup = Uri.EscapeDataString(name);
            node.Counters.MissingGroups.Add(1);
        }

        return [.. request.Items.Select(item =>
            request.Operation.IsForOwner() && IsMoved(view, request, item.Key, out PeerResult moved)
                ? moved
                : new PeerResult(PeerStatus.NoSuchGroup))];
    }

    private static PeerResult[] Revoke(GroupOwner group, PeerRequest request)
    {
        group.Copies?.Revoke(request);
        return [.. request.Items.Select(_ => new PeerResult(PeerStatus.Found))];
    }

    // The sender may not know yet of a member that already holds slots. So while two members see different rings, what
    // one of them clears goes to all that the other one knows, too.
    private async ValueTask<PeerResult[]> ClearAsync(
        GroupOwner group, ClusterView view, PeerRequest request, CancellationToken cancellationToken)
    {
        PeerResult[] results = await group.Writes.WriteAsync(request, cancellationToken);
        bool hasHighest = request.Items[0].State is not null;
        if (hasHighest && !request.Header.Final && request.Header.Ring != view.Ring)
        {
            await new MemberCalls(group, views, node).PassOnAsync(request, cancellationToken);
        }

        return results;
    }

    // Explains or touches. Answers to explain name the holders of copies, which may fill a reply.
    private async ValueTask<(PeerResult[] Results, BudgetShare Share)> TellAsync(
        GroupOwner group, ClusterView view, PeerRequest request, CancellationToken cancellationToken)
    {
        var results = new PeerResult[request.Items.Length];
        long bytes = 0;
        for (int i = 0; i < results.Length; i++)
        {
            CacheKey key = request.Items[i].Key;
            results[i] = IsMoved(view, request, key, out PeerResult moved) ? moved
                : bytes >= PeerReads.FullReply ? new PeerResult(PeerStatus.NotSent)
                : request.Operation is PeerOperation.Touch ? group.Touch(key)
                : group.Explain(key);
            bytes += results[i].Value.Length;
            if (ItemTurns.EndsAt(i) && await ItemTurns.NextAsync(cancellationToken))
            {
                throw new OperationCanceledException(cancellationToken);
            }
        }

        return await budget.EnterAsync(bytes, request.Patience, cancellationToken) is { } share
            ? (results, share)
            : ([.. results.Select(_ => new PeerResult(PeerStatus.Busy))], BudgetShare.None);
    }

    private async ValueTask<(PeerResult[] Results, BudgetShare Share)> ScanAsync(
        GroupOwner group, ClusterView view, PeerRequest request, CancellationToken cancellationToken)
    {
        PeerPage page = group.Keys.Step(view, request.Items[0].Scan!);
        long bytes = page.Keys.Sum(static key => (long)key.Length);
        return await budget.EnterAsync(bytes, request.Patience, cancellationToken) is { } share
            ? ([new PeerResult(PeerStatus.Found) { Page = page }], share)
            : ([new PeerResult(PeerStatus.Busy)], BudgetShare.None);
    }

    private bool IsMoved(ClusterView view, PeerRequest request, in CacheKey key, out PeerResult moved)
    {
        if (!view.IsMoved(key.Slot, request.Header, out moved)) return false;
        node.Counters.Moved.Add(1);
        return true;
    }
}
