using Pinyon.Views;

namespace Pinyon.Migration;

/// <summary>
/// Limits how often <see cref="SlotCoordinator"/> publishes its decisions and sends its status, so that a change of a
/// large cluster leaves processor time to requests. This class is thread-safe.
/// </summary>
/// <remarks>
/// A publication takes time in proportion to the number of members, and can cause a status to each of them. Waiting
/// also saves work, because later events share the next publication, and a later status replaces an unsent one. From 64
/// members on, a node publishes only once per tick of 100 ms, and a slot can stay sealed for several ticks.
/// </remarks>
internal sealed class MigrationPacer(ViewPublisher views, NodeContext node)
{
    /// <summary>A node publishes (this size ÷ the cluster's size)² times per tick, and at least once.</summary>
    private const int OncePerTickSize = 64;

    /// <summary>The most statuses that are sent in one tick, together with the unanswered earlier ones.</summary>
    private const int MaxStatusesPerTick = 8;

    /// <summary>The statuses that are sent in one tick even if this node is starved, or members do not reply.</summary>
    private const int MinStatusesPerTick = 2;

    /// <summary>The time per member for which received statuses that are not urgent can stay unpublished.</summary>
    private static readonly TimeSpan DeferralPerMember = TimeSpan.FromMilliseconds(10);

    /// <summary>The time between the publications of a starved node, unless requests are waiting for them.</summary>
    private static readonly TimeSpan StarvedInterval = TimeSpan.FromMilliseconds(400);

    /// <summary>How long a scan stays throttled, and how long after a member's loss no scan is throttled.</summary>
    private static readonly TimeSpan ThrottleWindow = TimeSpan.FromMinutes(1);

    private int _publications;
    private int _statusPermits = MaxStatusesPerTick;
    private long _publishedAt;
    private long _lastLossAt = int.MinValue;

    /// <summary>Whether an event may be published now, instead of by a tick.</summary>
    public bool MayPublishNow => !IsStarved && _publications * Size * Size < OncePerTickSize * OncePerTickSize;

    /// <summary>Whether a tick may publish events for which no request waits.</summary>
    public bool MayPublishOnTick => !IsStarved || SincePublication >= StarvedInterval;

    /// <summary>Whether a tick should publish the statuses that are not urgent.</summary>
    public bool AreDeferredStatusesDue => SincePublication >= DeferralPerMember * Size;

    /// <summary>Whether this node is short of processor time, in a cluster whose statuses can be the cause.</summary>
    private bool IsStarved => IsLargeCluster && views.LocalState.Health.IsStarved;

    private bool IsLargeCluster => views.Current.Slots.IsLargeCluster;

    private int Size => views.Current.Members.Length;

    private TimeSpan SincePublication => TimeSpan.FromMilliseconds(node.Time.Now - Volatile.Read(ref _publishedAt));

    /// <summary>Renews the limits. Call this method at the start of each tick.</summary>
    public void Tick(int unansweredStatuses)
    {
        int permits = IsStarved ? 0 : MaxStatusesPerTick - unansweredStatuses;
        Volatile.Write(ref _statusPermits, Math.Max(permits, MinStatusesPerTick));
        Volatile.Write(ref _publications, 0);
    }

    public void RecordPublication()
    {
        Interlocked.Increment(ref _publications);
        Volatile.Write(ref _publishedAt, node.Time.Now);
    }

    /// <summary>Returns true if a status may be sent now, and counts that status.</summary>
    public bool TryTakeStatusPermit() => !IsLargeCluster || Interlocked.Decrement(ref _statusPermits) >= 0;

    /// <summary>Records that a member has failed or is leaving.</summary>
    public void RecordLoss() => Volatile.Write(ref _lastLossAt, node.Time.Now);

    /// <summary>
    /// Returns whether a scan to a joining member is throttled. It is not while entries have fewer copies than usual.
    /// </summary>
    public bool MayThrottle(long scanStartedAt)
    {
        long windowStart = node.Time.Now - (long)ThrottleWindow.TotalMilliseconds;
        bool hasRecentLoss = views.LocalState.IsLeaving || Volatile.Read(ref _lastLossAt) >= windowStart;
        return !hasRecentLoss && scanStartedAt > windowStart;
    }
}
