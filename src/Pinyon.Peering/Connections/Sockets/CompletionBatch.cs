namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// A batch of requests whose replies arrived in one socket read. The reading thread and thread-pool threads can
/// complete the requests concurrently.
/// </summary>
internal sealed class CompletionBatch : IThreadPoolWorkItem
{
    private readonly List<ICompletion> _requests = [];
    private int _nextIndex;

    public bool HasMore => Volatile.Read(ref _nextIndex) < _requests.Count;

    /// <summary>Adds a request to the batch. Must not be called once the completion of the batch has started.</summary>
    public void Add(ICompletion request) => _requests.Add(request);

    /// <summary>Completes the next request on the current thread. Returns false if none is left. Thread-safe.</summary>
    public bool CompleteNext()
    {
        int next = Interlocked.Increment(ref _nextIndex) - 1;
        if (next >= _requests.Count)
        {
            return false;
        }

        _requests[next].Complete();
        return true;
    }

    /// <summary>Empties the batch for reuse. No other thread may be using the batch.</summary>
    public void Clear()
    {
        _requests.Clear();
        _nextIndex = 0;
    }

    /// <summary>
    /// Completes the batch's remaining requests on a thread-pool thread. First queues this batch to the thread pool
    /// again, so that another thread takes over if a caller's continuation blocks this one.
    /// </summary>
    void IThreadPoolWorkItem.Execute()
    {
        if (HasMore)
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }

        while (CompleteNext())
        {
        }
    }
}
