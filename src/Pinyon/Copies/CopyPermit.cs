using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Cluster.Leases;

namespace Pinyon.Copies;

/// <summary>Tells whether an object that was made from an entry is still what the entry's owner has (R4).</summary>
/// <remarks>It is made before the entry is asked for, and is void until it is granted.</remarks>
/// <param name="key">The key's hash.</param>
/// <param name="stamps">The stamps of the group's keys.</param>
/// <param name="views">The cluster.</param>
internal sealed class CopyPermit(ulong key, KeyStamps stamps, ViewPublisher views)
{
    private readonly long _view = views.Changes;
    private readonly long _stamp = stamps.Of(key);
    private HeldLease? _lease;
    private long _endsAt;

    /// <param name="lease">The lease from the key's owner; null if that is this node.</param>
    /// <param name="endsAt">When the copy ends at the latest.</param>
    public void Grant(HeldLease? lease, long endsAt) => (_lease, _endsAt) = (lease, endsAt);

    /// <param name="now">A moment after the caller asked.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsValid(long now)
    {
        if (now >= _endsAt || stamps.Of(key) != _stamp || views.Changes != _view) return false;
        _lease?.Use(now);
        return _lease is null || _lease.IsHeld(now);
    }
}
