using Pinyon.Analysis;
using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.Placement;
using Pinyon.Replication;
using Pinyon.Store;
using Pinyon.Transactions;

namespace Pinyon.Procedures;

/// <summary>
/// Runs a group's procedures while their keys are locked. For a procedure that writes, this is step 3 of
/// its <see cref="WriteSequence"/>.
/// </summary>
/// <remarks>
/// A procedure first runs inline, under the locks of its keys' stripes. If it exceeds a slice of its
/// <see cref="WorkMeter"/>, it runs again on a worker, and then blocks only its own keys.
/// </remarks>
internal sealed class ProcedureRunner(
    EntryEditor entries,
    KeyWriter keyWriter,
    NearCacheCoordinator? nearCache,
    GroupReplicator replicas,
    ViewPublisher views,
    NodeContext node) : IProcedureHost
{
    /// <summary>The work of locking and looking up one key, in the units of <see cref="WorkMeter"/>.</summary>
    private const int KeyCost = 128;

    /// <summary>The work for each byte of a procedure's argument, most of which it may do after a write.</summary>
    private const int ArgumentByteCost = 4;

    private const long MaxInlineKeys = WorkMeter.SliceCost / KeyCost;

    /// <inheritdoc/>
    public required string GroupName { get; init; }

    /// <inheritdoc/>
    public SlotMapping SlotMapping => entries.Reader.SlotMapping;

    /// <inheritdoc/>
    public int MaxResultLength { get; } = node.MemoryPlan.MaxProcedureResultBytes;

    /// <inheritdoc/>
    public EntryEditor Entries => entries;

    /// <inheritdoc/>
    public required EntryStore Store { get; init; }

    /// <inheritdoc/>
    public MemoryBudget BufferBudget => node.TransactionMemory;

    /// <inheritdoc/>
    public HybridClock Clock => node.Clock;

    /// <inheritdoc/>
    public required GroupCounters Counters { get; init; }

    /// <inheritdoc/>
    public required GroupAnalyzer Analyzer { get; init; }

    /// <summary>The locks that distributed transactions hold between their calls.</summary>
    public required TransactionLockManager TransactionLocks { get; init; }

    public required Func<bool> IsGroupDisabled { private get; init; }

    /// <summary>Starts the sequence of a write to this group.</summary>
    public WriteSequence BeginWrite() => WriteSequence.Begin(nearCache, replicas, views);

    /// <summary>Runs one procedure of a request inline, or redirects it if this node does not serve its keys.</summary>
    /// <param name="request">The request.</param>
    /// <param name="item">The procedure.</param>
    /// <param name="sequence">The sequence that has admitted the keys, or null for a read-only procedure.</param>
    /// <returns><see cref="PeerStatus.TookTooLong"/> if the procedure needs <see cref="RunOnWorkerAsync"/>.</returns>
    public PeerResult Run(PeerRequest request, in PeerItem item, WriteSequence? sequence) =>
        FindRefusal(request, item, sequence) ?? RunInline(item, request.Header.NotAfter, sequence);

    /// <summary>Runs a procedure that is too long for <see cref="Run"/> on a worker, with its keys locked.</summary>
    /// <param name="request">The request.</param>
    /// <param name="item">The procedure.</param>
    /// <param name="sequence">The sequence that has admitted the keys, or null for a read-only procedure.</param>
    /// <param name="deadline">The time at which a procedure that has not written yet ends.</param>
    /// <param name="token">Ends a procedure that has not written yet.</param>
    public async ValueTask<PeerResult> RunOnWorkerAsync(
        PeerRequest request, PeerItem item, WriteSequence? sequence, Deadline deadline, CancellationToken token)
    {
        PeerProcedure call = item.Procedure!;
        PeerResult result = await LockAndRunOnWorkerAsync(
            new Step(call.Keys, sequence, RunStep) { Origin = call.Origin }, deadline, token);

        // A read does not delay a migration, which may have removed its entries meanwhile.
        return sequence is null ? FindRefusal(request, item, sequence) ?? result : result;

        PeerResult RunStep(ProcedureContext context) =>
            FindRefusal(request, item, sequence) ?? InvokeAlone(item, context, request.Header.NotAfter);
    }

    /// <summary>
    /// Runs a read-only procedure on the empty store of a node that has not joined its cluster, so that it
    /// returns its result for missing keys.
    /// </summary>
    public PeerResult ReadBeforeJoin(in PeerItem item) => RunInline(item, notAfter: 0, sequence: null);

    /// <summary>
    /// Opens keys for one step of a transaction, at the time when that began. The step runs inline, and
    /// again on a worker if it is interrupted.
    /// </summary>
    /// <param name="holder">The transaction, which has locked the keys unless it is optimistic.</param>
    /// <param name="keys">The keys.</param>
    /// <param name="sequence">The sequence that replicates the writes, or null for a step that only reads.</param>
    /// <param name="step">Uses the keys. It must be repeatable until its first write.</param>
    /// <param name="deadline">The time at which a step that has not written yet ends, or null for a commit.</param>
    /// <param name="cancellationToken">Ends a step that has not written yet.</param>
    public ValueTask<PeerResult> RunAtAsync(
        LockHolder holder,
        CacheKey[] keys,
        WriteSequence? sequence,
        Func<ProcedureContext, PeerResult> step,
        Deadline? deadline,
        CancellationToken cancellationToken)
    {
        var work = new Step(keys, sequence, step) { Time = holder.EntryTime };
        if (keys.Length <= MaxInlineKeys && TryRunInline(work) is { } result) return new(result);
        return holder.Keys.Count > 0 || holder.LocksGroup
            ? RunLockedOnWorkerAsync(work, deadline, cancellationToken)
            : LockAndRunOnWorkerAsync(work, deadline ?? TransactionLocks.CreateDeadline(default), cancellationToken);
    }

    /// <summary>Runs an item's procedure in an open context, or on a view that buffers its writes.</summary>
    public PeerResult Invoke(in PeerItem item, ProcedureContext context, IProcedureView view)
    {
        PeerProcedure call = item.Procedure!;
        if (node.Procedures.Find(call.Name) is not { } procedure) return new(PeerStatus.NoSuchProcedure);
        context.MaxCopiedBytes = call.MaxCopiedBytes;
        context.Meter.Add((long)ArgumentByteCost * item.Value.Length);
        try
        {
            ReadOnlyMemory<byte> result = procedure(view, item.Value);
            if (context.RefusedBytes is > 0 and int neededBytes)
            {
                return new PeerResult(PeerStatus.NeedsMemory) { Detail = new ProcedureSize(neededBytes) };
            }

            return result.Length <= MaxResultLength ? new(PeerStatus.Executed, result) : new(PeerStatus.ResultTooLarge);
        }
        catch (Exception exception) when (exception is not (WriteBufferFullException or WorkInterruptedException))
        {
            return new PeerResult(PeerStatus.ProcedureFailed) { Detail = new PeerError(exception.Message) };
        }
    }

    /// <summary>Estimates the length of a request's results, assuming that procedures return values.</summary>
    public long EstimateReplyBytes(PeerRequest request)
    {
        if (request.Operation is not (PeerOperation.ReadProcedure or PeerOperation.UpdateProcedure)) return 0;

        long bytes = 0;
        for (int i = 0; i < request.Items.Length && bytes < Caller.MaxPeerReplyBytes; i++)
        {
            bytes += EstimateResultBytes(request.Items[i].Procedure!);
        }

        return bytes;
    }

    private long EstimateResultBytes(PeerProcedure call)
    {
        // A caller that has reserved memory knows the length, which can include values that the procedure creates.
        int limit = Math.Min(MaxResultLength, call.MaxCopiedBytes);
        if (call.MaxCopiedBytes is 0 or (> MemoryBudget.MaxUncountedBytes and < int.MaxValue)) return limit;

        long bytes = 0;
        foreach (CacheKey key in call.Keys) bytes += entries.Reader.GetLength(key);
        return Math.Min(bytes, limit);
    }

    /// <inheritdoc/>
    bool IProcedureHost.TryBegin(ProcedureContext context)
    {
        Span<DeclaredKey> keys = context.Keys;
        if (!node.StartGate.IsOpen || IsGroupDisabled()) return false;
        if (keys.Length > MaxInlineKeys) return false;
        if (!IsServingAll(keys)) return false;

        WriteSequence? sequence = context.IsReadOnly ? null : BeginWrite();
        if (sequence is not null && !TryPrepare(sequence, keys))
        {
            sequence.Dispose();
            return false;
        }

        context.HostState = sequence;
        LockKeys(context);
        if (IsBlocked(context) || views.Current.IsOutdatedByPause())
        {
            End(context);
            return false;
        }

        if (node.RequestLog.IsEnabled && keys is [{ Key: var key }, ..])
        {
            PeerOperation operation = context.IsReadOnly ? PeerOperation.ReadProcedure : PeerOperation.UpdateProcedure;
            node.RequestLog.LogTarget(operation, GroupName, key.Bytes.Span, key.Slot, views.Current, node.Self!);
        }

        return true;
    }

    /// <inheritdoc/>
    bool IProcedureHost.TryExtend(ProcedureContext context, in CacheKey key)
    {
        // 1. Admit the key and lock it.
        bool isAdmitted = context.HostState is WriteSequence sequence
            ? !(context.IsSynchronous && replicas.MustWait(key.Slot)) && sequence.TryExtend(key)
            : context.IsReadOnly && views.Current.IsServing(key.Slot);
        if (!isAdmitted || !entries.Reader.KeyLocks.TryExtend(key, context.Now)) return false;
        context.AddLocked(key);

        // 2. The key may have been written since the procedure began, so the writes need a newer version.
        Open(context, context.Now);
        if (entries.IsTooLate(context.Version, context.NotAfter) || IsBlocked(context)) return false;

        // 3. The procedure must not revive an entry that a reader has seen expire.
        long now = node.EntryTime.Now;
        if (now == context.Now) return true;
        context.SetLockTime(key.Bytes.Span, now);
        context.TryPeek(key.Bytes.Span, out ProcedureEntry entry);
        return entry.Attributes.ExpiresAt == 0 || entry.Attributes.ExpiresAt > now;
    }

    /// <inheritdoc/>
    public void End(ProcedureContext context)
    {
        using var sequence = (WriteSequence?)context.HostState;
        UnlockKeys(context, origin: 0);
    }

    // Takes steps 1 and 2, unless any step would have to wait.
    private static bool TryPrepare(WriteSequence sequence, ReadOnlySpan<DeclaredKey> keys)
    {
        foreach (ref readonly DeclaredKey key in keys)
        {
            if (!sequence.TryAdmit(new(in key.Key), out _)) return false;
        }

        return !sequence.AwaitsReplicas && sequence.TryInvalidate();
    }

    private static ulong GetLockMask(ProcedureContext context)
    {
        ulong mask = 0;
        foreach (ref readonly DeclaredKey key in context.Keys) mask |= KeyLockTable.MaskOf(key.Key);
        return mask;
    }

    // Returns whether the keys share a slot, or this node is the owner of all their slots. A fallback node has been
    // chosen for the slot of the first key only.
    private static bool AreColocated(ClusterView view, CacheKey[] keys) =>
        view.IsServingAll(keys) || keys.DistinctBy(static key => key.Slot).Count() == 1;

    private bool IsServingAll(ReadOnlySpan<DeclaredKey> keys)
    {
        ClusterView view = views.Current;
        foreach (ref readonly DeclaredKey key in keys)
        {
            if (!view.IsServing(key.Key.Slot)) return false;
        }

        return true;
    }

    private PeerResult? FindRefusal(PeerRequest request, in PeerItem item, WriteSequence? sequence)
    {
        ClusterView view = views.Current;
        if (sequence is null && view.ShouldRedirect(item.Key.Slot, request.Header, out PeerResult moved)) return moved;
        if (sequence is not null && FallbackWritePolicy.FindRefusal(view, request, item) is { } refusal) return refusal;
        return AreColocated(view, item.Procedure!.Keys) ? null : new PeerResult(PeerStatus.SeveralOwners);
    }

    private ProcedureContext CreateContext(CacheKey[] keys, WriteSequence? sequence)
    {
        var context = ProcedureContext.Create(this, isReadOnly: sequence is null);
        foreach (CacheKey key in keys) context.Declare(key);
        context.HostState = sequence;
        return context;
    }

    private PeerResult RunInline(in PeerItem item, ulong notAfter, WriteSequence? sequence)
    {
        PeerProcedure call = item.Procedure!;
        if (call.Keys.Length > MaxInlineKeys) return new PeerResult(PeerStatus.TookTooLong);
        using ProcedureContext context = CreateContext(call.Keys, sequence);
        LockKeys(context);
        try
        {
            return IsBlocked(context) ? new PeerResult(PeerStatus.Locked) : InvokeAlone(item, context, notAfter);
        }
        catch (WorkInterruptedException)
        {
            return new PeerResult(PeerStatus.TookTooLong);
        }
        finally
        {
            UnlockKeys(context, call.Origin);
        }
    }

    private PeerResult? TryRunInline(Step step)
    {
        using ProcedureContext context = CreateContext(step.Keys, step.Sequence);
        LockKeys(context, step.Time);
        try
        {
            foreach (CacheKey key in step.Keys) entries.Reader.Retain(key);
            return step.Run(context);
        }
        catch (WorkInterruptedException)
        {
            return null;
        }
        finally
        {
            UnlockKeys(context, step.Origin);
        }
    }

    // Runs a procedure that is not a part of a distributed transaction.
    private PeerResult InvokeAlone(in PeerItem item, ProcedureContext context, ulong notAfter)
    {
        context.NotAfter = notAfter;
        if (context.Version > notAfter) return WriteRules.DeadlineExceeded(context.Version);
        if (!context.IsReadOnly && views.Current.IsOutdatedByPause()) return new(PeerStatus.Moved, Owner: node.Self);
        try
        {
            return Invoke(item, context, context);
        }
        catch (WriteBufferFullException)
        {
            // Nothing is written. The caller continues with a distributed transaction, which can wait for memory.
            return new PeerResult(PeerStatus.SeveralOwners);
        }
    }

    // The step takes its locks like a transaction, so that other operations on its keys wait without a thread.
    private async ValueTask<PeerResult> LockAndRunOnWorkerAsync(Step step, Deadline deadline, CancellationToken token)
    {
        ulong timestamp = node.Clock.Next();
        var holder = new LockHolder(timestamp, transactionId: timestamp) { BlocksReads = step.Sequence is not null };
        Func<bool> mustStop = () => token.IsCancellationRequested || step.Sequence?.HasLostSlot is true;
        try
        {
            bool isLocked = await TransactionLocks.TryLockAsync(holder, step.Keys, deadline, mustStop);
            token.ThrowIfCancellationRequested();
            if (!isLocked) return new PeerResult(PeerStatus.Locked);

            holder.EntryTime = step.Time ?? node.EntryTime.Now;
            return await RunLockedOnWorkerAsync(step with { Time = holder.EntryTime }, deadline, token);
        }
        finally
        {
            TransactionLocks.Release(holder);
        }
    }

    private async ValueTask<PeerResult> RunLockedOnWorkerAsync(Step step, Deadline? deadline, CancellationToken token)
    {
        try
        {
            return await node.Workers.RunAsync(meter => RunAttemptOnWorker(step, meter), deadline, token);
        }
        catch (TimeoutException)
        {
            return new PeerResult(PeerStatus.TookTooLong);
        }
    }

    private PeerResult RunAttemptOnWorker(Step step, WorkMeter meter)
    {
        using ProcedureContext context = CreateContext(step.Keys, step.Sequence);
        CacheKey[] keys = Array.ConvertAll(context.Keys.ToArray(), static declared => declared.Key);
        using var scope = new WorkerKeyScope(entries.Reader, keys, step.Time!.Value);
        context.MoveToWorker(meter, scope);
        Open(context, step.Time.Value);
        try
        {
            PeerResult result = step.Run(context);
            if (!meter.IsSealed) scope.ThrowIfChanged();
            return result;
        }
        finally
        {
            ReportWrites(context, step.Origin);
        }
    }

    // Returns whether a procedure must wait for a transaction or a clear. The second round of a clear can remove a
    // write that follows its first round, and another procedure might have built on a part of that write by then.
    private bool IsBlocked(ProcedureContext context)
    {
        if (TransactionLocks.IsPaused && context is { IsReadOnly: false, Keys.Length: > 1 }) return true;
        if (TransactionLocks.IsEmpty) return false;
        foreach (ref readonly DeclaredKey declared in context.Keys)
        {
            ulong hash = declared.Key.Hash;
            if (context.IsReadOnly ? TransactionLocks.BlocksRead(hash) : TransactionLocks.BlocksWrite(hash))
            {
                return true;
            }
        }

        return false;
    }

    private void LockKeys(ProcedureContext context, long? heldTime = null) =>
        Open(context, entries.Reader.KeyLocks.Enter(GetLockMask(context), heldTime));

    private void Open(ProcedureContext context, long now) =>
        context.Open(now, version: context.IsReadOnly ? 0 : node.Clock.Next());

    private void UnlockKeys(ProcedureContext context, ulong origin)
    {
        try
        {
            ReportWrites(context, origin);
        }
        finally
        {
            entries.Reader.KeyLocks.Exit(GetLockMask(context));
        }
    }

    private void ReportWrites(ProcedureContext context, ulong origin)
    {
        List<CacheKey>? written = null;
        foreach (ref readonly DeclaredKey key in context.Keys)
        {
            if (key.Version == 0) continue;
            context.WorkerScope?.LockForWrite(key.Key);
            ((WriteSequence)context.HostState!).Record(new ReplicaWrite(key.Key, key.Version, key.IsRemoved));
            keyWriter.OnWritten(key.Key);
            if (key.HasChanged && keyWriter.Observer is not null) (written ??= []).Add(key.Key);
        }

        if (written is not null) keyWriter.Observer?.OnCommitted([.. written], origin);
    }

    /// <summary>Code that uses keys, and that can be repeated until its first write.</summary>
    /// <param name="Keys">The keys.</param>
    /// <param name="Sequence">The sequence that replicates the writes, or null if the code only reads.</param>
    /// <param name="Run">The code.</param>
    private readonly record struct Step(
        CacheKey[] Keys, WriteSequence? Sequence, Func<ProcedureContext, PeerResult> Run)
    {
        /// <summary>The time by which entries expire, or null for the time at which the keys are locked.</summary>
        public long? Time { get; init; }

        /// <inheritdoc cref="PeerProcedure.Origin"/>
        public ulong Origin { get; init; }
    }
}
