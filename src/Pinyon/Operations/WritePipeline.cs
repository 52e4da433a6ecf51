using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Replication;

namespace Pinyon.Operations;

/// <summary>
/// Executes the writes to a group on this node, whether they come from local callers, other members or replication. It
/// checks ownership, invalidates near caches, applies the write, replicates it and then acknowledges it.
/// <see cref="TransactionRunner"/> takes the same steps for transactions.
/// </summary>
/// <param name="keyWriter">Applies each write to the local store.</param>
/// <param name="prefetcher">Prefetches the entries of a batch.</param>
/// <param name="valueReceiver">Receives large values into the store.</param>
/// <param name="nearCache">The group's near cache, or null if near caching is disabled.</param>
/// <param name="replicas">Sends applied writes to the group's replicas.</param>
/// <param name="views">The source of the current cluster view and the write barrier.</param>
/// <param name="node">The node's shared counters and state.</param>
internal sealed class WritePipeline(
    KeyWriter keyWriter,
    BatchPrefetcher prefetcher,
    WriteValueReceiver valueReceiver,
    NearCacheCoordinator? nearCache,
    GroupReplicator replicas,
    ViewPublisher views,
    NodeContext node)
{
    // The steps of a write are numbered in WriteAsync, which can wait at each of them. Most writes of local callers
    // need to wait for nothing, or only for replicas. TryWrite and TryStartWrite run the same steps for one such key,
    // without a request. They give up before anything has changed if a step would have to wait or to redirect.

    /// <summary>
    /// Marks an item that was redirected or refused, and is therefore not written. It takes the place of the epoch
    /// number that <see cref="Cluster.Slots.SlotWriteBarrier.Enter"/> returns for the other items.
    /// </summary>
    private const int NotAdmitted = -1;

    /// <summary>Executes a local caller's set, delete or update synchronously, if nothing has to be awaited.</summary>
    /// <returns>False if the write needs <see cref="TryStartWrite"/> or a request. Nothing has then changed.</returns>
    public bool TryWrite(in KeyWrite write, out PeerResult result)
    {
        CacheKey key = write.Item.Key;
        if (MustResumeFirst(write.Operation, write.Item) || !TryBegin(key, out int epoch))
        {
            result = default;
            return false;
        }

        try
        {
            result = keyWriter.Apply(write);
            if (write.Operation.IsApplied(result.Status) && replicas.HasRecipients)
            {
                replicas.ForwardToReplicas(GroupReplicator.ToReplicaWrite(write.Operation, write.Item, result.Version));
            }

            return true;
        }
        finally
        {
            End(key, epoch);
        }
    }

    /// <summary>
    /// Executes a local caller's set, delete or update, if nothing but replicas has to be awaited. The task of a write
    /// that is not applied completes synchronously.
    /// </summary>
    /// <returns>False if the write needs a request. Nothing has then changed.</returns>
    public bool TryStartWrite(PeerOperation operation, in PeerItem item, out ValueTask<PeerResult> write)
    {
        int epoch = NotAdmitted;
        bool hasBegun = !MustResumeFirst(operation, item) && TryEnter(item.Key, out epoch);
        write = hasBegun ? ApplyAndReplicateAsync(operation, item, epoch) : default;
        return hasBegun;
    }

    /// <summary>
    /// Runs steps 1 and 2 for a synchronous write of one key. Afterward, apply the write, pass it to
    /// <see cref="GroupReplicator.ForwardToReplicas"/>, and call <see cref="End"/>.
    /// </summary>
    /// <returns>
    /// False if this node does not serve the key, or the write must wait for a near cache or a replica.
    /// </returns>
    public bool TryBegin(in CacheKey key, out int epoch)
    {
        epoch = NotAdmitted;
        return !replicas.MustWait(key.Slot) && TryEnter(key, out epoch);
    }

    /// <summary>Ends a write that <see cref="TryBegin"/> has begun.</summary>
    public void End(in CacheKey key, int epoch)
    {
        nearCache?.Invalidator.EndWrite(key);
        views.WriteBarrier.Exit(key.Slot, epoch);
    }

    /// <summary>Executes a write request: a set, delete, update, invalidation or replication.</summary>
    /// <returns>One result per item, which shows whether the item was applied, rejected or redirected.</returns>
    /// <exception cref="OperationCanceledException">
    /// The caller cancelled a large batch after some of its items had been applied.
    /// </exception>
    public async ValueTask<PeerResult[]> WriteAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        // If the write was sent to this node as a fallback node, first ping the owner to see whether it is really down.
        if (request.Header.FallbackRank > 0) await FallbackWritePolicy.ProbePredecessorsAsync(views.Current, request);

        // 0. If the value is a large stream, receive it into the store first. The later steps can block other
        //    operations, so they must not wait for a slow sender.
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
        // 1. Check ownership. Redirect each item that this node may not write, and register the others in the write
        //    barrier, which keeps their slots from migrating until the write ends.
        var results = new PeerResult[request.Items.Length];
        int[] epochs = EnterBarrier(request, results, out bool isAnyAdmitted);
        if (!isAnyAdmitted) return results;
        try
        {
            // 2. Remove these keys from other members' near caches, and keep them out until the write ends. If a member
            //    does not reply, wait until its read lease (its permission to use its near cache) expires.
            using NearCacheWriteScope writeScope = await InvalidateNearCachesAsync(request);

            // 3. Apply each item, unless it is now past its deadline or its slot has moved. Cancellation is checked
            //    only at intervals within a large batch, and then skips the remaining items.
            bool isCancelled = false;
            for (int i = 0; i < results.Length; i++)
            {
                prefetcher.Advance(request.Items, i);
                if (epochs[i] == NotAdmitted) continue;
                results[i] = isCancelled
                    ? new PeerResult(PeerStatus.DeadlineExceeded)
                    : Apply(request, request.Items[i], epochs[i], received);
                if (BatchYield.IsDueAfter(i)) isCancelled = await BatchYield.YieldAsync(cancellationToken);
            }

            // 4. Send the write to the replicas. First release the store memory that was reserved for receiving a large
            //    value. Otherwise two owners that replicate large values to each other could each wait for the other's
            //    reservation.
            received?.Dispose();
            if (replicas.HasRecipients) await replicas.ReplicateAsync(request, results);
            if (isCancelled) cancellationToken.ThrowIfCancellationRequested();

            // 5. Acknowledge the write by returning the results. Disposing writeScope then allows other members to put
            //    these keys in their near caches again.
            return results;
        }
        finally
        {
            ExitBarrier(request, epochs);
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<PeerResult> ApplyAndReplicateAsync(PeerOperation operation, PeerItem item, int epoch)
    {
        try
        {
            PeerResult result = keyWriter.Apply(new KeyWrite(operation, item, item.Value.Span));
            if (!operation.IsApplied(result.Status)) return result;

            ulong version =
                await replicas.ReplicateAsync(GroupReplicator.ToReplicaWrite(operation, item, result.Version));
            return result with { Version = version };
        }
        finally
        {
            End(item.Key, epoch);
        }
    }

    private bool MustResumeFirst(PeerOperation operation, in PeerItem item) =>
        operation.DependsOnEntry(item) && views.Current.Coordinator!.IsResuming();

    // Runs steps 1 and 2 for one key, unless this node does not serve the key or another member has cached it. As in
    // EnterBarrier, the view that decides is read after entering the barrier.
    private bool TryEnter(in CacheKey key, out int epoch)
    {
        epoch = NotAdmitted;
        if (!views.Current.IsServing(key.Slot)) return false;

        epoch = views.WriteBarrier.Enter(key.Slot);
        if (views.Current.IsServing(key.Slot) && nearCache?.Invalidator.TryBeginWrite(key) != false) return true;

        views.WriteBarrier.Exit(key.Slot, epoch);
        return false;
    }

    // Registers each item that this node may write in the write barrier, so that its slot cannot migrate during the
    // write, and returns the epochs that are needed to unregister them. The other items get a redirect or a refusal as
    // their result. Invalidations and replicated entries need no ownership, and are not registered.
    private int[] EnterBarrier(PeerRequest request, PeerResult[] results, out bool isAnyAdmitted)
    {
        var epochs = new int[results.Length];
        isAnyAdmitted = !request.Operation.IsForOwner();
        if (isAnyAdmitted) return epochs;

        for (int i = 0; i < epochs.Length; i++)
        {
            int slot = request.Items[i].Key.Slot;
            epochs[i] = views.WriteBarrier.Enter(slot);
            // Read the view only after entering the barrier. A concurrent view change is then either visible here, or
            // waits for this write to finish.
            PeerResult? refusal = FallbackWritePolicy.FindRefusal(views.Current, request, request.Items[i]);
            if (refusal is null)
            {
                isAnyAdmitted = true;
                continue;
            }

            results[i] = refusal.Value;
            views.WriteBarrier.Exit(slot, epochs[i]);
            epochs[i] = NotAdmitted;
            if (results[i].Status is PeerStatus.Moved) node.Counters.Redirects.Add(1);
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
            ? nearCache.BeginBroadcastWriteAsync(request.Items)
            : nearCache.Invalidator.BeginWriteAsync(request.Items);
    }

    private PeerResult Apply(PeerRequest request, in PeerItem item, int epoch, ReceivedValue? received)
    {
        PeerResult result = keyWriter.Apply(new KeyWrite(request.Operation, item, item.Value.Span)
        {
            Request = request,
            Epoch = epoch,
            Received = received?.Uncommitted,
        });
        if (result.Status is PeerStatus.DeadlineExceeded) node.Counters.WritesPastDeadline.Add(1);
        if (result.Status is PeerStatus.Moved && request.Operation.IsForOwner()) node.Counters.Redirects.Add(1);
        return result;
    }
}
