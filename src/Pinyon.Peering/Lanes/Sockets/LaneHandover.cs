namespace Pinyon.Peering.Lanes.Sockets;

/// <summary>
/// A batch of requests whose replies arrived in one socket read. The reading thread and thread-pool threads can
/// complete the requests concurrently.
/// </summary>
internal sealed class LaneHandover : IThreadPoolWorkItem
{
    private readonly List<LaneCall> _calls = [];
    private int _claimed;

    public bool HasMore => Volatile.Read(ref _claimed) < _calls.Count;

    /// <summary>Adds a request to the batch. Must not be called once the completion of the batch has started.</summary>
    public void Add(LaneCall call) => _calls.Add(call);

    /// <summary>Completes the next request on the current thread. Returns false if none is left. Thread-safe.</summary>
    public bool CompleteNext()
    {
        int next = Interlocked.Increment(ref _claimed) - 1;
        if (next >= _calls.Count)
        {
            return false;
        }

        _calls[next].Complete();
        return true;
    }

    /// <summary>Empties the batch for reuse. No other thread may be using the batch.</summary>
    public void Clear()
    {
        _calls.Clear();
        _claimed = 0;
    }

    /// <summary>
    /// Completes the remaining requests on the thread pool. Queues this work item again first, so that a blocking
    /// continuation does not delay the other requests.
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
