using System.Runtime.InteropServices;

namespace Pinyon.NearCaching;

/// <summary>
/// The state captured before a get is sent, which decides whether and for how long the reply may be put in the near
/// cache.
/// </summary>
/// <param name="SentAt">
/// The time just before the request was sent, in monotonic milliseconds, or 0 if the reply must not be cached.
/// </param>
/// <param name="EntryTime">The same moment on the clock by which entries expire.</param>
/// <param name="LastInvalidation">
/// The latest invalidation number at that time. A later invalidation of a key prevents caching its result.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct NearCacheRequest(long SentAt, long EntryTime, long LastInvalidation);
