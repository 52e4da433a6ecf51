using Pinyon.Cluster;
using Pinyon.Copies;
using Pinyon.Peers;
using Pinyon.Peers.Batches;
using Pinyon.Replicas;

namespace Pinyon.Groups.Owned;

/// <summary>
/// The write path of a group, used for local callers, requests from other members and replication. A write passes the
/// write barrier, invalidates near caches, is applied, is replicated and is then acknowledged.
/// </summary>
/// <param name="keys">Applies each write to the local store.</param>
/// <param name="values">Receives large values into the store.</param>
/// <param name="copies">The group's near cache, or null if near caching is disabled.</param>
/// <param name="replicas">Sends applied writes to the group's replicas.</param>
/// <param name="views">The source of the current cluster view and the write barrier.</param>
/// <param name="node">The node's shared counters and state.</param>
internal sealed class GroupWrites(
    KeyWrites keys,
    ReceivedValues values,
    GroupCopies? copies,
    GroupReplicas replicas,
    ViewPublisher views,
    NodeContext node)
{
    /// <summary>The marker used instead of a write barrier epoch for an item that was redirected or refused.</summary>
    private const int NotMine = -1;

    /// <summary>Executes a write request: a set, delete, update, clear, tag removal or replication.</summary>
    /// <returns>One result per item, which shows whether the item was applied, rejected or redirected.</returns>
    /// <exception cref="OperationCanceledException">
    /// The caller cancelled a large batch after some of its items had been applied.
    /// </exception>
    public async ValueTask<PeerResult[]> WriteAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        // 0. If the value is large, first receive it directly into the store, before the write can block other
        //    operations.
        if (request.Items is not [{ Stream: not null }])
        {
            return await WriteAsync(request, received: null, cancellationToken);
        }

        using ReceivedValue value = await values.ReceiveAsync(request, cancellationToken);
        return value.Refusal is { } refusal
            ? [refusal]
            : await WriteAsync(value.Request, value, cancellationToken);
    }

    private async ValueTask<PeerResult[]> WriteAsync(
        PeerRequest request, ReceivedValue? received, CancellationToken cancellationToken)
    {
        // 1. Check ownership: each item enters its slot's write barrier, or is redirected. A fallback node first checks
        //    whether the owner is really down.
        if (request.Header is { StandIn: > 0, Final: false }) await StandIn.AskBeforeAsync(views.Current, request);
        var results = new PeerResult[request.Items.Length];
        int[] epochs = Enter(request, results, out bool isAnyMine);
        if (!isAnyMine) return results;
        try
        {
            // 2. Stop granting near-cache entries for these keys, and invalidate the existing ones. If a lease holder
            //    does not reply, this waits until its read lease expires.
            using CopyWrite write = await BeginAsync(request);

            // 3. Apply each item, unless it is now past its deadline or its slot has moved. Cancellation is checked
            //    only at intervals within a large batch, and then skips the remaining items.
            bool isLeft = false;
            for (int i = 0; i < results.Length; i++)
            {
                if (epochs[i] == NotMine) continue;
                results[i] = isLeft
                    ? new PeerResult(PeerStatus.Late)
                    : Apply(request, request.Items[i], epochs[i], received);
                if (ItemTurns.EndsAt(i)) isLeft = await ItemTurns.NextAsync(cancellationToken);
            }

            // 4. Replicate. First release the space reserved for a received large value, so that two owners that
            //    replicate to each other cannot deadlock waiting for that space.
            received?.Dispose();
            if (replicas.Follow(request)) await replicas.SendAsync(request, results);
            if (isLeft) cancellationToken.ThrowIfCancellationRequested();

            // 5. Acknowledge by returning the results. Leaving this scope allows near-cache grants for these keys
            //    again.
            return results;
        }
        finally
        {
            Exit(request, epochs);
        }
    }

    // Enters the write barrier for each item that this node may write, and returns the barrier epochs. Other items get
    // a redirect or a refusal as their result. Broadcasts and replication do not require ownership and skip the
    // barrier.
    private int[] Enter(PeerRequest request, PeerResult[] results, out bool isAnyMine)
    {
        var epochs = new int[results.Length];
        isAnyMine = !request.Operation.IsForOwner();
        if (isAnyMine) return epochs;

        for (int i = 0; i < epochs.Length; i++)
        {
            int slot = request.Items[i].Key.Slot;
            epochs[i] = views.Gate.Enter(slot);
            // Read the view only after entering the barrier, so that a concurrent view change waits for this write.
            ClusterView view = views.Current;
            bool isMoved = view.IsMoved(slot, request.Header, out results[i]);
            bool mayWrite = !isMoved && !StandIn.IsRefused(view, request, i, out results[i]);
            bool isPassedOn = mayWrite && node.IsLeaving && StandIn.TryNameNext(view, request, slot, out results[i]);
            if (mayWrite && !isPassedOn)
            {
                isAnyMine = true;
                continue;
            }

            views.Gate.Exit(slot, epochs[i]);
            epochs[i] = NotMine;
            if (isMoved) node.Counters.Moved.Add(1);
        }

        return epochs;
    }

    private void Exit(PeerRequest request, int[] epochs)
    {
        if (!request.Operation.IsForOwner()) return;
        for (int i = 0; i < epochs.Length; i++)
        {
            if (epochs[i] != NotMine) views.Gate.Exit(request.Items[i].Key.Slot, epochs[i]);
        }
    }

    private ValueTask<CopyWrite> BeginAsync(PeerRequest request)
    {
        if (copies is null) return default;
        return request.Operation.IsForAll() ? copies.Revoker.BeginAllAsync() : copies.Revoker.BeginAsync(request.Items);
    }

    private PeerResult Apply(PeerRequest request, in PeerItem item, int epoch, ReceivedValue? received)
    {
        PeerResult result = keys.Apply(request, item, epoch, received?.Draft);
        if (result.Status is PeerStatus.Late) node.Counters.Late.Add(1);
        if (result.Status is PeerStatus.Moved && request.Operation.IsForOwner()) node.Counters.Moved.Add(1);
        return result;
    }
}
