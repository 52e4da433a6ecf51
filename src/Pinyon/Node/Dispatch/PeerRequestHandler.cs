using System.Runtime.CompilerServices;
using Pinyon.Diagnostics;
using Pinyon.Groups;
using Pinyon.Invalidation;
using Pinyon.KeyEvents;
using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.Operations;
using Pinyon.PubSub;
using Pinyon.ReadLeases;
using Pinyon.Replication;
using Pinyon.Reports;
using Pinyon.Views;

namespace Pinyon.Dispatch;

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
    MemoryBudget budget,
    NodeContext node)
    : IPeerHandler
{
    /// <summary>
    /// The metric tag for requests that name a group that this node does not have. A fixed value prevents remote
    /// senders from creating arbitrary tag values.
    /// </summary>
    private const string UnknownGroup = "unknown";

    public required PubSubService Channels { get; init; }

    public required KeyEventHub KeyEvents { get; init; }

    public required MemberReporter Reporter { get; init; }

    public required ReplicaConfirmer Confirmer { get; init; }

    public PeerHello Hello => views.LocalState.Hello;

    public IEnumerable<GroupWatermarks> Watermarks => groups.Watermarks;

    public IGroupExchange Groups => groups;

    public void OnWatermarksReceived(GroupWatermarks watermarks)
    {
        // Create the group if necessary, because the watermarks may precede the entries of a migration.
        groups.FindOrCreate(watermarks.Group)?.Invalidator.Raise(watermarks);
    }

    public IDisposable AcceptMember(string name, Action test) =>
        views.LocalState.InboundConnections.Add(name, test, () => views.Current.FindLink(name)?.OnInboundClosed());

    public IClientNodeSession AcceptClient(string name, IPeer client) =>
        new ClientNodeSession(this, views.Clients, views.Clients.Add(name, client));

    public ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken) =>
        HandleAsync(request, client: null, cancellationToken);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<PeerReply> HandleAsync(
        PeerRequest request, ClientNodeLink? client, CancellationToken cancellationToken)
    {
        // Resolve the view and the group once for the whole request.
        ClusterView view = views.Current;
        LocalGroup? group = groups.Find(request.Group)
            ?? (request.Operation.NeedsStorage() ? groups.FindOrCreate(request.Group) : null);
        if (group is not null) PeerItem.AssignSlots(request.Items, group.SlotMapping);
        node.Counters.PeerRequests.Add(1);
        using RequestMeasurement? watch = node.Meter.StartPeerRequest(
            request.Operation, group?.Name ?? UnknownGroup, request.Header.TraceParent);
        node.Clock.Observe(request.Header.Clock);
        if (request.Header.RingChecksum != view.RingChecksum && request.Header.RingChecksum != 0)
        {
            node.Counters.RingMismatches.Add(1);
        }

        bool isClientFallback = client is not null && request.Header.FallbackRank > 0 && slots.HasStarted;
        if (isClientFallback && await FallbackWritePolicy.FindReadRefusalsAsync(views, request) is { } refusals)
        {
            return new PeerReply(view.RingChecksum, node.Clock.Now, refusals);
        }

        GrantedReadLease? readLease = view.FindReadLease(request.Header, client);
        ulong leaseNumber = views.ReadLeases.BeginRequest(readLease, request);
        (PeerResult[] results, BudgetReservation share) = group is not null && IsForExecutor(request.Operation)
            ? await ExecuteAsync(group, request, readLease, cancellationToken)
            : await HandleControlMessageAsync(group, view, request, client, cancellationToken);
        if (request.IsFromPreviousRelease) PeerResultMapper.HideFiles(results, request.Operation);

        // Let the invalidations of a write reach the sender's tracking clients before the write's reply does.
        if (KeyEvents.Grantor.IsActive && AppliesClientWrites(request.Operation))
        {
            await KeyEvents.Grantor.WaitForDeliveryAsync();
        }

        ReadLeaseGrant lease = views.ReadLeases.EndRequest(readLease, request, leaseNumber);
        if (watch is not null) watch.Result = RequestMeasurement.Answered;
        // Reply with a ring checksum of 0, which means "not joined yet", until this node has started to join the
        // cluster. Other members then keep sending the requests for this node's slots to fallback nodes.
        // A node that is cut off tells its clients the same. A member would take that for a restart, and would then
        // update this node's keys at once, so members are redirected instead.
        ulong ring = slots.HasStarted && (client is null || !view.States.IsCutOff) ? view.RingChecksum : 0;
        return new PeerReply(ring, node.Clock.Now, results, lease.Number, lease.Milliseconds)
        {
            Reservation = share,
        };
    }

    // An item that continues its wait for a load has been counted.
    private static int CountNew(PeerItem[] items) => items is [{ IsRepeated: true }, ..]
        ? items.Count(static item => item.ReadOptions is not { LoadTicket: not 0 })
        : items.Length;

    private static bool IsForExecutor(PeerOperation operation) =>
        (operation.NeedsStorage() && !operation.IsBroadcast()) || operation is PeerOperation.ControlTransaction;

    private static bool AppliesClientWrites(PeerOperation operation) =>
        (operation.IsWrite() && !operation.IsUrgent()) || operation is PeerOperation.ControlTransaction;

    private ValueTask<OperationResults> ExecuteAsync(
        LocalGroup group, PeerRequest request, GrantedReadLease? readLease, CancellationToken cancellationToken)
    {
        if (!request.Header.IsSharedFrame) group.Counters.RecordPeerItems(request.Operation, CountNew(request.Items));
        return group.Executor.ExecuteAsync(request, new(budget, StreamsLargeValue: true, readLease), cancellationToken);
    }

    private async ValueTask<OperationResults> HandleControlMessageAsync(
        LocalGroup? group, ClusterView view, PeerRequest request, ClientNodeLink? client, CancellationToken token) =>
        request.Operation switch
        {
            PeerOperation.RenewReadLease => new([]),
            PeerOperation.ProbeMembers => new(FallbackWritePolicy.StartProbingMembers(view, request)),
            PeerOperation.ExchangeSlotStatus => new(await slots.HandleAsync(request)),
            PeerOperation.Publish => new(await Channels.HandleAsync(request)),
            PeerOperation.CountSubscribers => new(Channels.Collector.HandleCount(request)),
            PeerOperation.ListSubscriptions => await Channels.Collector.HandleListAsync(request, budget, token),
            PeerOperation.WatchKeys => new(KeyEvents.HandleWatches(request)),
            PeerOperation.ReportChanges => new(KeyEvents.Watcher.Handle(group, request)),
            PeerOperation.GetReport => await Reporter.HandleAsync(request, budget, token),
            PeerOperation.ConfirmReplicas => new(await Confirmer.HandleAsync(request.Group)),
            PeerOperation.GetTopology => new(views.Clients.HandleHeartbeat(client, request)),
            PeerOperation.UpdateTopology => new(new PeerResult(PeerStatus.Ok)), // Only clients need it.
            PeerOperation.PrepareRemoval or PeerOperation.CommitRemoval =>
                new(new PeerResult(await TagRemovalParticipant.HandleAsync(request, groups.FindOrCreate, views, node))),
            _ when group is null => new(HandleUnknownGroup(view, request)),
            PeerOperation.Invalidate or PeerOperation.InvalidateSlots => new(InvalidateNearCache(group, request)),
            PeerOperation.AnnounceRemoval =>
                new(new PeerResult(await new RemovalAnnouncer(group, views, node).HandleAsync(request))),
            PeerOperation.ReportReads => new(group.ReadReporter.Receive(request)),
            PeerOperation.DropEntries => new(await group.Receiver.DropEntriesAsync(request, group.SlotScanner)),
            PeerOperation.Clear or PeerOperation.RemoveTag or PeerOperation.RemovePrefix =>
                new(await ClearAsync(group, request, token)),
            _ => new(Array.ConvertAll(request.Items, static _ => new PeerResult(PeerStatus.Refused))),
        };

    // Builds the results for a request that names a group that this node cannot store. A key that another member owns
    // gets a redirect instead of "no such group", because that member may have the group.
    private PeerResult[] HandleUnknownGroup(ClusterView view, PeerRequest request) =>
        [.. request.Items.Select(item =>
            request.Operation.IsForOwner() && IsMoved(view, request, item.Key, out PeerResult moved)
                ? moved
                : new PeerResult(PeerStatus.NoSuchGroup))];

    private static PeerResult[] InvalidateNearCache(LocalGroup group, PeerRequest request)
    {
        group.NearCache?.Invalidate(request.Items);
        return [.. request.Items.Select(_ => new PeerResult(PeerStatus.Ok))];
    }

    // Applies a clear, or a removal by tag or prefix, and forwards it to the members that the sender may have missed.
    private async ValueTask<PeerResult[]> ClearAsync(
        LocalGroup group, PeerRequest request, CancellationToken cancellationToken)
    {
        var broadcaster = new Broadcaster(group, views, node);
        PeerResult[] results = await broadcaster.ExecuteLocallyAsync(request, cancellationToken);
        return [await broadcaster.RelayIfNeededAsync(request, results[0], cancellationToken)];
    }

    private bool IsMoved(ClusterView view, PeerRequest request, in CacheKey key, out PeerResult moved)
    {
        if (!view.ShouldRedirect(key.Slot, request.Header, out moved)) return false;
        node.Counters.Redirects.Add(1);
        return true;
    }

    private sealed class ClientNodeSession(PeerRequestHandler handler, ClientNodeRegistry clients, ClientNodeLink link)
        : IClientNodeSession
    {
        public ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken) =>
            handler.HandleAsync(request, link, cancellationToken);

        public void Dispose() => clients.Remove(link);
    }
}
