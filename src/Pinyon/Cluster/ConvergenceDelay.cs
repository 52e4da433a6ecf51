using Pinyon.Timing;

namespace Pinyon.Cluster;

/// <summary>
/// Briefly prevents this node from serving redirected requests for slots that it does not own, so that a pending
/// membership change has time to reach this node.
/// </summary>
/// <param name="time">This node's monotonic clock.</param>
/// <param name="requestTimeout">
/// The request timeout. The delay is a third of this timeout, but at most one second.
/// </param>
internal sealed class ConvergenceDelay(MonotonicTime time, TimeSpan requestTimeout)
{
    // A request that was already redirected once can arrive for another member's slot for two reasons:
    //
    // 1. This node's member list is out of date. Another member still serves the slot, so a read here would miss its
    //    entry, and an increment would start at zero and overwrite it. The request must not be served yet.
    // 2. The member lists differ permanently. No member serves the slot, so the request would fail forever unless this
    //    node serves it.
    //
    // This node cannot tell the two apart, so it waits briefly before it serves such requests. In the first case, the
    // new member list arrives during the wait, and replaces this delay together with the slot table.

    private const long MaxDelayMilliseconds = 1000;

    /// <summary>
    /// If no redirected request has arrived for this many milliseconds, the next one starts the convergence delay
    /// again.
    /// </summary>
    private const long ResetAfterMilliseconds = 10_000;

    private readonly long _delayMilliseconds =
        Math.Min(MaxDelayMilliseconds, (long)requestTimeout.TotalMilliseconds / 3);
    private readonly Lock _lock = new();
    private long _firstRequestAt;
    private long _lastRequestAt = -ResetAfterMilliseconds;

    /// <summary>Records the arrival of a redirected request for another member's slot.</summary>
    /// <returns>True if the convergence delay is still running, so the request must not be served here yet.</returns>
    public bool ShouldDefer()
    {
        lock (_lock)
        {
            long now = time.Now;
            if (now - _lastRequestAt > ResetAfterMilliseconds) _firstRequestAt = now;
            _lastRequestAt = now;
            return now - _firstRequestAt < _delayMilliseconds;
        }
    }
}
