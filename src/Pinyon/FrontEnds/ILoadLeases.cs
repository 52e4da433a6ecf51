using Pinyon.Loading;

namespace Pinyon.FrontEnds;

/// <summary>Acquires and uses load leases, which let one caller in the cluster compute a missing value.</summary>
/// <remarks>Implemented by <see cref="LoadLeaseRequester"/>.</remarks>
internal interface ILoadLeases
{
    /// <summary>Requests a lease until it is granted, or until the caller no longer wants it.</summary>
    /// <param name="lease">Describes the lease, and receives the grant.</param>
    /// <param name="shouldRetry">
    /// Decides whether to continue after an attempt without a grant. Its argument is true if the key has an entry now,
    /// which the caller should read, and false if a wait has ended without one.
    /// </param>
    /// <param name="cancellationToken">Cancels further attempts.</param>
    /// <returns>True if the caller may load the key.</returns>
    /// <exception cref="CacheException">A request failed, or too many callers are waiting.</exception>
    ValueTask<bool> AcquireAsync(
        LoadLeaseHandle lease, Func<bool, ValueTask<bool>> shouldRetry, CancellationToken cancellationToken);

    /// <summary>Renews a lease until <paramref name="load"/> completes, and returns the load's result.</summary>
    /// <param name="lease">The granted lease.</param>
    /// <param name="load">The running loader or factory.</param>
    /// <param name="onSuperseded">
    /// Called when the owner may grant the lease to another caller, possibly more than once. Its argument is true if
    /// the load timeout has passed, and false if the lease was revoked, for example by a write.
    /// </param>
    /// <param name="cancellationToken">Cancels waiting for the load.</param>
    ValueTask<T> RenewUntilCompletedAsync<T>(
        LoadLeaseHandle lease, Task<T> load, Action<bool>? onSuperseded, CancellationToken cancellationToken);

    /// <summary>Ends a lease by storing the loaded value.</summary>
    /// <returns>True if the owner has stored the entry.</returns>
    ValueTask<bool> CompleteAsync(LoadLeaseHandle lease, CacheValue value);

    /// <summary>Ends a lease without storing a value.</summary>
    /// <param name="lease">The granted lease.</param>
    /// <param name="releasesAllWaiters">Whether the next load would not store a value either.</param>
    /// <param name="tags">The tags of the loaded value, if any.</param>
    /// <returns>True if the owner confirms that no write or invalidation has superseded the load.</returns>
    ValueTask<bool> AbandonAsync(
        LoadLeaseHandle lease, bool releasesAllWaiters = false, IReadOnlyList<string>? tags = null);

    /// <summary>Ends a lease after a failed load. The second failure in a row releases all waiting callers.</summary>
    ValueTask FailAsync(LoadLeaseHandle lease);

    /// <summary>Acquires the lease of a missing key, or waits a limited time for its holder's value.</summary>
    /// <param name="key">The missing key.</param>
    /// <param name="leaseDuration">The time after which the lease passes to another caller.</param>
    /// <param name="maxWait">The longest wait for another caller's lease, which may be zero.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>
    /// Whether the lease was granted, and whether the key has an entry now. Both are false after any failure. The
    /// caller gets no token, and ends its lease with an ordinary write.
    /// </returns>
    ValueTask<(bool IsGranted, bool HasEntry)> AcquireOrWaitAsync(
        CacheKey key, TimeSpan leaseDuration, TimeSpan maxWait, CancellationToken cancellationToken);
}
