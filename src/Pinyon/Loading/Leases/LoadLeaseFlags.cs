namespace Pinyon.Loading.Leases;

/// <summary>
/// The flags that are sent when a load lease (one caller's permission to load a key) is requested, granted or
/// released.
/// </summary>
[Flags]
internal enum LoadLeaseFlags
{
    None = 0,

    /// <summary>Sent when the lease is granted: the key's owner still has an entry for the key.</summary>
    HasEntry = 1,

    /// <summary>
    /// The last load of the key failed. The caller that ran it sets this flag when it releases the lease, and the owner
    /// passes the flag to the waiting caller that gets the lease next.
    /// </summary>
    Failed = 2,

    /// <summary>
    /// Sent when the lease is released without a value, and the next load would not store one either. All waiting
    /// callers then load the key at once instead of in turn. Otherwise the last of n callers would wait for n loads.
    /// </summary>
    ReleaseAllWaiters = 4,

    /// <summary>
    /// Sent when the lease is requested: a negative cache entry answers the caller's read, so no load is needed.
    /// </summary>
    AcceptsNegativeEntry = 8,

    /// <summary>
    /// Sent when the lease is requested: if another caller holds the lease, the owner replies at once instead of
    /// waiting.
    /// </summary>
    DoNotWait = 16,

    /// <summary>
    /// Sent when the lease is requested: the owner waits as usual, but replies "not found" instead of granting the
    /// lease when it becomes available.
    /// </summary>
    WaitOnly = 32,
}
