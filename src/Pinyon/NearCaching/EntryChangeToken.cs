using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.NearCaching.Leases;

namespace Pinyon.NearCaching;

/// <summary>
/// A change token that indicates whether an object in an L1 cache still matches the entry at the key's owner.
/// </summary>
/// <remarks>
/// Create the token before requesting the entry. The token is invalid until <see cref="Grant"/> is called.
/// </remarks>
/// <param name="key">The entry's key.</param>
/// <param name="changeCounters">The group's per-key change counters.</param>
/// <param name="hits">Receives the key once per report period while the object is being served.</param>
/// <param name="views">The source of the cluster view. Any view change invalidates the token.</param>
internal sealed class EntryChangeToken(
    CacheKey key, KeyChangeCounters changeCounters, L1HitQueue hits, ViewPublisher views)
{
    private readonly long _viewChanges = views.ChangeCount;
    private readonly long _changeCount = changeCounters.GetCount(key.Hash);
    private HeldLease? _lease;
    private long _expiresAt;
    private long _expiresAtEntryTime;
    private int _reportedPeriod;

    /// <summary>Activates the token after the owner has allowed the entry to be cached.</summary>
    /// <param name="lease">The read lease from the key's owner, or null if this node is the owner.</param>
    /// <param name="expiresAt">The time at which the token expires, in monotonic milliseconds.</param>
    /// <param name="expiresAtEntryTime">
    /// The expiration on the clock by which entries expire. The token expires by whichever clock is faster.
    /// </param>
    public void Grant(HeldLease? lease, long expiresAt, long expiresAtEntryTime)
    {
        _lease = lease;
        _expiresAt = expiresAt;
        _expiresAtEntryTime = expiresAtEntryTime;
    }

    /// <summary>
    /// Returns whether the cached object may still be served: the token has not expired, neither the key nor the
    /// cluster view has changed, and the read lease is still held. The call counts as a read of the entry.
    /// </summary>
    /// <param name="now">The current time in monotonic milliseconds, read after the request started.</param>
    /// <param name="entryTime">The same moment on the clock by which entries expire.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsValid(long now, long entryTime)
    {
        if (now >= _expiresAt || entryTime >= _expiresAtEntryTime) return false;
        if (changeCounters.GetCount(key.Hash) != _changeCount || views.ChangeCount != _viewChanges) return false;

        if (_reportedPeriod != hits.Period) ReportHit();
        _lease?.MarkUsed(now);
        return _lease is null || _lease.IsValid(now);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void ReportHit()
    {
        _reportedPeriod = hits.Period;
        hits.Add(key);
    }
}
