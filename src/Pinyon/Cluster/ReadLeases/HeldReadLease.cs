namespace Pinyon.ReadLeases;

/// <summary>
/// A read lease that this node holds from one owner. While it is valid, this node may serve that owner's entries from
/// the near cache.
/// </summary>
/// <param name="number">The lease number that the owner assigned.</param>
/// <param name="id">
/// An ID that is unique among all leases on this node, by which a near-cache entry refers to its lease.
/// </param>
internal sealed class HeldReadLease(ulong number, long id)
{
    // The lease must expire on this node before it expires on the owner. This node therefore counts from when it sent
    // the request, while the owner counts from its later reply. This node also subtracts 1% to allow for clock drift.

    private long _expiresAt;
    private long _usedAt = long.MinValue / 2;
    private volatile bool _isReplaced;

    public ulong Number { get; } = number;

    public long Id { get; } = id;

    /// <summary>The end of the last renewal, in monotonic milliseconds.</summary>
    public long ExpiresAt => Volatile.Read(ref _expiresAt);

    /// <summary>
    /// Returns true if the lease has neither expired nor been replaced, so its near-cache entries may be served.
    /// </summary>
    public bool IsValid(long now) => now < Volatile.Read(ref _expiresAt) && !_isReplaced;

    /// <summary>Invalidates this lease before it expires, because the owner has granted a new one.</summary>
    public void MarkReplaced() => _isReplaced = true;

    /// <summary>
    /// Returns true if a near-cache entry under this lease was read within the last
    /// <see cref="ReadLeaseTimes.IdleTimeout"/> milliseconds.
    /// </summary>
    public bool WasRecentlyUsed(long now) => now - Volatile.Read(ref _usedAt) < ReadLeaseTimes.IdleTimeout;

    /// <summary>
    /// Records that a near-cache entry under this lease was read, so that the lease keeps being renewed. To avoid
    /// contention, the timestamp is updated at most once per second.
    /// </summary>
    public void MarkUsed(long now)
    {
        if (now - Volatile.Read(ref _usedAt) >= ReadLeaseTimes.Duration) Volatile.Write(ref _usedAt, now);
    }

    /// <summary>
    /// Extends the lease to <paramref name="milliseconds"/> after <paramref name="sentAt"/>, the time at which the
    /// request was sent. Never shortens the lease, because grants can arrive out of order.
    /// </summary>
    public void Extend(long sentAt, long milliseconds)
    {
        long duration = Math.Min(milliseconds, ReadLeaseTimes.Duration);
        Atomic.Raise(ref _expiresAt, sentAt + duration - duration / 100);
    }
}
