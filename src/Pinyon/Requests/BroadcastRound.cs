using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Timing;

namespace Pinyon.Requests;

/// <summary>Collects the members' outcomes in one round of a <see cref="Broadcaster"/>. Thread-safe.</summary>
internal sealed class BroadcastRound
{
    private ulong _highestWatermark;

    /// <summary>The highest invalidation watermark that any member has reported.</summary>
    public ulong HighestWatermark => Volatile.Read(ref _highestWatermark);

    /// <summary>The members that did not receive the request because they are down.</summary>
    public ConcurrentQueue<MemberLink> Skipped { get; } = [];

    /// <summary>The members that are up, or may be up, but have not applied the request.</summary>
    public ConcurrentQueue<Broadcaster.MemberFailure> Failures { get; init; } = [];

    /// <summary>Whether any node that stores entries has applied the request.</summary>
    public bool HasReachedOwner { get; set; }

    public void AddWatermark(ulong watermark) => Atomic.Raise(ref _highestWatermark, watermark);
}
