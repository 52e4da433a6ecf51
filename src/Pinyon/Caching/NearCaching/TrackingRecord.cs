using System.Runtime.InteropServices;
using Pinyon.Entries;

namespace Pinyon.NearCaching;

/// <summary>The owner's record of which members have one key in their near caches.</summary>
/// <param name="Holders">
/// A bit mask of the lease holders that have the entry. It is valid until <see cref="ExpiresAt"/>.
/// </param>
/// <param name="ExpiresAt">
/// The time by which all those near-cache entries have expired, so that the record can be removed.
/// </param>
/// <param name="Balance">
/// The reads seen by the owner minus the cost of writes. Near caching is granted only while the balance is positive.
/// </param>
/// <param name="Slot">The key's slot.</param>
/// <param name="IsRenewable">
/// Whether a recent holder is granted the key again without asking. That excludes the copies of repeated reads, which
/// only their holders renew.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TrackingRecord(ulong Holders, long ExpiresAt, int Balance, short Slot, bool IsRenewable)
{
    /// <summary>
    /// The time for which the owner retains a record after the near-cache entry has expired, in milliseconds. A member
    /// that requests a hot key again within this time may cache it again even if the key no longer seems hot. The owner
    /// does not see near-cache hits, so it underestimates the read rate of a cached key.
    /// </summary>
    public const long RetentionMilliseconds = 1000;

    public ulong GetHolders(long now) => now < ExpiresAt ? Holders : 0;

    /// <summary>Returns whether a holder is granted the key again, although no reason applies any more.</summary>
    public bool IsRenewedFor(ulong holder, long now) => IsRenewable && (GetHolders(now) & holder) != 0;

    /// <summary>
    /// Returns the record after a read or a write: with new holders and balance, and retained for at least
    /// <see cref="RetentionMilliseconds"/> from now.
    /// </summary>
    public TrackingRecord WithAccess(ulong holders, int balance, long now) =>
        new(holders, Math.Max(ExpiresAt, now + RetentionMilliseconds), balance, Slot, IsRenewable && holders != 0);

    /// <summary>Returns the record with a holder whose copy expires at <paramref name="copyExpiresAt"/>.</summary>
    public TrackingRecord WithGrant(ulong holder, long copyExpiresAt) =>
        new(Holders | holder, Math.Max(ExpiresAt, copyExpiresAt + RetentionMilliseconds), Balance, Slot, IsRenewable);

    /// <summary>Returns whether the record outlasts any near-cache entry, because of an object in L1.</summary>
    public bool IsExtended(long now) => ExpiresAt > now + ExpirationPolicy.MaxNearCacheLifetime + RetentionMilliseconds;
}
