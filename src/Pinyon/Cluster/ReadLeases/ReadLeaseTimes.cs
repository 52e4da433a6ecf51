namespace Pinyon.ReadLeases;

/// <summary>The durations that govern read leases, in milliseconds of a monotonic clock.</summary>
internal static class ReadLeaseTimes
{
    /// <summary>
    /// The duration of a read lease, in milliseconds. A longer lease needs fewer renewals and survives longer pauses of
    /// the lease holder. In exchange, writes wait longer for an unresponsive lease holder, and near-cache entries from
    /// a departed owner can be served for longer.
    /// </summary>
    public const long Duration = 1000;

    /// <summary>The remaining time of a read lease below which any get also renews it, in milliseconds.</summary>
    public const long PiggybackMargin = 2 * Duration / 3;

    /// <summary>
    /// The remaining time of a read lease below which the next tick sends a renewal, in milliseconds. With ten ticks
    /// per second, a lease is renewed every 600 ms.
    /// </summary>
    public const long RenewalMargin = 420;

    /// <summary>
    /// How long a member is refused a new read lease after it has delayed a write, in milliseconds. A member that
    /// repeatedly becomes unresponsive can therefore delay writes at most once in this period.
    /// </summary>
    public const long Cooldown = 10_000;

    /// <summary>
    /// How long a lease holder keeps renewing a read lease after the last near-cache read under it, in milliseconds.
    /// </summary>
    public const long IdleTimeout = 6_000;

    /// <summary>How long an owner waits for a lease holder to confirm an invalidation.</summary>
    public static readonly TimeSpan AcknowledgementTimeout = TimeSpan.FromMilliseconds(Duration / 3);
}
