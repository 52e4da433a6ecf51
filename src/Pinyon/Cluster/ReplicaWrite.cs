namespace Pinyon.Cluster;

/// <summary>
/// Describes a write or removal that must be replicated to another member. It identifies the key but does not hold the
/// value.
/// </summary>
/// <param name="Key">The key that was written or removed.</param>
/// <param name="Version">The version that the write was assigned.</param>
/// <param name="IsRemoval">
/// True if the key was removed. Otherwise the replica receives the entry as it is stored at the time of sending.
/// </param>
/// <param name="ItemIndex">The index of the corresponding item in the original request.</param>
internal readonly record struct ReplicaWrite(CacheKey Key, ulong Version, bool IsRemoval = false, int ItemIndex = 0)
{
    /// <summary>
    /// Whether this node accepted the write as a fallback node, because the slot's owner was unreachable.
    /// </summary>
    public bool IsFallbackWrite { get; init; }

    /// <summary>
    /// Whether this node accepted the write on behalf of an unreachable owner, and must deliver it to whichever member
    /// owns the slot now. If the slot migrates before the delivery, the write is sent to the new owner.
    /// </summary>
    public bool IsForCurrentOwner { get; init; }

    /// <summary>
    /// Whether the entry is sent with its access frequency, because it is an existing entry that is being copied or
    /// moved. Otherwise the receiver's eviction policy treats the entry as a new write.
    /// </summary>
    public bool CarriesFrequency { get; init; }

    /// <summary>
    /// The size of the key and value in bytes, for migration statistics, or 0 if the entry is not to be counted.
    /// </summary>
    public int Bytes { get; init; }
}
