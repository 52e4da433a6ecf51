namespace Pinyon.Timing;

/// <summary>Limits the number of concurrent operations. Further operations wait in a FIFO queue.</summary>
/// <remarks>Unlike a semaphore, it never moves a waiter to the thread pool, and so works in virtual time.</remarks>
internal sealed class FifoLimiter(int limit)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<Action> _queue = [];
    private int _activeCount;

    /// <summary>The number of operations that wait for a permit. It is read without the lock, and may lag.</summary>
    public int QueueLength => _queue.Count;

    /// <summary>
    /// Requests a permit, and invokes the callback in <paramref name="waiter"/> once the permit is granted. That
    /// happens synchronously if a permit is free.
    /// </summary>
    public void Acquire(LinkedListNode<Action> waiter)
    {
        lock (_lock)
        {
            if (_activeCount == limit)
            {
                _queue.AddLast(waiter);
                return;
            }

            _activeCount++;
        }

        waiter.Value();
    }

    /// <summary>Waits for a permit, and returns false if none became free within the timeout.</summary>
    public async ValueTask<bool> TryAcquireAsync(TimeSpan timeout, TimeProvider time)
    {
        var granted = new TaskCompletionSource();
        var waiter = new LinkedListNode<Action>(granted.SetResult);
        Acquire(waiter);
        if (granted.Task.IsCompleted) return true;

        if (timeout > TimeSpan.Zero) await granted.Task.CompletesWithinAsync(timeout, time, default);
        await Task.Yield(); // Leave the stack of the operation that has released the permit.
        return !TryCancelWait(waiter);
    }

    /// <summary>Removes a waiter from the queue.</summary>
    /// <returns>False if the waiter has already been granted a permit.</returns>
    public bool TryCancelWait(LinkedListNode<Action> waiter)
    {
        lock (_lock)
        {
            if (waiter.List is null) return false;
            _queue.Remove(waiter);
            return true;
        }
    }

    /// <summary>
    /// Releases a permit and passes it to the next waiter, if any. Call it exactly once per granted permit.
    /// </summary>
    public void Release()
    {
        LinkedListNode<Action>? next;
        lock (_lock)
        {
            next = _queue.First;
            if (next is null) _activeCount--;
            else _queue.RemoveFirst();
        }

        next?.Value();
    }
}
