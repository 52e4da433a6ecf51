namespace Pinyon.Peering.Lanes.Sockets;

/// <summary>
/// The state of one thread's read loop on a client connection. The thread alternates between reading replies and
/// running the callers' continuations inline.
/// </summary>
/// <remarks>
/// Most continuations immediately send their next request, so running them inline lets requests stay batched and avoids
/// a thread switch for each. However, a continuation can run arbitrary code. If a batch takes longer than a few thread
/// switches would, the remaining continuations move to the thread pool. If a continuation blocks,
/// <see cref="LaneWatch"/> abandons this loop and starts a new reading thread, so that other callers are not delayed.
/// </remarks>
/// <param name="watch">Detects a continuation that blocks.</param>
/// <param name="readOn">Starts a replacement reading thread.</param>
/// <param name="time">The clock that limits inline continuations to 500 µs after each read.</param>
internal sealed class LaneTurn(LaneWatch watch, Action readOn, TimeProvider time)
{
    private const long Reading = 0;
    private const long Over = -1;

    private readonly long _budget = time.TimestampFrequency / 2_000;
    private LaneHandover _handover = new();
    private long _state = Reading;

    /// <summary>
    /// The number of batches that this loop has started to complete. <see cref="LaneWatch"/> uses it to detect whether
    /// the connection is active.
    /// </summary>
    public long Count { get; private set; }

    /// <summary>
    /// Adds a request whose reply has arrived to the current batch. A synchronous caller's request is completed
    /// immediately instead, because the thread pool may have no free thread to wake that caller.
    /// </summary>
    public void Add(LaneCall call)
    {
        if (call.IsBlocking) call.Complete();
        else _handover.Add(call);
    }

    /// <summary>
    /// Completes the requests of the current batch inline, and moves the rest to the thread pool if that takes longer
    /// than 500 µs.
    /// </summary>
    /// <returns>
    /// False if the watchdog has replaced this thread in the meantime, in which case the thread must stop reading.
    /// </returns>
    public bool HandOver()
    {
        if (!_handover.HasMore)
        {
            return true;
        }

        Count++;
        long began = Math.Max(1, time.GetTimestamp());
        Interlocked.Exchange(ref _state, began);
        watch.Wake();

        LaneHandover handover = _handover;
        bool isInTime = true;
        for (int count = 1; isInTime && handover.CompleteNext(); count++)
        {
            isInTime = count % 8 != 0 || time.GetTimestamp() - began <= _budget;
        }

        if (Interlocked.CompareExchange(ref _state, Reading, began) != began)
        {
            return false;
        }

        if (isInTime)
        {
            handover.Clear();
            return true;
        }

        GiveAway(handover);
        _handover = new LaneHandover();
        return true;
    }

    /// <summary>
    /// Starts a replacement reading thread if this loop has been running the continuations of one batch since the
    /// timestamp <paramref name="moment"/> or earlier.
    /// </summary>
    public void EndIfHeldUp(long moment)
    {
        long state = Interlocked.Read(ref _state);
        bool isBlocked = state is not (Reading or Over) && state <= moment;
        if (!isBlocked || Interlocked.CompareExchange(ref _state, Over, state) != state)
        {
            return;
        }

        GiveAway(_handover);
        readOn();
    }

    /// <summary>
    /// Ends the read loop. Requests whose replies have already been read are completed on the thread pool.
    /// </summary>
    public void End() => GiveAway(_handover);

    private static void GiveAway(LaneHandover handover)
    {
        if (handover.HasMore)
        {
            ThreadPool.UnsafeQueueUserWorkItem(handover, preferLocal: false);
        }
    }
}
