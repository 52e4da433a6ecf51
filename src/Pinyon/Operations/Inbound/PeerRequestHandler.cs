using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Groups;
using Pinyon.KeyEvents;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Migration;
using Pinyon.NearCaching.Leases;
using Pinyon.PubSub;
using Pinyon.Reports;
using Pinyon.Requests;

namespace Pinyon.Operations.Inbound;

/// <summary>
/// Dispatches requests from other members to the same read and write paths that local callers use. A request for a key
/// is served or redirected, but never forwarded.
/// </summary>
/// <param name="groups">The groups that this node stores.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="slots">Decides which slots this node serves.</param>
/// <param name="budget">The message budget from which a reply's bytes are reserved before values are copied.</param>
/// <param name="node">The node's shared clocks, counters and logger.</param>
internal sealed class PeerRequestHandler(
    GroupRegistry groups,
    ViewPublisher views,
    SlotCoordinator slots,
    MessageBudget budget,
    NodeContext node)
    : IPeerHandler
{
    /// <summary>
    /// The metric tag for requests that name a group that this node does not have. A fixed value prevents remote
    /// senders from creating arbitrary tag values.
    /// </summary>
    private const string UnknownGroup = "unknown";

    private readonly PeerReadHandler _readHandler = new(budget, node);
    private readonly PeerTransactionHandler _transactionHandler = new(budget);

    public required PubSubService Channels { get; init; }

    public required KeyEventHub KeyEvents { get; init; }

    public required MemberReporter Reporter { get; init; }

    public PeerHello Hello => node.Hello;

    public IEnumerable<GroupWatermarks> Watermarks => node.Watermarks.All;

    public IGroupExchange Groups => groups;

    public void OnWatermarksReceived(GroupWatermarks watermarks)
    {
        // Create the group if necessary, because the watermarks may precede the entries of a migration.
        if (groups.FindOrCreate(watermarks.Group) is not null) node.Watermarks.Raise(watermarks);
    }

    public async ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        // Resolve the view and the group once for the whole request.
        ClusterView view = views.Current;
        LocalGroup? group = groups.Find(request.Group)
            ?? (request.Operation.NeedsStorage() ? groups.FindOrCreate(request.Group) : null);
        group?.AssignSlots(request.Items);
        if (request.Header.FallbackRank > 0) group?.PrepareFallback(request.Items);
        node.Counters.PeerRequests.Add(1);
        using RequestMeasurement? watch = node.Meter.StartPeerRequest(
            request.Operation, group?.Name ?? UnknownGroup, request.Header.TraceParent);
        node.Clock.Observe(request.Header.Clock);
        if (request.Header.RingChecksum != view.RingChecksum && request.Header.RingChecksum != 0)
        {
            node.Counters.RingMismatches.Add(1);
        }

        GrantedLease? readLease = view.FindReadLease(request.Header);
        views.ReadLeases.BeginRequest(readLease, request);
        (PeerResult[] results, BudgetReservation share) = request.Operation switch
        {
            PeerOperation.RenewReadLease => ([], BudgetReservation.None),
            PeerOperation.ProbeMembers =>
                (FallbackWritePolicy.StartProbingMembers(view, request), BudgetReservation.None),
            PeerOperation.ExchangeSlotStatus => ([await slots.HandleAsync(request)], BudgetReservation.None),
            PeerOperation.Publish => (await Channels.HandleAsync(request), BudgetReservation.None),
            PeerOperation.CountSubscribers => (Channels.Collector.HandleCount(request), BudgetReservation.None),
            PeerOperation.ListSubscriptions =>
                await Channels.Collector.HandleListAsync(request, budget, cancellationToken),
            PeerOperation.WatchKeys => (KeyEvents.HandleWatches(request), BudgetReservation.None),
            PeerOperation.ReportChanges => (KeyEvents.Watcher.Handle(group, request), BudgetReservation.None),
            PeerOperation.GetReport => await Reporter.HandleAsync(request, budget, cancellationToken),
            _ when group is null => (HandleUnknownGroup(view, request), BudgetReservation.None),
            PeerOperation.Get or PeerOperation.Load =>
                await _readHandler.HandleAsync(group, view, request, readLease, cancellationToken),
            PeerOperation.Invalidate => (InvalidateNearCache(group, request), BudgetReservation.None),
            PeerOperation.AnnounceRemoval =>
                ([new PeerResult(group.Invalidator.Announce(request.Items[0]))], BudgetReservation.None),
            PeerOperation.ReportReads => (group.ReceiveReadReport(request), BudgetReservation.None),
            PeerOperation.DropEntries => ([await group.DropEntriesAsync(request)], BudgetReservation.None),
            PeerOperation.Explain or PeerOperation.Touch =>
                await ReadMetadataAsync(group, view, request, cancellationToken),
            PeerOperation.Scan => await ScanAsync(group, request, cancellationToken),
            _ when request.Operation.IsTransaction() =>
                await _transactionHandler.HandleAsync(group, request, cancellationToken),
            _ when request.Operation.IsLoadLeaseOperation() =>
                (await group.LoadLeases.HandleAsync(request, cancellationToken), BudgetReservation.None),
            _ when request.Operation.IsBroadcast() =>
                (await ClearAsync(group, request, cancellationToken), BudgetReservation.None),
            _ => (await group.Writes.WriteAsync(request, cancellationToken), BudgetReservation.None),
        };

        // Let the invalidations of a write reach the sender's tracking clients before the write's reply does.
        if (KeyEvents.Grantor.IsActive && request.Operation.IsWrite() && !request.Operation.IsUrgent())
        {
            await KeyEvents.Grantor.WaitForDeliveryAsync();
        }

        ReadLeaseGrant lease = views.ReadLeases.EndRequest(readLease, request);
        if (watch is not null) watch.Result = RequestMeasurement.Answered;
        // Reply with a ring checksum of 0, which means "not joined yet", until this node has started to join the
        // cluster. Other members then keep sending the requests for this node's slots to fallback nodes.
        ulong ring = slots.HasStarted ? view.RingChecksum : 0;
        return new PeerReply(ring, node.Clock.Now, results, lease.Number, lease.Milliseconds)
        {
            Reservation = share,
            LoadScheduler = request.Operation is PeerOperation.Load ? group?.LoaderScheduler : null,
        };
    }

    // Builds the results for a request that names a group that this node cannot store. A key that another member owns
    // gets a redirect instead of "no such group", because that member may have the group.
    private PeerResult[] HandleUnknownGroup(ClusterView view, PeerRequest request) =>
        [.. request.Items.Select(item =>
            request.Operation.IsForOwner() && IsMoved(view, request, item.Key, out PeerResult moved)
                ? moved
                : new PeerResult(PeerStatus.NoSuchGroup))];

    private static PeerResult[] InvalidateNearCache(LocalGroup group, PeerRequest request)
    {
        group.NearCache?.Invalidate(request);
        return [.. request.Items.Select(_ => new PeerResult(PeerStatus.Found))];
    }

    // Applies a clear, or a removal by tag or prefix, and forwards it to the members that the sender may have missed.
    private async ValueTask<PeerResult[]> ClearAsync(
        LocalGroup group, PeerRequest request, CancellationToken cancellationToken)
    {
        PeerResult[] results = await group.Writes.WriteAsync(request, cancellationToken);
        return [await new Broadcaster(group, views, node).RelayIfNeededAsync(request, results[0], cancellationToken)];
    }

    // Serves an explain or touch request. An explain result lists the members that cache the key and can be large, so
    // the reply is limited in size and counted against the memory budget for replies.
    private async ValueTask<(PeerResult[] Results, BudgetReservation Share)> ReadMetadataAsync(
        LocalGroup group, ClusterView view, PeerRequest request, CancellationToken cancellationToken)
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
            else if (bytes >= PeerReadHandler.MaxReplyBytes)
            {
                results[i] = new PeerResult(PeerStatus.NotSent);
            }
            else
            {
                results[i] = request.Operation is PeerOperation.Touch ? group.Touch(key) : group.Explain(key);
            }

            bytes += results[i].Bytes + (results[i].ContentType?.Length ?? 0);
            if (BatchYield.IsDueAfter(i) && await BatchYield.YieldAsync(cancellationToken))
            {
                throw new OperationCanceledException(cancellationToken);
            }
        }

        return await budget.ReserveAsync(bytes, request.BudgetTimeout, cancellationToken) is { } share
            ? (results, share)
            : ([.. results.Select(_ => new PeerResult(PeerStatus.Busy))], BudgetReservation.None);
    }

    private async ValueTask<(PeerResult[] Results, BudgetReservation Share)> ScanAsync(
        LocalGroup group, PeerRequest request, CancellationToken cancellationToken)
    {
        PeerResult result = await group.Scans.HandleAsync(request);
        if (result.Page is not { } page) return ([result], BudgetReservation.None);

        long bytes = page.Keys.Sum(static key => (long)key.Length) + page.Entries.Sum(static entry => entry.Bytes);
        return await budget.ReserveAsync(bytes, request.BudgetTimeout, cancellationToken) is { } share
            ? ([result], share)
            : ([new PeerResult(PeerStatus.Busy)], BudgetReservation.None);
    }

    private bool IsMoved(ClusterView view, PeerRequest request, in CacheKey key, out PeerResult moved)
    {
        if (!view.ShouldRedirect(key.Slot, request.Header, out moved)) return false;
        node.Counters.Redirects.Add(1);
        return true;
    }
}
