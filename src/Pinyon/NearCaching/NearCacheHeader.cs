using System.Runtime.InteropServices;

namespace Pinyon.NearCaching;

/// <summary>
/// The header that is stored in front of each near-cache value, and is used to check that the entry is still valid.
/// </summary>
/// <param name="LeaseId">The ID of the read lease under which the entry was granted.</param>
/// <param name="LastInvalidation">The latest invalidation number at the time when the entry was requested.</param>
/// <param name="ExpiresAt">
/// The expiration time of the owner's entry, or 0 if it does not expire. The near-cache entry can expire earlier.
/// </param>
/// <param name="ValidUntil">
/// The end of the near-cache entry's life. Like <paramref name="ExpiresAt"/>, it is a time on the clock by which
/// entries expire.
/// </param>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct NearCacheHeader(long LeaseId, long LastInvalidation, long ExpiresAt, long ValidUntil)
{
    public const int Length = 4 * sizeof(long);
}
