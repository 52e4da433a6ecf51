namespace Pinyon.Transactions;

/// <summary>A transaction's place in a <see cref="TransactionQueue"/>. Only the queue sets its properties.</summary>
/// <param name="queue">The queue.</param>
/// <param name="keys">The keys that the transaction locks.</param>
/// <param name="deadline">The end of its waits, in the queue and for locks.</param>
internal sealed class QueuedTransaction(TransactionQueue queue, CacheKey[] keys, Deadline deadline) : IDisposable
{
    public TransactionQueue Queue => queue;

    public Deadline Deadline => deadline;

    public CacheKey[] Keys { get; } = keys;

    public ulong[] KeyHashes { get; } = [.. keys.Select(static key => key.Hash).Distinct()];

    /// <summary>What another caller needs to run this transaction in its batch, or null if it runs alone.</summary>
    public object? Command { get; set; }

    /// <summary>The transaction's share of <see cref="TransactionQueue.MaxBatchBytes"/>.</summary>
    public int Bytes { get; init; }

    /// <summary>
    /// The transactions that the caller must run as one, in this order, starting with its own. Empty if another caller
    /// has run this transaction.
    /// </summary>
    public IReadOnlyList<QueuedTransaction> Batch { get; set; } = [];

    /// <summary>Whether the transaction is in its own or in another one's <see cref="Batch"/>.</summary>
    public bool IsInBatch { get; set; }

    /// <summary>Whether the transaction runs without a place in the queue, like one whose keys are unknown.</summary>
    public bool IsDetached { get; set; }

    /// <summary>The transactions that are next on some of the keys.</summary>
    public List<QueuedTransaction> Successors { get; } = [];

    /// <summary>The number of transactions in the queue that have this one among their successors.</summary>
    public int PredecessorCount { get; set; }

    /// <summary>Ends the caller's wait, or is null if the caller did not have to wait.</summary>
    public TaskCompletionSource? Waiter { get; set; }

    /// <summary>The owner at which this transaction or an earlier one last lost a conflict, or null.</summary>
    public string? ContendedOwner { get; set; }

    /// <summary>Returns the keys of the batch that the <see cref="ContendedOwner"/> owns.</summary>
    public CacheKey[] GetContendedKeys() => ContendedOwner is null
        ? []
        : [.. Batch.SelectMany(static each => each.Keys).Distinct().Where(key => GetOwner(key) == ContendedOwner)];

    /// <summary>Lets the successors wait for the owner of <paramref name="key"/> first.</summary>
    public void RecordConflict(CacheKey key) => ContendedOwner = GetOwner(key);

    /// <summary>Ends the batch, if the caller has one. It may be called repeatedly.</summary>
    public void Dispose()
    {
        if (Batch.Count > 0) queue.Leave(this);
    }

    private string GetOwner(CacheKey key) => queue.Group.Local.GetOwnerName(key);
}
