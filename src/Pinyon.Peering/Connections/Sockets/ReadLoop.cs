namespace Pinyon.Peering.Connections.Sockets;

/// <summary>
/// The state of one thread's read loop on a client connection. The thread alternates between reading replies and
/// running the callers' continuations inline.
/// </summary>
/// <remarks>
/// Most continuations immediately send their next request, so running them inline lets requests stay batched and avoids
/// a thread switch for each. However, a continuation can run arbitrary code. If a batch takes longer than a few thread
/// switches would, the remaining continuations move to the thread pool. If a continuation blocks,
/// <see cref="ReadLoopWatchdog"/> abandons this loop and starts a new reading thread, so that other callers are not
/// delayed.
/// </remarks>
/// <param name="watchdog">Detects a continuation that blocks.</param>
/// <param name="startReplacement">Starts a replacement reading thread.</param>
/// <param name="time">The clock that limits inline continuations to 500 µs after each read.</param>
internal sealed class ReadLoop(ReadLoopWatchdog watchdog, Action startReplacement, TimeProvider time)
{
    private const long Reading = 0;
    private const long Abandoned = -1;

    private readonly long _inlineTimeLimit = time.TimestampFrequency / 2_000;
    private CompletionBatch _batch = new();
    private long _state = Reading;

    /// <summary>
    /// The number of reply batches (one per socket read) that this loop has started to deliver to callers.
    /// <see cref="ReadLoopWatchdog"/> watches this number to detect whether the connection is active.
    /// </summary>
    public long BatchCount { get; private set; }

    public bool IsRunningContinuations => Interlocked.Read(ref _state) is not (Reading or Abandoned);

    /// <summary>
    /// Adds a request whose reply has arrived to the batch of requests to complete. If the request's caller is
    /// synchronous, completes the request immediately instead. The batch may be moved to the thread pool, which may
    /// have no free thread to wake the blocked caller.
    /// </summary>
    public void Add(ICompletion request)
    {
        if (request.IsBlocking) request.Complete();
        else _batch.Add(request);
    }

    /// <summary>
    /// Completes the requests of the current batch inline, and moves the rest to the thread pool if that takes longer
    /// than 500 µs.
    /// </summary>
    /// <returns>
    /// False if the watchdog has replaced this thread in the meantime, in which case the thread must stop reading.
    /// </returns>
    public bool CompleteBatch()
    {
        if (!_batch.HasMore)
        {
            return true;
        }

        BatchCount++;
        long startTimestamp = Math.Max(1, time.GetTimestamp());
        Interlocked.Exchange(ref _state, startTimestamp);
        watchdog.Wake();

        CompletionBatch batch = _batch;
        bool isInTime = true;
        for (int count = 1; isInTime && batch.CompleteNext(); count++)
        {
            isInTime = count % 8 != 0 || time.GetTimestamp() - startTimestamp <= _inlineTimeLimit;
        }

        if (Interlocked.CompareExchange(ref _state, Reading, startTimestamp) != startTimestamp)
        {
            return false;
        }

        if (isInTime)
        {
            batch.Clear();
            return true;
        }

        watchdog.QueueToThreadPool(batch);
        _batch = new CompletionBatch();
        return true;
    }

    /// <summary>
    /// Starts a replacement reading thread if this loop is blocked in callers' continuations. The loop counts as
    /// blocked if it started its current batch of continuations at or before the timestamp <paramref name="cutoff"/>.
    /// </summary>
    public void ReplaceIfBlocked(long cutoff)
    {
        long state = Interlocked.Read(ref _state);
        bool isBlocked = state is not (Reading or Abandoned) && state <= cutoff;
        if (!isBlocked || Interlocked.CompareExchange(ref _state, Abandoned, state) != state)
        {
            return;
        }

        watchdog.QueueToThreadPool(_batch);
        startReplacement();
    }

    /// <summary>
    /// Ends the read loop. Requests whose replies have already been read are completed on the thread pool.
    /// </summary>
    public void Stop() => watchdog.QueueToThreadPool(_batch);
}
