namespace Pinyon.Replication;

/// <summary>
/// Describes a write or removal that must be replicated to another member. It identifies the key but does not hold the
/// value.
/// </summary>
/// <param name="Key">The key that was written or removed.</param>
/// <param name="Version">The version that the write was assigned.</param>
/// <param name="IsRemoval">
/// True if the key was removed. Otherwise the replica receives the entry as it is stored at the time of sending.
/// </param>
internal readonly record struct ReplicaWrite(CacheKey Key, ulong Version, bool IsRemoval = false)
{
    /// <summary>
    /// Whether an existing entry is being copied, instead of a new write. A copy is sent with its access frequency, and
    /// changes nothing at the receiver if the entry no longer exists.
    /// </summary>
    public bool IsCopy { get; init; }

    /// <summary>Whether the entry was loaded, instead of written by a caller.</summary>
    public bool IsLoad { get; init; }

    /// <summary>Whether this is a caller's write or delete.</summary>
    public bool IsByCaller => !IsLoad && !IsCopy;

    /// <summary>The size of the key and value in bytes, if a scan has found the key.</summary>
    public int Bytes { get; init; }

    /// <summary>
    /// Whether the key counts toward a scan's progress. Tombstones do not.
    /// </summary>
    public bool IsCounted { get; init; }

    /// <summary>Returns whether this write takes the place of a queued write of the same key.</summary>
    /// <remarks>
    /// Concurrent writers can queue a key out of order, so the higher version stays. But a caller's write stays in
    /// preference to a load or copy, because only the write is certain to replace the receiver's older value.
    /// </remarks>
    public bool Supersedes(in ReplicaWrite queued)
    {
        if (IsByCaller == queued.IsByCaller || IsRemoval || queued.IsRemoval) return Version > queued.Version;
        return IsByCaller;
    }
}
