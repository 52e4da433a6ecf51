using System.Runtime.CompilerServices;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.Replication;
using Pinyon.Store;
using Pinyon.Transactions;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Procedures;

/// <summary>
/// Runs a group's procedures while their keys are locked. Their writes follow the rules of
/// <see cref="KeyWriter"/>.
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
    NodeContext node)
{
    /// <summary>The work of locking and looking up one key, in the units of <see cref="WorkMeter"/>.</summary>
    private const int KeyCost = 128;

    /// <summary>The work for each byte of a procedure's argument, most of which it may do after a write.</summary>
    private const int ArgumentByteCost = 4;

    private const long MaxInlineKeys = WorkMeter.SliceCost / KeyCost;

    public required string GroupName { get; init; }

    public required ProcedureTable Table { get; init; }

    public SlotMapping SlotMapping => entries.Reader.SlotMapping;

    /// <inheritdoc cref="IProcedureView.MaxResultLength"/>
    public required int MaxResultLength { get; init; }

    public EntryEditor Entries => entries;

    /// <summary>The store, in which buffered writes reserve their memory.</summary>
    public required EntryStore Store { get; init; }

    /// <summary>The memory for the locks and buffered writes of transactions and of large procedures.</summary>
    public required MemoryBudget BufferBudget { get; init; }

    /// <summary>The clock that issues entry versions.</summary>
    public HybridClock Clock => node.Clock;

    /// <summary>Counts the hits and misses of procedures.</summary>
    public required KeyReader KeyReader { get; init; }

    /// <summary>The locks that distributed transactions hold between their calls.</summary>
    public required TransactionLockManager TransactionLocks { get; init; }

    public required Func<bool> IsGroupDisabled { private get; init; }

    /// <summary>Starts the sequence of a write to this group.</summary>
    public WriteSequence BeginWrite() => WriteSequence.Begin(nearCache, replicas, views);

    /// <summary>Runs a read-only procedure inline, or redirects it if this node does not serve its keys.</summary>
    /// <returns><see cref="PeerStatus.TookTooLong"/> if the procedure needs <see cref="RunOnWorkerAsync"/>.</returns>
    public PeerResult Read(PeerRequest request, in PeerItem item) =>
        FindRefusal(request, item, sequence: null) ?? RunInline(item, notAfter: 0, ProcedureKind.ReadOnly, null);

    /// <summary>Runs a procedure that may write inline.</summary>
    /// <param name="request">The request.</param>
    /// <param name="item">The procedure.</param>
    /// <param name="sequence">
    /// The sequence that has admitted the keys. Without one, the result can be <see cref="PeerStatus.NeedsSequence"/>.
    /// </param>
    /// <inheritdoc cref="Read" path="/returns"/>
    public PeerResult Write(PeerRequest request, in PeerItem item, WriteSequence? sequence)
    {
        if (sequence is not null && FindRefusal(request, item, sequence) is { } refusal) return refusal;
        return RunInline(item, request.Header.NotAfter, item.Procedure!.Kind, sequence);
    }

    /// <summary>Runs a procedure without a request, if this node owns its keys and nothing has to be awaited.</summary>
    /// <returns>Null if the procedure has changed nothing, and must be routed.</returns>
    public PeerResult? TryRunLocally(in PeerItem item)
    {
        // Only a request reports its origin to the keys' observer, and waits for a removal that is in progress.
        PeerProcedure call = item.Procedure!;
        if (call.Origin != 0 || call.Keys.Length > MaxInlineKeys || !entries.Reader.Prepared.IsEmpty) return null;
        using ProcedureContext context = CreateContext(call.Keys, call.Kind, sequence: null);
        try
        {
            return context.TryBegin() ? Invoke(item, context, context) : null;
        }
        catch (Exception exception) when (exception is WriteBufferFullException or WorkInterruptedException)
        {
            return null;
        }
    }

    /// <inheritdoc cref="KeyWriter.FindRefusal"/>
    public PeerResult? FindWriteRefusal(PeerRequest request, in PeerItem item, ClusterView? view = null) =>
        keyWriter.FindRefusal(view ?? views.Current, request, item);

    /// <summary>Runs a procedure that is too long to run inline on a worker, with its keys locked.</summary>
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
    public PeerResult ReadBeforeJoin(in PeerItem item) =>
        RunInline(item, notAfter: 0, ProcedureKind.ReadOnly, sequence: null);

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
        if (Table.Find(call.Name) is not { } procedure) return new(PeerStatus.NoSuchProcedure);
        context.MaxCopiedBytes = call.MaxCopiedBytes;
        context.Meter.Add((long)ArgumentByteCost * item.Value.Length);
        try
        {
            ReadOnlyMemory<byte> result = procedure(view, item.Value);
            if (context.RefusedBytes is > 0 and int neededBytes)
            {
                return new PeerResult(PeerStatus.NeedsMemory) { Detail = new ProcedureSize(neededBytes) };
            }

            if (result.Length > MaxResultLength) return new PeerResult(PeerStatus.ResultTooLarge);
            return new PeerResult(PeerStatus.Executed, result, Version: context.ReadVersion);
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

    /// <summary>
    /// Locks a procedure's keys and opens its context, or returns false if it cannot complete on this node without
    /// waiting.
    /// </summary>
    public bool TryBegin(ProcedureContext context)
    {
        Span<DeclaredKey> keys = context.Keys;
        if (!views.LocalState.StartGate.IsOpen || IsGroupDisabled()) return false;
        if (keys.Length > MaxInlineKeys) return false;
        if (!IsServingAll(keys)) return false;

        LockKeys(context);
        if (IsBlocked(context) || !TryAdmitLocked(context) || views.Current.IsOutdatedByPause())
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

    /// <inheritdoc cref="ProcedureContext.TryUse"/>
    public bool TryExtend(ProcedureContext context, in CacheKey key)
    {
        // 1. Lock the key and admit it.
        if (!views.Current.IsServing(key.Slot) || !entries.Reader.KeyLocks.TryExtend(key, context.Now)) return false;
        context.AddLocked(key);
        bool isAdmitted = context.Sequence is { } sequence
            ? sequence.TryExtend(key)
            : context.IsReadOnly || keyWriter.TryAdmitLocked(key.Hash, key.Slot);
        if (!isAdmitted || IsBlockedUpdate(context, key.Slot)) return false;

        // 2. The key may have been written since the procedure began, so the writes need a newer version.
        Open(context, context.Now);
        if (entries.IsTooLate(context.Version, context.NotAfter) || IsBlocked(context)) return false;

        // 3. The procedure must not revive an entry that a reader has seen expire.
        long now = node.EntryTime.Now;
        if (now == context.Now) return true;
        context.SetLockTime(key.Bytes.Span, now);
        context.TryPeek(key.Bytes.Span, out EntryMetadata entry);
        return entry.Attributes.ExpiresAt == 0 || entry.Attributes.ExpiresAt > now;
    }

    /// <summary>Unlocks the keys that <see cref="TryBegin"/> has locked, which makes the writes visible.</summary>
    public void End(ProcedureContext context) => UnlockKeys(context, origin: 0);

    // Returns false if a procedure has no sequence, and its writes would need one or must be refused.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryAdmitLocked(ProcedureContext context)
    {
        if (context.IsReadOnly || context.Sequence is not null) return true;
        foreach (ref readonly DeclaredKey key in context.Keys)
        {
            if (!keyWriter.TryAdmitLocked(key.Key.Hash, key.Key.Slot)) return false;
            if (IsBlockedUpdate(context, key.Key.Slot)) return false;
        }

        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool IsBlockedUpdate(ProcedureContext context, int slot) =>
        context.Kind is ProcedureKind.Update && !keyWriter.MayUpdate(slot);

    // Returns whether the keys share a slot, or this node is the owner of all their slots. A fallback node has been
    // chosen for the slot of the first key only.
    private static bool AreColocated(ClusterView view, CacheKey[] keys) =>
        view.IsServingAll(keys) || keys.DistinctBy(static key => key.Slot).Count() == 1;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool IsServingAll(ReadOnlySpan<DeclaredKey> keys)
    {
        ClusterView view = views.Current;
        foreach (ref readonly DeclaredKey key in keys)
        {
            if (!view.ServedSlots.Contains(key.Key.Slot)) return false;
        }

        return true;
    }

    private PeerResult? FindRefusal(PeerRequest request, in PeerItem item, WriteSequence? sequence)
    {
        ClusterView view = views.Current;
        if (sequence is null && view.ShouldRedirect(item.Key.Slot, request.Header, out PeerResult moved)) return moved;
        if (sequence is not null && keyWriter.FindRefusal(view, request, item) is { } refusal) return refusal;
        return AreColocated(view, item.Procedure!.Keys) ? null : new PeerResult(PeerStatus.SeveralOwners);
    }

    private ProcedureContext CreateContext(CacheKey[] keys, ProcedureKind kind, WriteSequence? sequence)
    {
        var context = ProcedureContext.Create(this, kind);
        foreach (CacheKey key in keys) context.Declare(key);
        context.Sequence = sequence;
        return context;
    }

    private PeerResult RunInline(in PeerItem item, ulong notAfter, ProcedureKind kind, WriteSequence? sequence)
    {
        PeerProcedure call = item.Procedure!;
        if (call.Keys.Length > MaxInlineKeys) return new PeerResult(PeerStatus.TookTooLong);
        using ProcedureContext context = CreateContext(call.Keys, kind, sequence);
        LockKeys(context);
        try
        {
            if (IsBlocked(context)) return new PeerResult(PeerStatus.Locked);
            if (!TryAdmitLocked(context)) return new PeerResult(PeerStatus.NeedsSequence);
            return InvokeAlone(item, context, notAfter);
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
        using ProcedureContext context = CreateContext(step.Keys, step.Kind, step.Sequence);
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
        ClusterView view = views.Current;
        if (!context.IsReadOnly && view.IsOutdatedByPause()) return new(PeerStatus.TryAgain, Owner: view.Self);
        try
        {
            return Invoke(item, context, context);
        }
        catch (WriteBufferFullException)
        {
            // Nothing is written. The caller continues with a distributed transaction, which can wait for memory.
            return new PeerResult(PeerStatus.NeedsTransaction);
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
        using ProcedureContext context = CreateContext(step.Keys, step.Kind, step.Sequence);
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
        Open(context, entries.Reader.KeyLocks.Enter(context.StripeMask, heldTime));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Open(ProcedureContext context, long now) =>
        context.Open(now, version: context.IsReadOnly ? 0 : node.Clock.Next());

    private void UnlockKeys(ProcedureContext context, ulong origin)
    {
        try
        {
            if (!context.IsReadOnly) ReportWrites(context, origin);
        }
        finally
        {
            entries.Reader.KeyLocks.Exit(context.StripeMask);
        }
    }

    private void ReportWrites(ProcedureContext context, ulong origin)
    {
        List<CacheKey>? written = null;
        foreach (ref readonly DeclaredKey key in context.Keys)
        {
            if (key.Version == 0) continue;
            context.WorkerScope?.LockForWrite(key.Key);
            keyWriter.OnWrittenLocked(key.Key, key.Version, key.IsRemoved, context.Sequence);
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
        /// <summary>The kind of the step's context. The caller has already refused a blocked update.</summary>
        public ProcedureKind Kind => Sequence is null ? ProcedureKind.ReadOnly : ProcedureKind.Unrepeatable;

        /// <summary>The time by which entries expire, or null for the time at which the keys are locked.</summary>
        public long? Time { get; init; }

        /// <inheritdoc cref="PeerProcedure.Origin"/>
        public ulong Origin { get; init; }
    }
}
