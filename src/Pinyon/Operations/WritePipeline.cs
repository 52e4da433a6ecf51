using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Replication;

namespace Pinyon.Operations;

/// <summary>
/// The write path of a group, used for local callers, requests from other members and replication. A write passes the
/// write barrier, invalidates near caches, is applied, is replicated and is then acknowledged.
/// </summary>
/// <param name="keyWriter">Applies each write to the local store.</param>
/// <param name="valueReceiver">Receives large values into the store.</param>
/// <param name="nearCache">The group's near cache, or null if near caching is disabled.</param>
/// <param name="replicas">Sends applied writes to the group's replicas.</param>
/// <param name="views">The source of the current cluster view and the write barrier.</param>
/// <param name="node">The node's shared counters and state.</param>
internal sealed class WritePipeline(
    KeyWriter keyWriter,
    WriteValueReceiver valueReceiver,
    NearCacheCoordinator? nearCache,
    GroupReplicator replicas,
    ViewPublisher views,
    NodeContext node)
{
    /// <summary>The marker used instead of a write barrier epoch for an item that was redirected or refused.</summary>
    private const int NotAdmitted = -1;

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

        using ReceivedValue value = await valueReceiver.ReceiveAsync(request, cancellationToken);
        return value.Rejection is { } rejection
            ? [rejection]
            : await WriteAsync(value.Request, value, cancellationToken);
    }

    private async ValueTask<PeerResult[]> WriteAsync(
        PeerRequest request, ReceivedValue? received, CancellationToken cancellationToken)
    {
        // 1. Check ownership: each item enters its slot's write barrier, or is redirected. A fallback node first checks
        //    whether the owner is really down.
        if (request.Header is { FallbackRank: > 0, IsFinal: false })
        {
            await FallbackWritePolicy.ProbePredecessorsAsync(views.Current, request);
        }

        var results = new PeerResult[request.Items.Length];
        int[] epochs = EnterBarrier(request, results, out bool isAnyAdmitted);
        if (!isAnyAdmitted) return results;
        try
        {
            // 2. Stop granting near-cache entries for these keys, and invalidate the existing ones. If a lease holder
            //    does not reply, this waits until its read lease expires.
            using NearCacheWriteScope writeScope = await InvalidateNearCachesAsync(request);

            // 3. Apply each item, unless it is now past its deadline or its slot has moved. Cancellation is checked
            //    only at intervals within a large batch, and then skips the remaining items.
            bool isCancelled = false;
            for (int i = 0; i < results.Length; i++)
            {
                if (epochs[i] == NotAdmitted) continue;
                results[i] = isCancelled
                    ? new PeerResult(PeerStatus.DeadlineExceeded)
                    : Apply(request, request.Items[i], epochs[i], received);
                if (BatchYield.IsDueAfter(i)) isCancelled = await BatchYield.YieldAsync(cancellationToken);
            }

            // 4. Replicate. First release the space reserved for a received large value, so that two owners that
            //    replicate to each other cannot deadlock waiting for that space.
            received?.Dispose();
            if (replicas.NeedsReplication(request)) await replicas.ReplicateAsync(request, results);
            if (isCancelled) cancellationToken.ThrowIfCancellationRequested();

            // 5. Acknowledge by returning the results. Leaving this scope allows near-cache grants for these keys
            //    again.
            return results;
        }
        finally
        {
            ExitBarrier(request, epochs);
        }
    }

    // Enters the write barrier for each item that this node may write, and returns the barrier epochs. Other items get
    // a redirect or a refusal as their result. Broadcasts and replication do not require ownership and skip the
    // barrier.
    private int[] EnterBarrier(PeerRequest request, PeerResult[] results, out bool isAnyAdmitted)
    {
        var epochs = new int[results.Length];
        isAnyAdmitted = !request.Operation.IsForOwner();
        if (isAnyAdmitted) return epochs;

        for (int i = 0; i < epochs.Length; i++)
        {
            int slot = request.Items[i].Key.Slot;
            epochs[i] = views.WriteBarrier.Enter(slot);
            // Read the view only after entering the barrier, so that a concurrent view change waits for this write.
            ClusterView view = views.Current;
            bool isMoved = view.ShouldRedirect(slot, request.Header, out results[i]);
            bool mayWrite = !isMoved && !FallbackWritePolicy.IsRefused(view, request, i, out results[i]);
            bool isRedirected = mayWrite
                && node.IsLeaving
                && FallbackWritePolicy.TryRedirectToNextFallback(view, request, slot, out results[i]);
            if (mayWrite && !isRedirected)
            {
                isAnyAdmitted = true;
                continue;
            }

            views.WriteBarrier.Exit(slot, epochs[i]);
            epochs[i] = NotAdmitted;
            if (isMoved) node.Counters.Redirects.Add(1);
        }

        return epochs;
    }

    private void ExitBarrier(PeerRequest request, int[] epochs)
    {
        if (!request.Operation.IsForOwner()) return;
        for (int i = 0; i < epochs.Length; i++)
        {
            if (epochs[i] != NotAdmitted) views.WriteBarrier.Exit(request.Items[i].Key.Slot, epochs[i]);
        }
    }

    private ValueTask<NearCacheWriteScope> InvalidateNearCachesAsync(PeerRequest request)
    {
        if (nearCache is null) return default;
        return request.Operation.IsBroadcast()
            ? nearCache.Invalidator.BeginWriteAllAsync()
            : nearCache.Invalidator.BeginWriteAsync(request.Items);
    }

    private PeerResult Apply(PeerRequest request, in PeerItem item, int epoch, ReceivedValue? received)
    {
        PeerResult result = keyWriter.Apply(request, item, epoch, received?.Uncommitted);
        if (result.Status is PeerStatus.DeadlineExceeded) node.Counters.WritesPastDeadline.Add(1);
        if (result.Status is PeerStatus.Moved && request.Operation.IsForOwner()) node.Counters.Redirects.Add(1);
        return result;
    }
}
