namespace Pinyon.Cluster.Leases;

/// <summary>
/// Tracks the current read lease that this node holds from one owner, and replaces it when the owner grants a new one.
/// </summary>
/// <param name="counts">The node-wide counters that issue lease IDs and count lost leases.</param>
internal sealed class HeldLeases(LeaseCounts counts)
{
    private HeldLease? _current;

    /// <summary>
    /// Returns the current read lease if it is unexpired and was granted under the given ring checksum, or null
    /// otherwise.
    /// </summary>
    public HeldLease? Find(ulong ring, long now) =>
        Volatile.Read(ref _current) is { } lease && lease.Ring == ring && lease.IsHeld(now) ? lease : null;

    /// <summary>
    /// Returns true if the next request to the owner should ask for a read lease, because there is none for this ring
    /// checksum or the current one is due for renewal.
    /// </summary>
    public bool IsDue(ulong ring, long now) =>
        Volatile.Read(ref _current) is not { } lease || lease.Ring != ring || lease.IsDue(now);

    /// <summary>
    /// Applies the read lease grant in a reply from the owner, by extending the current lease or replacing it.
    /// </summary>
    /// <param name="ring">The ring checksum with which the request was sent.</param>
    /// <param name="grant">The grant from the reply. Its lease number must not be 0.</param>
    /// <param name="sentAt">The monotonic time at which the request was sent, in milliseconds.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    /// <returns>
    /// The lease that covers the entries in the same reply, or null if the reply belongs to an older lease.
    /// </returns>
    public HeldLease? Take(ulong ring, LeaseGrant grant, long sentAt, long now)
    {
        while (true)
        {
            HeldLease? known = Volatile.Read(ref _current);
            if (known is not null && known.Ring == ring)
            {
                if (known.Number == grant.Number) return Extended(known, grant, sentAt);

                // A lower lease number indicates a delayed reply. It is ignored only while the current lease is valid,
                // because an owner that restarted with an earlier clock also issues lower numbers.
                if (known.Number > grant.Number && known.IsHeld(now)) return null;
            }

            // The new lease gets an ID that was never used, which invalidates all near-cache entries of earlier leases.
            var fresh = new HeldLease(ring, grant.Number, counts.NextId());
            if (Interlocked.CompareExchange(ref _current, fresh, known) == known)
            {
                known?.Replace();
                CountIfLost(known, ring, now);
                return Extended(fresh, grant, sentAt);
            }
        }
    }

    /// <summary>
    /// Discards the current read lease if it has expired, and checks whether it needs a background renewal.
    /// </summary>
    /// <param name="ring">The current ring checksum.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    /// <returns>True if the lease is valid, recently used and due for renewal.</returns>
    public bool Tick(ulong ring, long now)
    {
        if (Volatile.Read(ref _current) is not { } lease) return false;
        if (lease.IsHeld(now)) return lease.Ring == ring && lease.IsDue(now) && lease.IsUsed(now);
        if (Interlocked.CompareExchange(ref _current, null, lease) == lease) CountIfLost(lease, ring, now);
        return false;
    }

    private static HeldLease Extended(HeldLease lease, LeaseGrant grant, long sentAt)
    {
        if (grant.Milliseconds > 0) lease.Extend(sentAt, grant.Milliseconds);
        return lease;
    }

    private void CountIfLost(HeldLease? lease, ulong ring, long now)
    {
        if (lease is not null && lease.Ring == ring && lease.IsUsed(now)) counts.Lost.Add(1);
    }
}
