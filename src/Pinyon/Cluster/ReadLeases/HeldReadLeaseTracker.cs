namespace Pinyon.ReadLeases;

/// <summary>
/// Tracks the current read lease that this node holds from one owner, and replaces it when the owner grants a new one.
/// </summary>
/// <param name="counters">The node-wide counters that issue lease IDs and count lost leases.</param>
internal sealed class HeldReadLeaseTracker(ReadLeaseCounters counters)
{
    private HeldReadLease? _current;
    private bool _isReleased;

    /// <summary>The latest expiration of a lease that <see cref="Tick"/> has seen, in monotonic milliseconds.</summary>
    private long _seenExpiration;

    /// <summary>Returns whether this node or the owner is leaving, in which case a lease is expected to end.</summary>
    public Func<bool> IsEndExpected { get; init; } = static () => false;

    /// <summary>Returns the current read lease, or null if there is none or it has expired.</summary>
    public HeldReadLease? GetValidLease(long now) =>
        Volatile.Read(ref _current) is { } lease && lease.IsValid(now) ? lease : null;

    /// <summary>Returns true if the next get from the owner should ask for a new or renewed read lease.</summary>
    public bool ShouldRequestLease(long now) => GetValidLease(now + ReadLeaseTimes.PiggybackMargin) is null;

    /// <summary>
    /// Applies the read lease grant in a reply from the owner, by extending the current lease or replacing it.
    /// </summary>
    /// <param name="grant">The grant from the reply. Its lease number must not be 0.</param>
    /// <param name="sentAt">The monotonic time at which the request was sent, in milliseconds.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    /// <returns>
    /// The lease that covers the entries in the same reply, or null if the reply belongs to an older lease.
    /// </returns>
    public HeldReadLease? ApplyGrant(ReadLeaseGrant grant, long sentAt, long now)
    {
        while (true)
        {
            HeldReadLease? current = Volatile.Read(ref _current);
            if (current is not null)
            {
                if (current.Number == grant.Number) return Extend(current, grant, sentAt);

                // Ignore a grant with a lower number than the current lease, because it comes from a delayed reply. Do
                // so only while the current lease is valid: lease numbers are timestamps, so an owner that restarted
                // with an earlier clock also issues lower numbers, and its grants must eventually be accepted.
                if (current.Number > grant.Number && current.IsValid(now)) return null;
            }

            // Replace the current lease with one that has a new ID. Each near-cache entry stores the ID of its lease,
            // so all entries that were cached under earlier leases become invalid.
            var replacement = new HeldReadLease(grant.Number, counters.NextId());
            if (Interlocked.CompareExchange(ref _current, replacement, current) == current)
            {
                current?.MarkReplaced();
                return Extend(replacement, grant, sentAt);
            }
        }
    }

    /// <summary>Counts a lease that has expired while in use, and checks whether a renewal is due.</summary>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    /// <returns>True if the lease is valid, recently used and about to expire.</returns>
    public bool Tick(long now)
    {
        if (Volatile.Read(ref _current) is not { } lease) return false;
        if (lease.IsValid(now)) return lease.WasRecentlyUsed(now) && !lease.IsValid(now + ReadLeaseTimes.RenewalMargin);
        if (lease.ExpiresAt <= _seenExpiration) return false;

        _seenExpiration = lease.ExpiresAt;
        if (lease.WasRecentlyUsed(now) && !IsEndExpected()) counters.Lost.Add(1);
        return false;
    }

    /// <summary>Ends the current read lease, and makes all later grants ineffective.</summary>
    public void Release()
    {
        Interlocked.Exchange(ref _isReleased, true);
        Volatile.Read(ref _current)?.MarkReplaced();
    }

    private HeldReadLease Extend(HeldReadLease lease, ReadLeaseGrant grant, long sentAt)
    {
        if (grant.Milliseconds > 0 && !Volatile.Read(ref _isReleased)) lease.Extend(sentAt, grant.Milliseconds);
        return lease;
    }
}
