using System.Runtime.InteropServices;
using Pinyon.Requests;

namespace Pinyon.Transactions;

/// <summary>
/// Orders the transactions that this node coordinates in one group, if their keys are known in advance, so that they
/// do not restart each other.
/// </summary>
internal sealed class TransactionQueue(RequestRouter group, TimeProvider time)
{
    // A transaction starts when all earlier ones that share a key with it have ended. The owners then see only one
    // contender of each node for a key, however many clients the node has. The queue only saves work: the locks at the
    // owners still make transactions serializable. A transaction that has waited half a second for a lock leaves the
    // queue, and so do all behind it.
    //
    // A transaction holds its keys for two or three round trips, which would limit a hot key to a few hundred commands
    // per second. Small commands that have waited therefore form a batch, which the oldest of them runs as one
    // transaction. A command may join once all its predecessors have ended or are in the batch:
    //
    //   running      waiting
    //   DEL a b  ◄─  DEL a c  ◄─  DEL c d  ◄─  DEL d x        The next batch is "DEL a c" and "DEL c d".
    //   DEL x y  ◄─────────────────────────────────┘
    //
    // Sources: Thomson et al., "Calvin: Fast Distributed Transactions for Partitioned Database Systems", 2012, for the
    // order; Hendler et al., "Flat Combining and the Synchronization-Parallelism Tradeoff", 2010, for the batches.

    /// <summary>The number of running and waiting transactions on one key, beyond which others are refused.</summary>
    public const int MaxTransactionsPerKey = 8_192;

    /// <summary>The total length of the commands in a batch, which keeps its work at an owner brief.</summary>
    public const int MaxBatchBytes = 16 << 10;

    /// <summary>The length that a shorter command counts as, which limits a batch to 128 commands.</summary>
    private const int MinCommandBytes = 128;

    private const int MaxRetainedKeys = 4_096;

    private readonly OrderedLock _lock = new();

    /// <summary>For the hash of each key in use: its latest transaction, and the number of its transactions.</summary>
    private readonly Dictionary<ulong, (QueuedTransaction? Last, int Count)> _keys = [];

    public RequestRouter Group => group;

    /// <summary>
    /// Waits until the caller must run <see cref="QueuedTransaction.Batch"/>, or until another caller has run the
    /// command. Dispose the result afterwards.
    /// </summary>
    /// <param name="keys">The keys that the transaction locks.</param>
    /// <param name="command">What another caller needs to run the transaction, or null to run it alone.</param>
    /// <param name="commandBytes">The length of the command.</param>
    /// <exception cref="CacheException">Too many transactions wait for one of the keys.</exception>
    public async ValueTask<QueuedTransaction> EnterAsync(CacheKey[] keys, object? command = null, int commandBytes = 0)
    {
        var entered = new QueuedTransaction(this, keys, Deadline.After(TransactionLockManager.RetryTimeout, time))
        {
            Command = commandBytes < MaxBatchBytes ? command : null,
            Bytes = Math.Max(commandBytes, MinCommandBytes),
        };
        if (!TryAdd(entered))
        {
            throw new CacheException(
                CacheFailure.Busy, "Too many commands are waiting for the same key. Nothing was written.");
        }

        if (entered.Waiter is { } waiter) await waiter.Task;
        return entered;
    }

    /// <summary>Removes a batch, ends the waits of its other callers, and starts its successors.</summary>
    public void Leave(QueuedTransaction leader)
    {
        List<QueuedTransaction> woken;
        using (_lock.Enter())
        {
            List<QueuedTransaction> ready = [];
            foreach (QueuedTransaction ended in leader.Batch.Where(static each => !each.IsDetached))
            {
                RemoveKeys(ended);
                foreach (QueuedTransaction next in ended.Successors)
                {
                    if (next.IsDetached) continue;
                    next.ContendedOwner = leader.ContendedOwner ?? next.ContendedOwner;
                    if (--next.PredecessorCount == 0 && !next.IsInBatch) ready.Add(next);
                }
            }

            woken = [.. leader.Batch.Skip(1), .. FormBatches(ready)];
            leader.Batch = [];
            if (_keys is { Count: 0, Capacity: > MaxRetainedKeys }) _keys.TrimExcess();
        }

        Wake(woken);
    }

