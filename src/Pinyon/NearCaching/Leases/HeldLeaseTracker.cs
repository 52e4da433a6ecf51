namespace Pinyon.NearCaching.Leases;

/// <summary>
/// Tracks the current read lease that this node holds from one owner, and replaces it when the owner grants a new one.
/// </summary>
/// <param name="counters">The node-wide counters that issue lease IDs and count lost leases.</param>
internal sealed class HeldLeaseTracker(ReadLeaseCounters counters)
{
    private HeldLease? _current;
    private bool _isReleased;

    /// <summary>Returns whether this node or the owner is leaving, in which case a lease is expected to end.</summary>
    public Func<bool> IsEndExpected { get; init; } = static () => false;

    /// <summary>
    /// Returns the current read lease if it is unexpired and was granted under the member list that
    /// <paramref name="ringChecksum"/> identifies, or null otherwise.
    /// </summary>
    public HeldLease? GetValidLease(ulong ringChecksum, long now) =>
        Volatile.Read(ref _current) is { } lease && lease.RingChecksum == ringChecksum && lease.IsValid(now)
            ? lease
            : null;

    /// <summary>
    /// Returns true if the next request to the owner should ask for a read lease. That is the case if this node has
    /// none for the member list that <paramref name="ringChecksum"/> identifies, or if the lease is due for renewal.
    /// </summary>
    public bool ShouldRequestLease(ulong ringChecksum, long now) =>
        Volatile.Read(ref _current) is not { } lease || lease.RingChecksum != ringChecksum || lease.IsRenewalDue(now);

    /// <summary>
    /// Applies the read lease grant in a reply from the owner, by extending the current lease or replacing it.
    /// </summary>
    /// <param name="ringChecksum">The ring checksum with which the request was sent.</param>
    /// <param name="grant">The grant from the reply. Its lease number must not be 0.</param>
    /// <param name="sentAt">The monotonic time at which the request was sent, in milliseconds.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    /// <returns>
    /// The lease that covers the entries in the same reply, or null if the reply belongs to an older lease.
    /// </returns>
    public HeldLease? ApplyGrant(ulong ringChecksum, ReadLeaseGrant grant, long sentAt, long now)
    {
        while (true)
        {
            HeldLease? current = Volatile.Read(ref _current);
            if (current is not null && current.RingChecksum == ringChecksum)
            {
                if (current.Number == grant.Number) return Extend(current, grant, sentAt);

                // Ignore a grant with a lower number than the current lease, because it comes from a delayed reply. Do
                // so only while the current lease is valid: lease numbers are timestamps, so an owner that restarted
                // with an earlier clock also issues lower numbers, and its grants must eventually be accepted.
                if (current.Number > grant.Number && current.IsValid(now)) return null;
            }

            // Replace the current lease with one that has a new ID. Each near-cache entry stores the ID of its lease,
            // so all entries that were cached under earlier leases become invalid.
            var replacement = new HeldLease(ringChecksum, grant.Number, counters.NextId());
            if (Interlocked.CompareExchange(ref _current, replacement, current) == current)
            {
                // An owner replaces an unexpired lease when it has handed over slots, which is not a loss.
                if (current?.IsValid(now) is false) CountIfLost(current, ringChecksum, now);
                current?.MarkReplaced();
                return Extend(replacement, grant, sentAt);
            }
        }
    }

    /// <summary>
    /// Discards the current read lease if it has expired, and checks whether it needs a background renewal.
    /// </summary>
    /// <param name="ringChecksum">The current ring checksum.</param>
    /// <param name="now">The current monotonic time, in milliseconds.</param>
    /// <returns>True if the lease is valid, recently used and due for renewal.</returns>
    public bool Tick(ulong ringChecksum, long now)
    {
        if (Volatile.Read(ref _current) is not { } lease) return false;
        if (lease.IsValid(now))
        {
            return lease.RingChecksum == ringChecksum && lease.IsRenewalDue(now) && lease.WasRecentlyUsed(now);
        }

        if (Interlocked.CompareExchange(ref _current, null, lease) == lease) CountIfLost(lease, ringChecksum, now);
        return false;
    }

    /// <summary>Ends the current read lease, and makes all later grants ineffective.</summary>
    public void Release()
    {
        Interlocked.Exchange(ref _isReleased, true);
        Volatile.Read(ref _current)?.MarkReplaced();
    }

    private HeldLease Extend(HeldLease lease, ReadLeaseGrant grant, long sentAt)
    {
        if (grant.Milliseconds > 0 && !Volatile.Read(ref _isReleased)) lease.Extend(sentAt, grant.Milliseconds);
        return lease;
    }

    private void CountIfLost(HeldLease lease, ulong ringChecksum, long now)
    {
        if (lease.RingChecksum == ringChecksum && lease.WasRecentlyUsed(now) && !IsEndExpected()) counters.Lost.Add(1);
    }
}
