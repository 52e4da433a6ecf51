using Pinyon.Values;

namespace Pinyon.Messages;

/// <summary>The parameters of <see cref="PeerOperation.AcquireLoadLease"/> for one key.</summary>
internal sealed record LoadLeaseRequest : PeerDetail
{
    /// <summary>
    /// The version of the cached entry that the sender wants to replace, or zero if the sender found no entry. If the
    /// owner has another version, no load is needed.
    /// </summary>
    public ulong ReplacedVersion { get; init; }

    /// <summary>Whether the sender wants to load the key whichever version the owner has.</summary>
    public bool ReplacesAnyVersion { get; init; }

    /// <summary>
    /// Whether the sender runs the group's loader. It then needs no lease if the key has a negative cache entry, or a
    /// stale value that is being served.
    /// </summary>
    public bool IsReadThrough { get; init; }

    /// <summary>Whether the owner replies at once, instead of waiting, if another caller holds the lease.</summary>
    public bool DoesNotWait { get; init; }

    /// <summary>Whether the owner replies "not found", instead of granting the lease, when it is available.</summary>
    public bool OnlyWaits { get; init; }

    /// <summary>The duration of the lease in milliseconds, or zero if the sender renews the lease.</summary>
    public long FixedDuration { get; init; }
}

/// <summary>The load lease that an owner grants in reply to <see cref="PeerOperation.AcquireLoadLease"/>.</summary>
/// <param name="Token">The number that identifies the lease. The loaded entry gets it as its version.</param>
/// <param name="HasEntry">Whether the owner still has an entry for the key.</param>
/// <param name="HasPreviousLoadFailed">Whether the load of the previous lease holder failed.</param>
internal sealed record LoadLeaseGrant(ulong Token, bool HasEntry = false, bool HasPreviousLoadFailed = false)
    : PeerDetail
{
    /// <summary>The permission to load a key without a lease. The owner will not store the loaded value.</summary>
    public static LoadLeaseGrant WithoutToken { get; } = new(Token: 0);
}

/// <summary>Names the load lease that <see cref="PeerOperation.RenewLoadLease"/> extends.</summary>
/// <param name="Token">The lease's <see cref="LoadLeaseGrant.Token"/>.</param>
internal sealed record LoadLeaseRenewal(ulong Token) : PeerDetail;

/// <summary>The parameters of <see cref="PeerOperation.ReleaseLoadLease"/> for one key.</summary>
/// <param name="Token">The lease's <see cref="LoadLeaseGrant.Token"/>.</param>
/// <param name="HasFailed">Whether the load failed. The owner tells the caller that gets the lease next.</param>
/// <param name="ReleasesAllWaiters">
/// Whether the next load would not store a value either. All waiting callers then load the key at once instead of in
/// turn. Otherwise the last of n callers would wait for n loads.
/// </param>
internal sealed record LoadLeaseRelease(ulong Token, bool HasFailed = false, bool ReleasesAllWaiters = false)
    : PeerDetail;

/// <summary>The parameters of <see cref="PeerOperation.SetWithLoadLease"/> for one key.</summary>
/// <param name="Token">The lease's <see cref="LoadLeaseGrant.Token"/>.</param>
/// <param name="IsNegative">Whether to store a negative cache entry, which records that the key has no value.</param>
/// <param name="Reload">The refresh time and stale-if-error period of a loader's value.</param>
internal sealed record LoadLeaseWrite(ulong Token, bool IsNegative = false, ReloadPolicy Reload = default) : PeerDetail;