    /// <summary>Lets each transaction of a batch run alone, without changing its place in the queue.</summary>
    public void Split(QueuedTransaction leader)
    {
        List<QueuedTransaction> woken;
        using (_lock.Enter())
        {
            List<QueuedTransaction> others = [.. leader.Batch.Skip(1)];
            leader.Batch = [leader];
            foreach (QueuedTransaction other in others)
            {
                other.Command = null;
                other.IsInBatch = false;
            }

            woken = FormBatches(others.FindAll(static other => other.PredecessorCount == 0));
        }

        Wake(woken);
    }

    /// <summary>
    /// Removes a transaction that waits for a slow holder of its keys, and lets all that wait behind it run at once.
    /// Some of them may not need those keys, and a slow command must delay only its own keys.
    /// </summary>
    public void Detach(QueuedTransaction blocked)
    {
        List<QueuedTransaction> detached = [blocked];
        using (_lock.Enter())
        {
            Invariant.Assert(blocked.Batch.Count == 1, "A blocked batch is split first.");
            if (blocked.IsDetached) return;
            blocked.IsDetached = true;
            for (int i = 0; i < detached.Count; i++)
            {
                RemoveKeys(detached[i]);
                foreach (QueuedTransaction next in detached[i].Successors.Where(static each => !each.IsDetached))
                {
                    next.IsDetached = true;
                    next.IsInBatch = true;
                    next.Batch = [next];
                    next.ContendedOwner = null;
                    detached.Add(next);
                }
            }
        }

        Wake(detached[1..]);
    }

    private static void Wake(List<QueuedTransaction> woken) => woken.ForEach(static each => each.Waiter!.SetResult());

    // Divides transactions without predecessors into batches, and returns the first transaction of each batch.
    private static List<QueuedTransaction> FormBatches(List<QueuedTransaction> ready)
    {
        List<QueuedTransaction> leaders = [];
        for (int i = 0; i < ready.Count; i++)
        {
            QueuedTransaction leader = ready[i];
            if (leader.IsInBatch) continue;
            leader.Batch = CanJoin(leader) ? CollectBatch(ready, i) : [leader];
            foreach (QueuedTransaction member in leader.Batch) member.IsInBatch = true;
            leaders.Add(leader);
        }

        return leaders;
    }

    // Takes ready transactions and then their successors, so that each one follows all its predecessors.
    private static List<QueuedTransaction> CollectBatch(List<QueuedTransaction> ready, int first)
    {
        List<QueuedTransaction> batch = [ready[first]];
        int freeBytes = MaxBatchBytes - ready[first].Bytes;
        for (int i = first + 1; i < ready.Count && freeBytes >= MinCommandBytes; i++) AddIfPossible(ready[i]);

        Dictionary<QueuedTransaction, int> predecessorsInBatch = [];
        for (int i = 0; i < batch.Count; i++)
        {
            foreach (QueuedTransaction next in batch[i].Successors)
            {
                ref int count = ref CollectionsMarshal.GetValueRefOrAddDefault(predecessorsInBatch, next, out _);
                if (++count == next.PredecessorCount) AddIfPossible(next);
            }
        }

        return batch;

        void AddIfPossible(QueuedTransaction candidate)
        {
            if (candidate.Bytes > freeBytes || !CanJoin(candidate)) return;
            freeBytes -= candidate.Bytes;
            batch.Add(candidate);
        }
    }

    // A transaction that has waited for too long fails, which it must do alone.
    private static bool CanJoin(QueuedTransaction transaction) =>
        transaction is { Command: not null, IsInBatch: false } && transaction.Deadline.Remaining > TimeSpan.Zero;

    private bool TryAdd(QueuedTransaction added)
    {
        using (_lock.Enter())
        {
            foreach (ulong hash in added.KeyHashes)
            {
                if (_keys.GetValueOrDefault(hash).Count >= MaxTransactionsPerKey) return false;
            }

            foreach (ulong hash in added.KeyHashes)
            {
                (QueuedTransaction? last, int count) = _keys.GetValueOrDefault(hash);
                _keys[hash] = (added, count + 1);
                if (last is null || (last.Successors is [.., var latest] && latest == added)) continue;
                last.Successors.Add(added);
                added.PredecessorCount++;
            }

            added.IsInBatch = added.PredecessorCount == 0;
            if (added.IsInBatch) added.Batch = [added];
            else added.Waiter = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return true;
        }
    }

    private void RemoveKeys(QueuedTransaction ended)
    {
        foreach (ulong hash in ended.KeyHashes)
        {
            (QueuedTransaction? last, int count) = _keys[hash];
            if (count == 1) _keys.Remove(hash);
            else _keys[hash] = (last == ended ? null : last, count - 1);
        }
    }
}
