namespace Pinyon.Loading.Leases;

/// <summary>The flags that are sent when a load lease is granted or released.</summary>
[Flags]
internal enum LoadLeaseFlags
{
    None = 0,

    /// <summary>In a grant: the owner still has an entry for the key.</summary>
    HasEntry = 1,

    /// <summary>In a release: the holder's load failed. In a grant: the previous holder's load failed.</summary>
    Failed = 2,

    /// <summary>
    /// In a release: the next load would not store a value either, so all waiting callers run their factories now, and
    /// one of them gets the lease token. Otherwise the last of n instances would wait for n sequential loads.
    /// </summary>
    ReleaseAllWaiters = 4,
}
