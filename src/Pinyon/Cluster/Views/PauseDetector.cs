using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Views;

/// <summary>
/// Detects that this process has been paused for so long that other members may have taken its slots over. This class
/// is thread-safe, and takes no lock.
/// </summary>
/// <remarks>
/// Ticks and requests call <see cref="HasUnhandledPause"/> far more often than <see cref="MinPause"/>, so a longer gap
/// is a pause. Each request must check, because a buffered request can run before the first tick after the pause.
/// </remarks>
/// <param name="time">The node's monotonic clock.</param>
/// <param name="isSystemClock">Whether that clock follows the system's tick count, which is cheaper to read.</param>
internal sealed class PauseDetector(MonotonicTime time, bool isSystemClock)
{
    // After a pause, the node serves a slot, even from L1, only after the slot's fallback node has answered, is down,
    // or has failed three exchanges (see SlotStateMachine and PeerSession). If the fallback node is down but its
    // replica knows of the takeover, the node yields to that replica. In a large cluster, a node that is short of
    // processor time ignores pauses that are up to ten seconds longer than MinPause (see GracePeriod).

    /// <summary>The shortest pause after which other members may have considered this node down.</summary>
    public static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(900);

    private static readonly TimeSpan ReturnMargin = TimeSpan.FromSeconds(1);

    private long _checkedTickCount;

    // These monotonic times only rise, because a thread can be paused between reading and recording the time.
    private long _checkedAt = time.Now;
    private long _checkDueAt = time.Now + (long)MinPause.TotalMilliseconds;
    private long _resumedAt;
    private long _handledResumeAt;
    private long _longPauseEndedAt;

    /// <summary>The time after which others update a silent node's keys. With zero, no pause counts as long.</summary>
    public TimeSpan UpdateFailoverTimeout { private get; init; }

    /// <summary>The time by which a gap must exceed <see cref="MinPause"/> to count as a pause.</summary>
    public TimeSpan GracePeriod { get; set; }

    /// <summary>The monotonic time at which the latest pause ended, or 0 if there was none.</summary>
    public long ResumedAt => Volatile.Read(ref _resumedAt);

    /// <summary>The same for the latest pause after which other members may have updated this node's keys.</summary>
    public long LongPauseEndedAt => Volatile.Read(ref _longPauseEndedAt);

    private bool IsUnhandled => ResumedAt > Volatile.Read(ref _handledResumeAt);

    /// <summary>
    /// Records that this process is running, and returns whether it has had a pause that the cluster view does not
    /// reflect yet.
    /// </summary>
    [SuppressMessage("ApiDesign", "RS0030", Justification = "The tick count only saves readings of the system clock.")]
    public bool HasUnhandledPause()
    {
        long tickCount = Environment.TickCount64;
        if (tickCount != Volatile.Read(ref _checkedTickCount) || !isSystemClock) Check(tickCount);
        return IsUnhandled;
    }

    /// <summary>Returns whether there is an unhandled pause at a monotonic time that the caller has read.</summary>
    public bool MayHavePaused(long now) => now >= Volatile.Read(ref _checkDueAt) || IsUnhandled;

    /// <summary>Records that the cluster view reflects the pause that ended at the given time.</summary>
    public void MarkHandled(long resumedAt) => Atomic.Raise(ref _handledResumeAt, resumedAt);

    // The timeout of the other members keeps running in the moment that this node needs to return.
    private bool IsLong(TimeSpan gap) =>
        gap >= MinPause && UpdateFailoverTimeout > TimeSpan.Zero && gap + ReturnMargin >= UpdateFailoverTimeout;

    private void Check(long tickCount)
    {
        long now = time.Now;
        long gap = now - Volatile.Read(ref _checkedAt);
        if (IsLong(TimeSpan.FromMilliseconds(gap))) Atomic.Raise(ref _longPauseEndedAt, now);
        if (now >= Volatile.Read(ref _checkDueAt)) Atomic.Raise(ref _resumedAt, now);
        Atomic.Raise(ref _checkedAt, now);
        Atomic.Raise(ref _checkDueAt, now + (long)(MinPause + GracePeriod).TotalMilliseconds);
        Volatile.Write(ref _checkedTickCount, tickCount);
    }
}
