using System.Runtime.InteropServices;

namespace Pinyon.ReadLeases;

/// <summary>
/// A read lease as an owner returns it in a reply. It allows the requester to serve the owner's entries from its near
/// cache for a limited time.
/// </summary>
/// <param name="Number">
/// The lease number, which stays the same until the holder misses an invalidation. 0 means that no lease was granted.
/// </param>
/// <param name="Milliseconds">
/// The lease duration, counted from when the request was sent. 0 means that the existing lease is not extended.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ReadLeaseGrant(ulong Number, long Milliseconds);
