using Pinyon.Analysis;
using Pinyon.Budgets;
using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Replication;
using Pinyon.Store;
using Pinyon.Timing;
using Pinyon.Transactions;

namespace Pinyon.Operations;

/// <summary>
/// Locks the keys of a group's transactions and runs their procedures. For a transaction that writes, this is step 3 of
/// its <see cref="WriteSequence"/>.
/// </summary>
/// <param name="group">The group whose entries the transactions use.</param>
/// <param name="entries">Reads and changes the group's entries.</param>
/// <param name="views">The source of the current cluster view and the write barrier.</param>
/// <param name="node">The node's shared clocks, counters and procedures.</param>
internal sealed class TransactionRunner(LocalGroup group, EntryEditor entries, ViewPublisher views, NodeContext node)
    : ITransactionHost
{
    /// <inheritdoc/>
    public string GroupName => group.Name;

    /// <inheritdoc/>
    public bool UsesHashTags => group.UsesHashTags;

    /// <inheritdoc/>
    public int MaxResultLength { get; } = node.MemoryPlan.MaxTransactionResultBytes;

    /// <inheritdoc/>
    public EntryEditor Entries => entries;

    /// <inheritdoc/>
    public required EntryStore Store { get; init; }

    /// <inheritdoc/>
    public HybridClock Clock => node.Clock;

    /// <inheritdoc/>
    public GroupCounters Counters => group.Counters;

    /// <inheritdoc/>
    public GroupAnalyzer Analyzer => group.Analyzer;

    /// <summary>Runs one transaction of a request, or redirects it if this node does not serve all its keys.</summary>
    /// <param name="request">The request.</param>
    /// <param name="item">The transaction.</param>
    /// <param name="sequence">The sequence that has admitted the keys, or null for a read-only transaction.</param>
    public PeerResult Run(PeerRequest request, in PeerItem item, WriteSequence? sequence)
    {
        ClusterView view = views.Current;
        if (sequence is null && view.ShouldRedirect(item.Key.Slot, request.Header, out PeerResult moved)) return moved;
        if (sequence is not null && FallbackWritePolicy.FindRefusal(view, request, item) is { } refusal) return refusal;
        return AreColocated(view, item.Transaction!.Keys)
            ? RunLocked(item, request.Header.NotAfter, sequence)
            : new PeerResult(PeerStatus.SeveralOwners);
    }

    /// <summary>
    /// Runs a read-only transaction on the empty store of a node that has not joined its cluster, so that the procedure
    /// returns its result for missing keys.
    /// </summary>
    public PeerResult ReadBeforeJoin(in PeerItem item) => RunLocked(item, notAfter: 0, sequence: null);

    /// <summary>Opens keys for one step of a distributed transaction, at the time when that began.</summary>
    /// <param name="time">The time by which entries expire.</param>
    /// <param name="keys">The keys, which the distributed transaction has locked if it writes them.</param>
    /// <param name="sequence">The sequence that replicates the writes, or null for a step that only reads.</param>
    /// <param name="step">Uses the keys.</param>
    public T RunAt<T>(long time, CacheKey[] keys, WriteSequence? sequence, Func<Transaction, T> step)
    {
        using var transaction = Transaction.Create(this, isReadOnly: sequence is null);
        foreach (CacheKey key in keys) transaction.Declare(key);
        LockKeys(transaction, time);
        try
        {
            // The time is in the past, so another thread may be about to remove an entry that was alive then. Reading
            // an entry's usage takes the store's lock, after which the entry is either gone or retained.
            foreach (CacheKey key in keys) _ = entries.Reader.GetUsage(key);
            return step(transaction);
        }
        finally
        {
            UnlockKeys(transaction, sequence, origin: 0);
        }
    }

    /// <summary>Runs an item's procedure on an open transaction, or on a view that buffers its writes.</summary>
    public PeerResult Invoke(in PeerItem item, Transaction transaction, ITransactionView view)
    {
        PeerTransaction call = item.Transaction!;
        if (node.Procedures.Find(call.Procedure) is not { } procedure) return new(PeerStatus.NoSuchProcedure);
        transaction.MaxCopiedBytes = call.MaxCopiedBytes;
        try
        {
            ReadOnlyMemory<byte> result = procedure(view, item.Value);
            if (transaction.RefusedBytes is > 0 and int neededBytes)
            {
                return new PeerResult(PeerStatus.NeedsMemory) { Detail = new TransactionSize(neededBytes) };
            }

            return result.Length <= MaxResultLength ? new(PeerStatus.Executed, result) : new(PeerStatus.ResultTooLarge);
        }
        catch (Exception exception) when (exception is not WriteBufferFullException)
        {
            return new PeerResult(PeerStatus.ProcedureFailed) { Detail = new PeerError(exception.Message) };
        }
    }

    /// <summary>Estimates the length of a request's results, assuming that transactions return values.</summary>
    public long EstimateReplyBytes(PeerRequest request)
    {
        if (request.Operation is not (PeerOperation.ReadTransaction or PeerOperation.UpdateTransaction)) return 0;

        long bytes = 0;
        for (int i = 0; i < request.Items.Length && bytes < Caller.MaxPeerReplyBytes; i++)
        {
            bytes += EstimateResultBytes(request.Items[i].Transaction!);
        }

        return bytes;
    }

    private long EstimateResultBytes(PeerTransaction transaction)
    {
        // A caller that has reserved memory knows the length, which can include values that the transaction creates.
        int limit = Math.Min(MaxResultLength, transaction.MaxCopiedBytes);
        if (transaction.MaxCopiedBytes is 0 or (> MemoryBudget.MaxUncountedBytes and < int.MaxValue)) return limit;

        long bytes = 0;
        foreach (CacheKey key in transaction.Keys) bytes += entries.Reader.GetLength(key);
        return Math.Min(bytes, limit);
    }

    /// <inheritdoc/>
    bool ITransactionHost.TryBegin(Transaction transaction)
    {
        Span<DeclaredKey> keys = transaction.Keys;
        if (!node.StartGate.IsOpen || group.DisabledReason is not null) return false;
        if (keys.Length > PeerTransaction.MaxKeys) return false;
        if (!IsServingAll(keys)) return false;

        WriteSequence? sequence = transaction.IsReadOnly ? null : WriteSequence.Begin(group, views);
        if (sequence is not null && !TryPrepare(sequence, keys))
        {
            sequence.Dispose();
            return false;
        }

        transaction.HostState = sequence;
        LockKeys(transaction);
        if (!IsBlocked(transaction)) return true;

        End(transaction);
        return false;
    }

    /// <inheritdoc/>
    bool ITransactionHost.TryExtend(Transaction transaction, in CacheKey key)
    {
        // 1. Admit the key and lock it.
        bool isAdmitted = transaction.HostState is WriteSequence sequence
            ? !(transaction.IsSynchronous && group.Replicas.MustWait(key.Slot)) && sequence.TryExtend(key)
            : transaction.IsReadOnly && views.Current.IsServing(key.Slot);
        if (!isAdmitted || !group.KeyLocks.TryExtend(key, transaction.Now)) return false;
        transaction.AddLocked(key);

        // 2. The key may have been written since the transaction began, so the writes need a newer version.
        ulong version = transaction.IsReadOnly ? 0 : node.Clock.Next();
        transaction.Open(transaction.Now, version);
        if (version > transaction.NotAfter || IsBlocked(transaction)) return false;

        // 3. The transaction must not revive an entry that a reader has seen expire.
        long now = node.EntryTime.Now;
        if (now == transaction.Now) return true;
        transaction.SetLockTime(key.Bytes.Span, now);
        transaction.TryPeek(key.Bytes.Span, out TransactionEntry entry);
        return entry.Attributes.ExpiresAt == 0 || entry.Attributes.ExpiresAt > now;
    }

    /// <inheritdoc/>
    public void End(Transaction transaction)
    {
        using var sequence = (WriteSequence?)transaction.HostState;
        UnlockKeys(transaction, sequence, origin: 0);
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

    private static ulong GetLockMask(Transaction transaction)
    {
        ulong mask = 0;
        foreach (ref readonly DeclaredKey key in transaction.Keys) mask |= KeyLockTable.MaskOf(key.Key);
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
        using var transaction = Transaction.Create(this, isReadOnly: sequence is null);
        foreach (CacheKey key in item.Transaction!.Keys) transaction.Declare(key);
        transaction.HostState = sequence;
        transaction.NotAfter = notAfter;
        ulong version = LockKeys(transaction);
        try
        {
            if (version > notAfter) return WriteRules.DeadlineExceeded(version);
            return IsBlocked(transaction) ? new PeerResult(PeerStatus.Locked) : Invoke(item, transaction, transaction);
        }
        catch (WriteBufferFullException)
        {
            // Nothing is written. The caller continues with a distributed transaction, which has a larger buffer.
            return new PeerResult(PeerStatus.SeveralOwners);
        }
        finally
        {
            UnlockKeys(transaction, sequence, item.Transaction.Origin);
        }
    }

    // Returns whether a transaction must wait for a distributed one.
    private bool IsBlocked(Transaction transaction)
    {
        if (group.Locks.IsEmpty) return false;
        foreach (ref readonly DeclaredKey declared in transaction.Keys)
        {
            ulong hash = declared.Key.Hash;
            if (transaction.IsReadOnly ? group.Locks.BlocksRead(hash) : group.Locks.BlocksWrite(hash)) return true;
        }

        return false;
    }

    /// <summary>Locks a transaction's keys, and opens the transaction.</summary>
    /// <returns>The version of the transaction's writes, or 0 if it is read-only.</returns>
    private ulong LockKeys(Transaction transaction, long? heldTime = null)
    {
        long now = group.KeyLocks.Enter(GetLockMask(transaction), heldTime);
        ulong version = transaction.IsReadOnly ? 0 : node.Clock.Next();
        transaction.Open(now, version);
        return version;
    }

    private void UnlockKeys(Transaction transaction, WriteSequence? sequence, ulong origin)
    {
        try
        {
            List<CacheKey>? written = null;
            foreach (ref readonly DeclaredKey key in transaction.Keys)
            {
                if (key.Version == 0) continue;
                sequence!.Record(new ReplicaWrite(key.Key, key.Version, key.IsRemoved));
                group.KeyWriter.OnWritten(key.Key);
                if (key.HasChanged && group.Observer is not null) (written ??= []).Add(key.Key);
            }

            if (written is not null) group.Observer?.OnCommitted([.. written], origin);
        }
        finally
        {
            group.KeyLocks.Exit(GetLockMask(transaction));
        }
    }
}
