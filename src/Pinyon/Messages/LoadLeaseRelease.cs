namespace Pinyon.Messages;

/// <summary>The parameters of <see cref="PeerOperation.ReleaseLoadLease"/> for one key.</summary>
/// <param name="Token">The lease's <see cref="LoadLeaseGrant.Token"/>.</param>
/// <param name="HasFailed">Whether the load failed. The owner tells the caller that gets the lease next.</param>
/// <param name="ReleasesAllWaiters">
/// Whether the next load would not store a value either. All waiting callers then load the key at once instead of in
/// turn. Otherwise the last of n callers would wait for n loads.
/// </param>
internal sealed record LoadLeaseRelease(ulong Token, bool HasFailed = false, bool ReleasesAllWaiters = false)
    : PeerDetail;
