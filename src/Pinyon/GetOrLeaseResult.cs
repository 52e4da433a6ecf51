using System.Runtime.InteropServices;

namespace Pinyon.Advanced;

/// <summary>The result of <see cref="CacheGroup.GetOrLeaseAsync"/>: either an entry or a load lease.</summary>
/// <param name="Entry">The key's entry, or null if the caller was granted the lease.</param>
/// <param name="Lease">The token of the lease that the caller was granted, or null if the key has an entry.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct GetOrLeaseResult(CacheEntry? Entry, LoadLeaseToken? Lease);
