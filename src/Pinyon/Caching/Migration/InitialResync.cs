using Pinyon.Replication;

namespace Pinyon.Migration;

/// <summary>
/// Decides how long a starting node waits for its replicas before it is ready. This class is thread-safe.
/// </summary>
/// <param name="slots">Knows which copies are missing.</param>
/// <param name="scans">Knows when the last entry of a resync has arrived.</param>
/// <param name="timeout">The time without progress after which the node stops waiting.</param>
/// <param name="time">The node's clock.</param>
internal sealed class InitialResync(SlotCoordinator slots, ScanActivity scans, TimeSpan timeout, MonotonicTime time)
{
    /// <summary>The monotonic time of the first call of <see cref="HasEnded"/>, or 0.</summary>
    private long _startedAt;

    /// <summary>Returns whether the resync is complete or has stalled. The first call starts the timeout.</summary>
    public bool HasEnded()
    {
        long now = time.Now;
        Interlocked.CompareExchange(ref _startedAt, now, comparand: 0);
        long progressedAt = Math.Max(Volatile.Read(ref _startedAt), scans.ReceivedAt);
        return slots.GetMissingCopies().IsEmpty || now - progressedAt >= timeout.TotalMilliseconds;
    }
}
