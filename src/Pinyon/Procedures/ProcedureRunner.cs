using Pinyon.Analysis;
using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.Replication;
using Pinyon.Store;
using Pinyon.Transactions;

namespace Pinyon.Procedures;

/// <summary>
/// Runs a group's procedures while their keys are locked. For a procedure that writes, this is step 3 of
/// its <see cref="WriteSequence"/>.
/// </summary>
internal sealed class ProcedureRunner(
    EntryEditor entries,
    KeyWriter keyWriter,
    NearCacheCoordinator? nearCache,
    GroupReplicator replicas,
    ViewPublisher views,
    NodeContext node) : IProcedureHost
{
    /// <inheritdoc/>
    public required string GroupName { get; init; }

    /// <inheritdoc/>
    public bool UsesHashTags => entries.Reader.UsesHashTags;

    /// <inheritdoc/>
    public int MaxResultLength { get; } = node.MemoryPlan.MaxProcedureResultBytes;

    /// <inheritdoc/>
    public EntryEditor Entries => entries;

    /// <inheritdoc/>
    public required EntryStore Store { get; init; }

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

    /// <summary>Runs one procedure of a request, or redirects it if this node does not serve all its keys.</summary>
    /// <param name="request">The request.</param>
    /// <param name="item">The procedure.</param>
    /// <param name="sequence">The sequence that has admitted the keys, or null for a read-only procedure.</param>
    public PeerResult Run(PeerRequest request, in PeerItem item, WriteSequence? sequence)
    {
        ClusterView view = views.Current;
        if (sequence is null && view.ShouldRedirect(item.Key.Slot, request.Header, out PeerResult moved)) return moved;
        if (sequence is not null && FallbackWritePolicy.FindRefusal(view, request, item) is { } refusal) return refusal;
        return AreColocated(view, item.Procedure!.Keys)
            ? RunLocked(item, request.Header.NotAfter, sequence)
            : new PeerResult(PeerStatus.SeveralOwners);
    }

    /// <summary>
    /// Runs a read-only procedure on the empty store of a node that has not joined its cluster, so that it
    /// returns its result for missing keys.
    /// </summary>
    public PeerResult ReadBeforeJoin(in PeerItem item) => RunLocked(item, notAfter: 0, sequence: null);

    /// <summary>Opens keys for one step of a distributed transaction, at the time when that began.</summary>
    /// <param name="time">The time by which entries expire.</param>
    /// <param name="keys">The keys, which the distributed transaction has locked if it writes them.</param>
    /// <param name="sequence">The sequence that replicates the writes, or null for a step that only reads.</param>
    /// <param name="step">Uses the keys.</param>
    public T RunAt<T>(long time, CacheKey[] keys, WriteSequence? sequence, Func<ProcedureContext, T> step)
    {
        using var context = ProcedureContext.Create(this, isReadOnly: sequence is null);
        foreach (CacheKey key in keys) context.Declare(key);
        LockKeys(context, time);
        try
        {
            // The time is in the past, so another thread may be about to remove an entry that was alive then. Reading
            // an entry's usage takes the store's lock, after which the entry is either gone or retained.
            foreach (CacheKey key in keys) _ = entries.Reader.GetUsage(key);
            return step(context);
        }
        finally
        {
            UnlockKeys(context, sequence, origin: 0);
        }
    }

    /// <summary>Runs an item's procedure in an open context, or on a view that buffers its writes.</summary>
    public PeerResult Invoke(in PeerItem item, ProcedureContext context, IProcedureView view)
    {
        PeerProcedure call = item.Procedure!;
        if (node.Procedures.Find(call.Name) is not { } procedure) return new(PeerStatus.NoSuchProcedure);
        context.MaxCopiedBytes = call.MaxCopiedBytes;
        try
        {
            ReadOnlyMemory<byte> result = procedure(view, item.Value);
            if (context.RefusedBytes is > 0 and int neededBytes)
            {
                return new PeerResult(PeerStatus.NeedsMemory) { Detail = new ProcedureSize(neededBytes) };
            }

            return result.Length <= MaxResultLength ? new(PeerStatus.Executed, result) : new(PeerStatus.ResultTooLarge);
        }
        catch (Exception exception) when (exception is not WriteBufferFullException)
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
        if (keys.Length > PeerProcedure.MaxKeys) return false;
        if (!IsServingAll(keys)) return false;

        WriteSequence? sequence = context.IsReadOnly ? null : BeginWrite();
        if (sequence is not null && !TryPrepare(sequence, keys))
        {
            sequence.Dispose();
            return false;
        }

        context.HostState = sequence;
        LockKeys(context);
        if (IsBlocked(context))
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
        ulong version = context.IsReadOnly ? 0 : node.Clock.Next();
        context.Open(context.Now, version);
        if (version > context.NotAfter || IsBlocked(context)) return false;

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
        UnlockKeys(context, sequence, origin: 0);
    }

    // Takes steps 1 and 2, unless any step would have to wait.
    private static bool TryPrepare(WriteSequence sequence, ReadOnlySpan<DeclaredKey> keys)
    {
        // A script without declared keys must not start while this node resumes after a pause, either.
        if (keys.IsEmpty && !sequence.TryAdmit(keys: [], dependsOnEntry: true, out _)) return false;
        foreach (ref readonly DeclaredKey key in keys)
        {
            if (!sequence.TryAdmit(new(in key.Key), dependsOnEntry: true, out _)) return false;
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

    private PeerResult RunLocked(in PeerItem item, ulong notAfter, WriteSequence? sequence)
    {
        using var context = ProcedureContext.Create(this, isReadOnly: sequence is null);
        foreach (CacheKey key in item.Procedure!.Keys) context.Declare(key);
        context.HostState = sequence;
        context.NotAfter = notAfter;
        ulong version = LockKeys(context);
        try
        {
            if (version > notAfter) return WriteRules.DeadlineExceeded(version);
            return IsBlocked(context) ? new PeerResult(PeerStatus.Locked) : Invoke(item, context, context);
        }
        catch (WriteBufferFullException)
        {
            // Nothing is written. The caller continues with a distributed transaction, which has a larger buffer.
            return new PeerResult(PeerStatus.SeveralOwners);
        }
        finally
        {
            UnlockKeys(context, sequence, item.Procedure.Origin);
        }
    }

    // Returns whether a procedure must wait for a distributed transaction.
    private bool IsBlocked(ProcedureContext context)
    {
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

    /// <summary>Locks a procedure's keys, and opens its context.</summary>
    /// <returns>The version of the procedure's writes, or 0 if it is read-only.</returns>
    private ulong LockKeys(ProcedureContext context, long? heldTime = null)
    {
        long now = entries.Reader.KeyLocks.Enter(GetLockMask(context), heldTime);
        ulong version = context.IsReadOnly ? 0 : node.Clock.Next();
        context.Open(now, version);
        return version;
    }

    private void UnlockKeys(ProcedureContext context, WriteSequence? sequence, ulong origin)
    {
        try
        {
            List<CacheKey>? written = null;
            foreach (ref readonly DeclaredKey key in context.Keys)
            {
                if (key.Version == 0) continue;
                sequence!.Record(new ReplicaWrite(key.Key, key.Version, key.IsRemoved));
                keyWriter.OnWritten(key.Key);
                if (key.HasChanged && keyWriter.Observer is not null) (written ??= []).Add(key.Key);
            }

            if (written is not null) keyWriter.Observer?.OnCommitted([.. written], origin);
        }
        finally
        {
            entries.Reader.KeyLocks.Exit(GetLockMask(context));
        }
    }
}
