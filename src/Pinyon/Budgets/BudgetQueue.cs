namespace Pinyon.Budgets;

/// <summary>
/// Tracks the reserved bytes of a <see cref="MemoryBudget"/> and the first-in, first-out queue of messages that wait
/// for bytes.
/// </summary>
/// <remarks>
/// Not thread-safe. This class only does the accounting; its caller handles timeouts and wakes the waiters.
/// </remarks>
/// <param name="capacity">
/// The maximum total of reserved bytes. A single message may exceed it when nothing else is reserved.
/// </param>
internal sealed class BudgetQueue(long capacity)
{
    // The queue is strictly ordered. A small message waits behind a large one even if it would fit, because a steady
    // stream of small messages would otherwise starve the large one. When the first waiter is removed, the next one may
    // fit immediately.

    private readonly LinkedList<BudgetWaiter> _waiting = [];

    /// <summary>The number of bytes that are currently reserved.</summary>
    public long ReservedBytes { get; private set; }

    /// <summary>The highest number of bytes that have been reserved at one time.</summary>
    public long PeakBytes { get; private set; }

    public int Waiting => _waiting.Count;

    /// <summary>
    /// Reserves bytes without waiting. Returns false if the bytes do not fit or another message is already queued.
    /// </summary>
    public bool TryReserve(long bytes)
    {
        if (_waiting.Count > 0 || !Fits(bytes)) return false;
        Reserve(bytes);
        return true;
    }

    public void Enqueue(BudgetWaiter waiter) => _waiting.AddLast(waiter.Node);

    /// <summary>Removes a waiter from the queue.</summary>
    /// <returns>False if the waiter has already been admitted.</returns>
    public bool Remove(BudgetWaiter waiter)
    {
        if (waiter.Node.List is null) return false;
        _waiting.Remove(waiter.Node);
        return true;
    }

    public void Release(long bytes) => ReservedBytes -= bytes;

    /// <summary>
    /// Dequeues the first waiter and reserves its bytes. Returns null if the queue is empty or the bytes do not fit.
    /// </summary>
    public BudgetWaiter? AdmitNext()
    {
        if (_waiting.First?.Value is not { } first || !Fits(first.Bytes)) return null;
        _waiting.RemoveFirst();
        Reserve(first.Bytes);
        return first;
    }

    private bool Fits(long bytes) => ReservedBytes == 0 || bytes <= capacity - ReservedBytes;

    private void Reserve(long bytes)
    {
        ReservedBytes += bytes;
        PeakBytes = Math.Max(PeakBytes, ReservedBytes);
    }
}
