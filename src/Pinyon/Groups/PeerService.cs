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
/// Dispatches requests from other members to the same read and write paths that local callers use. A request for a key
/// is served or redirected, but never forwarded.
/// </summary>
/// <param name="groups">This node's groups, by name.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="gives">Migrates slots from this node to their new owners.</param>
/// <param name="takes">Imports the slots that are assigned to this node.</param>
/// <param name="budget">The message budget from which a reply's bytes are reserved before values are copied.</param>
/// <param name="node">The node's shared clocks, counters and logger.</param>
internal sealed class PeerService(
    FrozenDictionary<string, GroupOwner> groups,
    ViewPublisher views,
    SlotGives gives,
    SlotTakes takes,
    MessageBudget budget,
    NodeContext node)
    : IPeerHandler
{
    /// <summary>
    /// The metric tag for requests that name a group that this node does not have. A fixed value prevents remote
    /// senders from creating arbitrary tag values.
    /// </summary>
    private const string UnknownGroup = "unknown";

    private const int MaxLoggedName = 100;

    private readonly PeerReads _reads = new(budget, node);

    public required Channels Channels { get; init; }

    public PeerHello Hello => node.Hello;

    public IEnumerable<PeerFloors> Floors => node.Floors.All;

    public void Cleared(PeerFloors floors) => node.Floors.Raise(floors);

    public async ValueTask<PeerReply> AnswerAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        // Resolve the view and the group once for the whole request.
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
        // Report ring checksum 0 until this node has started to join, so that other members continue to use its
        // fallback nodes.
        ulong ring = takes.HasBegun ? view.Ring : 0;
        return new PeerReply(ring, node.Clock.Now, results, lease.Number, lease.Milliseconds)
        {
            Share = share,
            Threads = request.Operation is PeerOperation.Load ? group?.LoadThreads : null,
        };
    }

    // Builds the results for a group that this node does not have. Keys that another member owns are still redirected,
    // because members can have different groups and the owner may have this one.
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

    // Applies a clear or a tag removal. If the sender's ring differs, the sender may not know every member that has
    // slots, so this node also relays the request to all members in its own view.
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

    // Serves an explain or touch request. Explain results list the lease holders and can be large, so the reply is
    // limited in size and charged to the message budget.
    private async ValueTask<(PeerResult[] Results, BudgetShare Share)> TellAsync(
        GroupOwner group, ClusterView view, PeerRequest request, CancellationToken cancellationToken)
    {
        var results = new PeerResult[request.Items.Length];
        long bytes = 0;
        for (int i = 0; i < results.Length; i++)
        {
            CacheKey key = request.Items[i].Key;
            if (IsMoved(view, request, key, out PeerResult moved))
            {
                results[i] = moved;
            }
            else if (bytes >= PeerReads.FullReply)
            {
                results[i] = new PeerResult(PeerStatus.NotSent);
            }
            else
            {
                results[i] = request.Operation is PeerOperation.Touch ? group.Touch(key) : group.Explain(key);
            }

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
