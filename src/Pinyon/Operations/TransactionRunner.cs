using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.NearCaching;
using Pinyon.Replication;
using Pinyon.Timing;
using Pinyon.Transactions;

namespace Pinyon.Operations;

/// <summary>
/// Runs a group's transactions on this node. A transaction passes through the same steps as a write in
/// <see cref="WritePipeline"/>, but takes each step for all of its keys before the next step.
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
    public HybridClock Clock => node.Clock;

    /// <inheritdoc/>
    public GroupCounters Counters => group.Counters;

    /// <summary>Runs the transactions of a request in order, and replicates their writes together.</summary>
    /// <param name="request">A request whose items are transactions.</param>
    /// <param name="maxReplyBytes">
    /// The total length of results after which the remaining transactions are not run, and are reported as not sent.
    /// </param>
    public async ValueTask<PeerResult[]> RunAsync(PeerRequest request, long maxReplyBytes = long.MaxValue)
    {
        if (!request.Operation.IsWrite()) return await RunEachAsync(request, maxReplyBytes, [], refusals: null);

        // 1. Keep the keys' slots from migrating, and then find the transactions that this node must not run.
        if (request.Header.FallbackRank > 0) await FallbackWritePolicy.ProbePredecessorsAsync(views.Current, request);
        List<(int Slot, int Epoch)> barriers = EnterBarriers(request);
        try
        {
            PeerResult?[] refusals = FindRefusals(request, out PeerItem[] keys);

            // 2. Remove the keys of the other transactions from near caches, and keep them out until the end.
            using NearCacheWriteScope scope = group.NearCache is { } nearCache && keys.Length > 0
                ? await nearCache.Invalidator.BeginWriteAsync(keys)
                : default;

            // 3. Run the procedures.
            List<ReplicaWrite> writes = [];
            PeerResult[] results = await RunEachAsync(request, maxReplyBytes, writes, refusals);

            // 4. Send the written entries to the replicas and to the target of a migration.
            if (writes.Count > 0) await group.Replicas.ReplicateAsync(writes, []);
            return results;
        }
        finally
        {
            foreach ((int slot, int epoch) in barriers) views.WriteBarrier.Exit(slot, epoch);
        }
    }

    /// <summary>
    /// Runs a read-only transaction on the empty store of a node that has not joined its cluster, so that the procedure
    /// returns its result for missing keys.
    /// </summary>
    public PeerResult ReadBeforeJoin(in PeerItem item) =>
        Run(new PeerRequest(PeerOperation.ReadTransaction, group.Name, Header: default, [item]), item, writes: []);

    /// <summary>Returns the length that a transaction's result would have if it contained all of its values.</summary>
    public long EstimateResultBytes(PeerTransaction transaction)
    {
        // A caller that has reserved memory knows the length, which can include values that the transaction creates.
        int limit = Math.Min(GetResultLimit(transaction), transaction.MaxCopiedBytes);
        if (transaction.MaxCopiedBytes is > MessageBudget.MaxUncountedBytes and < int.MaxValue) return limit;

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
        if (!(transaction.IsReadOnly ? IsServingAll(keys) : TryBeginWrites(keys))) return false;

        LockKeys(transaction);
        return true;
    }

    /// <inheritdoc/>
    void ITransactionHost.End(Transaction transaction)
    {
        try
        {
            UnlockKeys(transaction);
            foreach (ref readonly DeclaredKey key in transaction.Keys)
            {
                if (key.Version != 0) group.Replicas.ForwardToReplicas(ToReplicaWrite(key));
            }
        }
        finally
        {
            if (!transaction.IsReadOnly) EndWrites(transaction.Keys);
        }
    }

    private static ReplicaWrite ToReplicaWrite(in DeclaredKey key) => new(key.Key, key.Version, key.IsRemoved);

    private static ulong GetLockMask(Transaction transaction)
    {
        ulong mask = 0;
        foreach (ref readonly DeclaredKey key in transaction.Keys) mask |= KeyLockTable.MaskOf(key.Key);
        return mask;
    }

    // Returns whether the keys share a slot, or this node is the owner of all their slots. A fallback node has been
    // chosen for the slot of the first key only.
    private static bool AreColocated(ClusterView view, CacheKey[] keys)
    {
        bool shareSlot = true;
        bool isServingAll = true;
        foreach (CacheKey key in keys)
        {
            shareSlot &= key.Slot == keys[0].Slot;
            isServingAll &= view.IsServing(key.Slot);
        }

        return shareSlot || isServingAll;
    }

    private int GetResultLimit(PeerTransaction transaction) => Math.Min(transaction.MaxResultLength, MaxResultLength);

    private bool IsServingAll(ReadOnlySpan<DeclaredKey> keys)
    {
        ClusterView view = views.Current;
        foreach (ref readonly DeclaredKey key in keys)
        {
            if (!view.IsServing(key.Key.Slot)) return false;
        }

        return true;
    }

    private bool TryBeginWrites(Span<DeclaredKey> keys)
    {
        if (views.Current.Coordinator!.IsResuming()) return false;
        for (int i = 0; i < keys.Length; i++)
        {
            if (!group.Writes.TryBegin(keys[i].Key, out int epoch))
            {
                EndWrites(keys[..i]);
                return false;
            }

            keys[i].Epoch = epoch;
        }

        return true;
    }

    private void EndWrites(ReadOnlySpan<DeclaredKey> keys)
    {
        foreach (ref readonly DeclaredKey key in keys) group.Writes.End(key.Key, key.Epoch);
    }

    private List<(int Slot, int Epoch)> EnterBarriers(PeerRequest request)
    {
        List<(int Slot, int Epoch)> entered = [];
        foreach (PeerItem item in request.Items)
        {
            foreach (CacheKey key in item.Transaction!.Keys)
            {
                bool isEntered = entered.Count > 0 && entered[^1].Slot == key.Slot;
                if (!isEntered) entered.Add((key.Slot, views.WriteBarrier.Enter(key.Slot)));
            }
        }

        return entered;
    }

    // Returns the refusal of each transaction, or null if it may run, and collects the keys of those that may run.
    private PeerResult?[] FindRefusals(PeerRequest request, out PeerItem[] keys)
    {
        var refusals = new PeerResult?[request.Items.Length];
        int keyCount = 0;
        for (int i = 0; i < refusals.Length; i++)
        {
            refusals[i] = FindRedirect(request, i);
            if (refusals[i] is null) keyCount += request.Items[i].Transaction!.Keys.Length;
        }

        keys = new PeerItem[keyCount];
        for (int i = 0, next = 0; i < refusals.Length; i++)
        {
            if (refusals[i] is not null) continue;
            foreach (CacheKey key in request.Items[i].Transaction!.Keys) keys[next++] = new PeerItem(key);
        }

        return refusals;
    }

    // Returns the result for a transaction whose keys this node does not all serve, or null if it serves them.
    private PeerResult? FindRedirect(PeerRequest request, int index)
    {
        ClusterView view = views.Current;
        CacheKey[] keys = request.Items[index].Transaction!.Keys;
        PeerResult? refusal = null;
        if (request.Operation.IsWrite()) refusal = FallbackWritePolicy.FindRefusal(view, request, request.Items[index]);
        else if (view.ShouldRedirect(keys[0].Slot, request.Header, out PeerResult moved)) refusal = moved;

        if (refusal is { Status: PeerStatus.Moved }) node.Counters.Redirects.Add(1);
        return refusal ?? (AreColocated(view, keys) ? null : new PeerResult(PeerStatus.SeveralOwners));
    }

    private async ValueTask<PeerResult[]> RunEachAsync(
        PeerRequest request, long maxReplyBytes, List<ReplicaWrite> writes, PeerResult?[]? refusals)
    {
        var results = new PeerResult[request.Items.Length];
        long replyBytes = 0;
        for (int i = 0; i < results.Length; i++)
        {
            // Check ownership again, because a slot may have migrated while the near caches were being invalidated.
            results[i] = refusals?[i]
                ?? FindRedirect(request, i)
                ?? (replyBytes < maxReplyBytes ? Run(request, request.Items[i], writes) : new(PeerStatus.NotSent));
            replyBytes += results[i].Value.Length;
            if (BatchYield.IsDueAfter(i)) await Task.Yield();
        }

        return results;
    }

    private PeerResult Run(PeerRequest request, in PeerItem item, List<ReplicaWrite> writes)
    {
        PeerTransaction description = item.Transaction!;
        if (node.Procedures.Find(description.Procedure) is not { } procedure) return new(PeerStatus.NoSuchProcedure);

        using var transaction = Transaction.Create(this, isReadOnly: !request.Operation.IsWrite());
        foreach (CacheKey key in description.Keys) transaction.Declare(key);
        transaction.MaxCopiedBytes = description.MaxCopiedBytes;
        long holdId = description.HoldId;
        long? heldTime = holdId == 0 ? null : node.ExpirationHolds.GetOrBegin(holdId, node.EntryTime.Now);
        ulong version = LockKeys(transaction, heldTime);
        try
        {
            if (version > request.Header.NotAfter)
            {
                node.Counters.WritesPastDeadline.Add(1);
                return WriteRules.DeadlineExceeded(version);
            }

            if (holdId != 0) WaitForExpirations(transaction);
            PeerResult result = Invoke(procedure, transaction, item.Value, GetResultLimit(description));
            if (holdId != 0) HoldExpiringKeys(transaction, holdId);
            return result;
        }
        finally
        {
            UnlockKeys(transaction, description.Origin);
            foreach (ref readonly DeclaredKey key in transaction.Keys)
            {
                if (key.Version != 0) writes.Add(ToReplicaWrite(key));
            }
        }
    }

    // A hold's time is in the past, so another thread may be about to remove an entry that was alive then. Reading an
    // entry's usage takes the store's lock, after which the entry is either gone or retained for the transaction.
    private void WaitForExpirations(Transaction transaction)
    {
        foreach (ref readonly DeclaredKey key in transaction.Keys) _ = entries.Reader.GetUsage(key.Key);
    }

    private void HoldExpiringKeys(Transaction transaction, long holdId)
    {
        foreach (ref readonly DeclaredKey key in transaction.Keys)
        {
            entries.Reader.Peek(key.Key, out EntryMetadata entry);
            if (entry.ExpiresAt != 0 || entry.TimeToIdle != 0) node.ExpirationHolds.AddKey(holdId, key.Key.Hash);
        }
    }

    private static PeerResult Invoke(
        Procedure procedure, Transaction transaction, ReadOnlyMemory<byte> argument, int maxResultLength)
    {
        try
        {
            ReadOnlyMemory<byte> result = procedure(transaction, argument);
            if (transaction.RefusedBytes is > 0 and int neededBytes)
            {
                return new PeerResult(PeerStatus.NeedsMemory) { Detail = new TransactionSize(neededBytes) };
            }

            return result.Length <= maxResultLength
                ? new PeerResult(PeerStatus.Executed, result)
                : new PeerResult(PeerStatus.ResultTooLarge) { Detail = new TransactionSize(result.Length) };
        }
        catch (Exception exception)
        {
            return new PeerResult(PeerStatus.ProcedureFailed) { Detail = new PeerError(exception.Message) };
        }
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

    private void UnlockKeys(Transaction transaction, ulong origin = 0)
    {
        try
        {
            List<CacheKey>? written = null;
            foreach (ref readonly DeclaredKey key in transaction.Keys)
            {
                if (key.Version == 0) continue;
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
