using System.Runtime.InteropServices;

namespace Pinyon.Advanced;

/// <summary>The result of <see cref="CacheGroup.GetOrLeaseAsync"/>: either an entry or a load lease.</summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct GetOrLeaseResult
{
    /// <summary>The key's entry, or null if the caller was granted the lease.</summary>
    public CacheEntry? Entry { get; init; }

    /// <summary>The token of the lease that the caller was granted, or null if the key has an entry.</summary>
    public LoadLeaseToken? Lease { get; init; }
}
