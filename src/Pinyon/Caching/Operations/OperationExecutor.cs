using System.Runtime.CompilerServices;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Operations;

/// <summary>
/// Executes the operations on a group's keys on this node, for local callers and for other members alike. An operation
/// completes synchronously unless it must wait for a loader, a near cache, a replica or memory.
/// </summary>
/// <param name="group">The group.</param>
/// <param name="valueReceiver">Receives large values into the store.</param>
/// <param name="views">The source of the current cluster view and the write barrier.</param>
/// <param name="node">The node's shared counters and state.</param>
internal sealed class OperationExecutor(
    LocalGroup group, WriteValueReceiver valueReceiver, ViewPublisher views, NodeContext node)
{
    /// <summary>
    /// How long a miss waits for any prepared removal, in milliseconds. The tags of the value that follows are not
    /// known yet, and it would not be stored if its load began below the removal's watermark.
    /// </summary>
    private const int MaxMissDelay = 5;

    private readonly ReadHandler _reads = new(group, views, node);

    /// <summary>Executes a request by its row in <see cref="PeerOperations"/>.</summary>
    /// <returns>One result per item, which is a redirect if this node does not serve the item's key.</returns>
    /// <exception cref="OperationCanceledException">The caller cancelled. Writes may have been applied.</exception>
    public ValueTask<OperationResults> ExecuteAsync(PeerRequest request, Caller caller, CancellationToken cancellation)
    {
        if (request.Header.IsSharedFrame) return new FrameExecutor(request, caller, group, views, node).ExecuteAsync();
        return group.Watermarks.Prepared.IsEmpty || !request.Operation.IsForOwner() || request.Operation.IsUrgent()
            ? ExecuteNowAsync(request, caller, cancellation)
            : ExecuteAfterRemovalsAsync(request, caller, cancellation);
    }

    /// <summary>Executes a request whose results need no budget, such as this node's part of a clear.</summary>
    public async ValueTask<PeerResult[]> ExecuteAsync(PeerRequest request, CancellationToken cancellation) =>
        (await ExecuteAsync(request, caller: default, cancellation)).Results;

    /// <summary>Answers a read on a node that has not joined its cluster, where every key is missing.</summary>
    /// <param name="item">The item to read.</param>
    /// <param name="loads">Whether the caller runs its own loader afterwards.</param>
    public PeerResult ReadBeforeJoin(in PeerItem item, bool loads) =>
        item.Procedure is null ? new(PeerStatus.NotFound) { IsNotLoaded = loads } : group.Atomic.ReadBeforeJoin(item);

    private async ValueTask<OperationResults> ExecuteAfterRemovalsAsync(
        PeerRequest request, Caller caller, CancellationToken cancellation)
    {
        PreparedRemovals prepared = group.Watermarks.Prepared;
        KeyReader keys = group.KeyReader;
        await prepared.WaitAsync(
            removal => keys.IsAffectedBy(removal, request.Items), PreparedRemoval.MaxWait, node, cancellation);

        bool mayLoad = request.Operation is PeerOperation.Get or PeerOperation.AcquireLoadLease;
        if (mayLoad && !prepared.IsEmpty && Array.Exists(request.Items, item => keys.IsMissing(item.Key)))
        {
            await prepared.WaitAsync(static _ => true, MaxMissDelay, node, cancellation);
        }

        return await ExecuteNowAsync(request, caller, cancellation);
    }

    private ValueTask<OperationResults> ExecuteNowAsync(
        PeerRequest request, Caller caller, CancellationToken cancellation)
    {
        if (request.Header.FallbackRank > 0)
        {
            // A request to a fallback node must not find outdated entries.
            foreach (PeerItem item in request.Items) group.SlotDropper.DropLeftovers(item.Key.Slot);
        }

        return request.Operation switch
        {
            PeerOperation.Get or PeerOperation.Load => _reads.HandleAsync(request, caller, cancellation),
            PeerOperation.ControlTransaction => group.Atomic.ControlAsync(request),
            _ when request.Operation.IsLoadLeaseOperation() => ManageLoadLeasesAsync(request, cancellation),
            _ => RunAsync(request, caller, cancellation),
        };
    }

    /// <summary>Executes a write request. From the first item that has to wait, it needs a sequence.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<PeerResult[]> WriteAsync(
        PeerRequest request, long maxReplyBytes, CancellationToken cancellationToken)
    {
        // 1. As a fallback node, ping the owner to see whether it is really down. Receive a large value into the store
        //    now, because the later steps delay other operations, and so must not wait for a slow sender.
        if (request.Header.FallbackRank > 0) await FallbackWritePolicy.ProbePredecessorsAsync(views.Current, request);
        using ReceivedValue? received = request.Items is [{ Stream: not null }]
            ? await valueReceiver.ReceiveAsync(request, cancellationToken)
            : null;
        if (received?.Rejection is { } rejection) return [rejection];
        request = received?.Request ?? request;

        using var sequence = WriteSequence.Begin(group.NearCache, group.Replicas, views);
        var results = new PeerResult[request.Items.Length];
        bool[]? isRefused = null;
        bool isAdmitted = false;
        var slice = new RequestTimeSlice(request, node.TimeProvider);
        Deadline? deadline = null;
        long replyBytes = 0;
        bool areExecuted = true;
        bool isCancelled = false;
        for (int i = 0; i < results.Length && !isCancelled; i++)
        {
            // 2. Apply each item, unless its deadline has passed or its slot has moved.
            group.KeyReader.Prefetch(request.Items, i);
            if (MustSkip(request.Items[i], areExecuted, replyBytes)) results[i] = new(PeerStatus.Skipped);
            else if (isRefused?[i] is not true) results[i] = RunItem(i);

            // 3. If the item has to wait, admit or redirect all remaining items, and invalidate their copies.
            if (!isAdmitted && MustWait(results[i]))
            {
                isAdmitted = true;
                isRefused = Admit(request, first: i, sequence, results);
                await sequence.InvalidateAsync(request);
                if (results[i].Status is PeerStatus.NeedsSequence or PeerStatus.Locked) results[i] = RunItem(i);
            }

            // 4. Wait for the transaction that has locked a key, or for a worker.
            if (MustWait(results[i]))
            {
                deadline ??= group.Gate.CreateDeadline(request.Header);
                var retry = new Retry(request, i, deadline.Value, sequence, received);
                results[i] = await RetryAsync(retry, results[i], CancellationToken.None);
            }

            areExecuted &= results[i].Status is PeerStatus.Executed;
            replyBytes += results[i].Value.Length;
            if (slice.IsDueAfter(i)) isCancelled = await RequestTimeSlice.YieldAsync(cancellationToken);
        }

        // 5. Replicate. First release the store memory that was reserved for receiving a large value. Otherwise two
        //    owners that replicate large values to each other could each wait for the other's reservation.
        received?.Dispose();
        await sequence.ReplicateAsync();
        for (int i = 0; sequence.HasReissued && i < results.Length; i++) results[i] = sequence.Finish(results[i]);
        if (isCancelled) cancellationToken.ThrowIfCancellationRequested();
        return results;

        PeerResult RunItem(int index) =>
            Run(request, index, isAdmitted ? sequence : null, received, hasRoom: replyBytes < maxReplyBytes);
    }

    private static long CountBytes(in PeerResult result) =>
        result.Value.Length + (result.Detail?.Bytes ?? 0) + (result.ContentType?.Length ?? 0);

    private static bool MustWait(in PeerResult result) =>
        result.Status is PeerStatus.NeedsSequence or PeerStatus.Locked or PeerStatus.TookTooLong;

    private static bool IsReadOnly(in PeerItem item) => item.Procedure is { Kind: ProcedureKind.ReadOnly };

    private static bool MustSkip(in PeerItem item, bool areEarlierExecuted, long earlierBytes) =>
        item.Procedure?.MaxEarlierBytes is { } maxBytes && (!areEarlierExecuted || earlierBytes > maxBytes);

    // Replaces the results for which the message budget has no space. A write must not be reported as not applied.
    private static BudgetReservation DropValues(PeerOperation operation, PeerResult[] results)
    {
        foreach (ref PeerResult result in results.AsSpan())
        {
            if (result.Status is PeerStatus.Executed) result = new PeerResult(PeerStatus.ResultTooLarge);
            else if (!operation.IsWrite()) result = new PeerResult(PeerStatus.Busy);
        }

        return BudgetReservation.None;
    }

    private async ValueTask<OperationResults> ManageLoadLeasesAsync(PeerRequest request, CancellationToken token)
    {
        foreach (PeerItem item in request.Items)
        {
            if (item.Detail is LoadLeaseRelease ended) RecordUnstoredReload(request, item.Key, ended);
        }

        PeerResult[] results = await group.LoadLeases.HandleAsync(request, token);
        for (int i = 0; i < results.Length; i++)
        {
            if (results[i].Status is PeerStatus.Ok && request.Items[i].Detail is LoadLeaseRelease release)
            {
                RecordLeasedLoad(request.Items[i].Key, release.Token, results.Length);
            }
        }

        return new(results);
    }

    // Treats a lease holder's reload that stores nothing like one by this node's loader: a failure starts the backoff
    // and allows stale values, and an uncacheable result removes the old entry. Call it before the waiters are woken.
    private void RecordUnstoredReload(PeerRequest request, in CacheKey key, LoadLeaseRelease release)
    {
        if (views.Current.ShouldRedirect(key.Slot, request.Header, out _)) return;
        if (!group.LoadResults.IsRefreshDue(key)) return;

        if (release.HasFailed)
        {
            group.Origin.RecordFailure(key.Hash, isSlow: false, failedVersion: release.Token);
            group.Events.OnLeasedLoadFailed(key);
        }
        else if (release.ReleasesAllWaiters)
        {
            bool isRemoved;
            using (group.KeyLocks.GetLock(key.Hash).Enter())
            {
                isRemoved = group.LoadResults.RemoveSuperseded(key, release.Token);
            }
            if (!isRemoved) return;

            group.Events.Observer?.OnChanged(key.Bytes.Span, KeyChange.Loaded);
            group.Replicas.ReplicateLoads([new Flight(key, release.Token) { IsStored = true }]);
            RecordOriginSuccess(key, release.Token);
        }
    }

    private void RecordOriginSuccess(in CacheKey key, ulong token)
    {
        if (group.Origin.FailingKeyCount == 0) return;
        group.Origin.RecordSuccess(key.Hash, HybridClock.Between(token, node.Clock.Now));
    }

    // A lease token is this node's clock at the start of the load.
    private void RecordLeasedLoad(in CacheKey key, ulong token, int batchSize) =>
        group.Analyzer.RecordLoad(key.Bytes.Span, HybridClock.Between(token, node.Clock.Now), batchSize);

    // Runs a request, and reserves the memory of its results: an estimate first, because a procedure cannot wait.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<OperationResults> RunAsync(PeerRequest request, Caller caller, CancellationToken token)
    {
        bool isAtomic = request.Operation.IsProcedure();
        long estimate = isAtomic && !caller.IsLocal ? group.Atomic.EstimateReplyBytes(request) : 0;
        using BudgetReservation? reservation = await caller.ReserveAsync(estimate, request.BudgetTimeout, token);
        if (reservation is null) return new([.. request.Items.Select(static _ => new PeerResult(PeerStatus.Busy))]);

        PeerResult[] results = request.Operation switch
        {
            PeerOperation.Scan =>
                [await group.Scans.HandleAsync(request, group.Gate.CreateDeadline(request.Header), token)],
            _ when isAtomic && group.Atomic.TryExecute(request, caller.MaxReplyBytes, out var whole) => await whole,
            _ when request.Operation.IsWrite() => await WriteAsync(request, caller.MaxReplyBytes, token),
            _ => await InspectAsync(request, caller.MaxReplyBytes, token),
        };
        if (request.Items is [{ IsForL1: true } item]) results[0] = _reads.GrantWrittenCopy(caller, item, results[0]);

        long bytes = 0;
        for (int i = 0; i < results.Length; i++) bytes += CountBytes(results[i]);
        if (bytes <= MemoryBudget.MaxUncountedBytes) return new(results);
        reservation.ShrinkTo(bytes);
        if (bytes <= estimate) return new(results, reservation.Transfer());

        reservation.Dispose();
        BudgetReservation? larger = await caller.ReserveAsync(bytes, request.BudgetTimeout, token);
        return new(results, larger ?? DropValues(request.Operation, results));
    }

    // Runs read-only procedures, or reads the metadata of keys.
    private async ValueTask<PeerResult[]> InspectAsync(PeerRequest request, long maxReplyBytes, CancellationToken token)
    {
        var results = new PeerResult[request.Items.Length];
        long replyBytes = 0;
        var slice = new RequestTimeSlice(request, node.TimeProvider);
        Deadline? deadline = null;
        bool areExecuted = true;
        for (int i = 0; i < results.Length; i++)
        {
            results[i] = MustSkip(request.Items[i], areExecuted, replyBytes)
                ? new(PeerStatus.Skipped)
                : Run(request, i, sequence: null, received: null, hasRoom: replyBytes < maxReplyBytes);
            if (MustWait(results[i]))
            {
                deadline ??= group.Gate.CreateDeadline(request.Header);
                results[i] = await RetryAsync(new Retry(request, i, deadline.Value), results[i], token);
            }

            Count(results[i].Status);
            areExecuted &= results[i].Status is PeerStatus.Executed;
            replyBytes += CountBytes(results[i]);
            if (slice.IsDueAfter(i) && await RequestTimeSlice.YieldAsync(token)) token.ThrowIfCancellationRequested();
        }

        return results;
    }

    // Repeats an item whose first attempt has found a key locked, or was too long for a shared thread.
    private async ValueTask<PeerResult> RetryAsync(Retry retry, PeerResult result, CancellationToken token)
    {
        Invariant.Assert(result.Status is not PeerStatus.NeedsSequence, "A waiting write already has its sequence.");
        (PeerRequest request, int index, Deadline deadline, WriteSequence? sequence, ReceivedValue? received) = retry;
        PeerItem item = request.Items[index];
        WriteSequence? writes = IsReadOnly(item) ? null : sequence;
        if (result.Status is PeerStatus.Locked && !DelaysMigration())
        {
            result = await group.Gate.RunInTurnAsync(item, deadline, RunAgain, DelaysMigration);
        }

        if (result.Status is PeerStatus.TookTooLong)
        {
            result = await group.Atomic.RunOnWorkerAsync(request, item, writes, deadline, token);
        }

        // A waiting item delays the migration of all keys that its request writes, for which the lock's holder may be
        // waiting too. The item must then come back in a new request.
        bool mustReturn = result.Status is PeerStatus.Locked && DelaysMigration();
        return mustReturn ? new(PeerStatus.TryAgain, Owner: views.Current.Self) : result;

        bool DelaysMigration() => sequence?.HasLostSlot is true;

        PeerResult RunAgain() => Run(request, index, writes, received, hasRoom: true);
    }

    // An item for whose result the reply has no room does not run.
    private PeerResult Run(
        PeerRequest request, int index, WriteSequence? sequence, ReceivedValue? received, bool hasRoom)
    {
        if (!hasRoom) return new PeerResult(PeerStatus.NotSent);
        bool isWrite = request.Operation.IsWrite() && !IsReadOnly(request.Items[index]);
        return isWrite ? Apply(request, index, sequence, received) : Inspect(request, request.Items[index]);
    }

    private PeerResult Inspect(PeerRequest request, in PeerItem item)
    {
        if (item.Procedure is not null) return group.Atomic.Read(request, item);
        if (views.Current.ShouldRedirect(item.Key.Slot, request.Header, out PeerResult moved)) return moved;
        if (group.Gate.BlocksRead(item.Key.Hash)) return new PeerResult(PeerStatus.Locked);
        return request.Operation is PeerOperation.Touch
            ? group.KeyReader.Touch(item.Key)
            : group.Inspector.Explain(item.Key);
    }

    // Returns which items are refused, or null if none is.
    private bool[]? Admit(PeerRequest request, int first, WriteSequence sequence, PeerResult[] results)
    {
        bool[]? isRefused = null;
        for (int i = first; i < results.Length && !request.Operation.IsBroadcast(); i++)
        {
            ref readonly PeerItem item = ref request.Items[i];
            if (IsReadOnly(item)) continue;
            CacheKey key = item.Key;
            ReadOnlySpan<CacheKey> keys = item.Procedure?.Keys ?? new ReadOnlySpan<CacheKey>(in key);
            if (request.Operation is PeerOperation.Replicate)
            {
                sequence.AdmitCopy(key);
            }
            else if (!sequence.TryAdmit(keys, out ClusterView view))
            {
                bool hasSeveralOwners = view.IsServing(key.Slot) && !view.IsServingAll(keys);
                results[i] = hasSeveralOwners
                    ? new PeerResult(PeerStatus.SeveralOwners)
                    : FallbackWritePolicy.CreateRefusal(view, request, key.Slot);
                Count(results[i].Status);
                (isRefused ??= new bool[results.Length])[i] = true;
            }
        }

        return isRefused;
    }

    private PeerResult Apply(PeerRequest request, int index, WriteSequence? sequence, ReceivedValue? received)
    {
        ref readonly PeerItem item = ref request.Items[index];
        var write = new KeyWrite(request.Operation, item)
        {
            Request = request,
            Sequence = sequence,
            Received = received?.Value,
        };
        if (item.Procedure is not null) write.Result = group.Atomic.Write(request, item, sequence);
        else if (request.Operation.IsBroadcast()) write.Result = ApplyBroadcast(write);
        else if (request.Operation is PeerOperation.SetWithLoadLease) ApplyLoad(ref write);
        else group.KeyWriter.Apply(ref write);

        bool isImport = item.Type is not EntryType.String && request.Operation is PeerOperation.Set;
        if (isImport && write.Status is PeerStatus.Stored) group.Atomic.OnImported(item);
        Count(write.Status);
        return write.Result;
    }

    // A clear, or a removal by tag or prefix, always needs a sequence to invalidate the group's copies.
    private PeerResult ApplyBroadcast(in KeyWrite write) => write.Sequence is null
        ? new PeerResult(PeerStatus.NeedsSequence)
        : group.Invalidator.Apply(write.Operation, write.Item, write.NotAfter);

    private void ApplyLoad(ref KeyWrite write)
    {
        group.KeyWriter.ApplyLoad(ref write);
        if (write.Status is not PeerStatus.Stored) return;
        RecordOriginSuccess(write.Item.Key, write.Version);
        RecordLeasedLoad(write.Item.Key, write.Version, write.Request!.Items.Length);
    }

    private void Count(PeerStatus status)
    {
        if (status is PeerStatus.DeadlineExceeded) node.Counters.WritesPastDeadline.Add(1);
        if (status is PeerStatus.Moved or PeerStatus.TryAgain) node.Counters.Redirects.Add(1);
    }

    /// <summary>An item that must run again. Only a write has a sequence.</summary>
    private sealed record Retry(
        PeerRequest Request,
        int Index,
        Deadline Deadline,
        WriteSequence? Sequence = null,
        ReceivedValue? Received = null);
}
