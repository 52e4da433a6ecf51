using Pinyon.Entries;
using Pinyon.Loading.Leases;
using Pinyon.Messages;
using Pinyon.Routing;
using Pinyon.Store;
using Pinyon.Text;

namespace Pinyon.Requests;

/// <summary>
/// Acquires, uses and releases load leases of a fixed duration for the callers of a <see cref="CacheGroup"/>.
/// <see cref="LoadLeaseTable"/> implements the owner's side.
/// </summary>
/// <param name="router">Routes requests to the owners of the group's keys.</param>
/// <param name="waiters">The node's limit on callers that wait for another caller's lease.</param>
/// <param name="time">The clock for the limit on a caller's wait.</param>
internal sealed class LoadLeaseClient(RequestRouter router, LeaseWaiterLimiter waiters, TimeProvider time)
{
    // A caller alternates between two requests, so that a caller that has stopped waiting is never granted a lease:
    //
    //   acquire   can be granted the lease, but does not wait. It is never cancelled, so a grant is always received.
    //   wait      waits for up to the request timeout, but is never granted the lease. It may be cancelled or fail.

    /// <summary>
    /// The time after which a caller stops waiting for the leases of other callers. It is longer than the longest
    /// lease, so that a caller can take over from a holder that has vanished.
    /// </summary>
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(2);

    public static readonly TimeSpan MinDuration = TimeSpan.FromMilliseconds(100);

    public static readonly TimeSpan MaxDuration = TimeSpan.FromMilliseconds(LoadLease.MaxFixedDuration);

    private readonly ulong _groupHash = MemberHash.Of(StrictUtf8.GetBytes(router.LocalGroup.Name));

    /// <summary>Returns the entry of a key, or else its lease. Waits while another caller holds the lease.</summary>
    /// <param name="key">The key to read.</param>
    /// <param name="leaseDuration">The time after which the lease passes to another caller.</param>
    /// <param name="load">Whether to call the group's loader before a lease is requested.</param>
    /// <param name="streamLargeValue">Whether to return a large value as a stream instead of copying it.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    public async ValueTask<GetOrLeaseResult> GetOrLeaseAsync(
        CacheKey key, TimeSpan leaseDuration, bool load, bool streamLargeValue, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(leaseDuration, MinDuration);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(leaseDuration, MaxDuration);

        // 1. Read the key like any other caller.
        CacheEntry? entry = await router.ReadAsync(key, load, streamLargeValue, cancellationToken);
        if (entry is not null) return new GetOrLeaseResult(entry, Lease: null);

        var deadline = Deadline.After(WaitTimeout, time);
        bool isWaiter = false;
        try
        {
            while (deadline.Remaining > TimeSpan.Zero)
            {
                // 2. Request the lease.
                (PeerStatus status, LoadLeaseToken lease) = await AcquireAsync(key, leaseDuration, cancellationToken);
                if (status is PeerStatus.LoadLeaseGranted) return new GetOrLeaseResult(Entry: null, lease);

                // 3. If another caller holds the lease, wait until that caller stores a value or the lease ends.
                if (status is PeerStatus.NotFound)
                {
                    if (!isWaiter) waiters.Acquire(key);
                    isWaiter = true;
                    if (!await WaitForValueAsync(key, cancellationToken)) continue;
                }

                // 4. Read the other caller's value. Start again if that value has already been removed.
                entry = await router.ReadAsync(key, load: false, streamLargeValue, cancellationToken);
                if (entry is not null) return new GetOrLeaseResult(entry, Lease: null);
            }
        }
        finally
        {
            if (isWaiter) waiters.Release(key);
        }

        throw new CacheException(
            CacheFailure.TimedOut,
            $"Other callers have held the key's lease for {WaitTimeout.TotalSeconds} s without storing a value.");
    }

    /// <summary>Acquires the lease of a missing key, or waits a limited time for its holder's value.</summary>
    /// <param name="key">The missing key.</param>
    /// <param name="leaseDuration">The time after which the lease passes to another caller.</param>
    /// <param name="maxWait">The longest wait for another caller's lease, which may be zero.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>
    /// "Load lease granted", "found" if the key has an entry now, or else "not found", also after any failure. The
    /// caller gets no token, and ends its lease with an ordinary write.
    /// </returns>
    public async ValueTask<PeerStatus> AcquireOrWaitAsync(
        CacheKey key, TimeSpan leaseDuration, TimeSpan maxWait, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(maxWait, time);
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        bool isWaiter = false;
        try
        {
            while (true)
            {
                (PeerStatus status, _) = await AcquireAsync(key, leaseDuration, cancellationToken);
                if (status is not PeerStatus.NotFound || timeout.IsCancellationRequested) return status;

                if (!isWaiter) waiters.Acquire(key);
                isWaiter = true;
                if (await WaitForValueAsync(key, waiting.Token)) return PeerStatus.Found;
            }
        }
        catch (CacheException)
        {
            return PeerStatus.NotFound;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return PeerStatus.NotFound;
        }
        finally
        {
            if (isWaiter) waiters.Release(key);
        }
    }

    /// <summary>Stores the value in <paramref name="item"/>, if <paramref name="lease"/> is still valid.</summary>
    /// <returns>A result with the status "stored", or "not found" if the lease is not valid.</returns>
    public ValueTask<PeerResult> SetAsync(PeerItem item, LoadLeaseToken lease, CancellationToken cancellationToken)
    {
        item = item with { When = Condition.Always, Detail = new LoadLeaseWrite(lease.Version) };
        return SendAsync(PeerOperation.SetWithLoadLease, item, lease, cancellationToken);
    }

    /// <inheritdoc cref="CacheGroup.ReleaseLeaseAsync"/>
    public async ValueTask<bool> ReleaseAsync(CacheKey key, LoadLeaseToken lease, CancellationToken cancellationToken)
    {
        PeerItem item = ItemMapper.ToItem(key) with { Detail = new LoadLeaseRelease(lease.Version) };
        PeerResult result = await SendAsync(PeerOperation.ReleaseLoadLease, item, lease, cancellationToken);
        return result.Status is PeerStatus.Found;
    }

    // Requests the lease without waiting. The status is "found" if the key has an entry, and "not found" if another
    // caller holds the lease. A lease that is granted after the caller has cancelled is released again.
    private async ValueTask<(PeerStatus Status, LoadLeaseToken Lease)> AcquireAsync(
        CacheKey key, TimeSpan leaseDuration, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        long duration = ExpirationPolicy.ToMilliseconds(leaseDuration);
        var item = new PeerItem(key) { Detail = new LoadLeaseRequest { DoesNotWait = true, FixedDuration = duration } };
        PeerResult result = await router.ExecuteAsync(PeerOperation.AcquireLoadLease, item, CancellationToken.None);
        if (result.Status is not PeerStatus.LoadLeaseGranted) return (result.Status, default);

        var lease = new LoadLeaseToken(LoadLeaseGrant.Of(result).Token, GetChecksum(key));
        if (!cancellationToken.IsCancellationRequested) return (result.Status, lease);

        await ReleaseAsync(key, lease, CancellationToken.None);
        throw new OperationCanceledException(cancellationToken);
    }

    // Returns true when the key has an entry, or false when the lease has ended or the request timeout has passed.
    private async ValueTask<bool> WaitForValueAsync(CacheKey key, CancellationToken cancellationToken)
    {
        try
        {
            var item = new PeerItem(key) { Detail = new LoadLeaseRequest { OnlyWaits = true } };
            PeerResult result = await router.ExecuteAsync(PeerOperation.AcquireLoadLease, item, cancellationToken);
            await Task.Yield(); // Leave the thread that ended the lease, which may be in the middle of a write.
            return result.Status is PeerStatus.Found;
        }
        catch (CacheException exception) when (exception.Failure is not CacheFailure.Busy)
        {
            // The wait may have left no time to follow a redirect or to fail over. The next request has a new deadline.
            return false;
        }
    }

    // Sends a request that uses a lease. The key's owner accepts only a version that it has issued for the key, so a
    // forged token never reaches the owner's clock or store.
    private ValueTask<PeerResult> SendAsync(
        PeerOperation operation, PeerItem item, LoadLeaseToken lease, CancellationToken cancellationToken) =>
        lease.Checksum == GetChecksum(item.Key)
            ? router.ExecuteAsync(operation, item, cancellationToken)
            : new(new PeerResult(PeerStatus.NotFound));

    private uint GetChecksum(in CacheKey key) => (uint)((_groupHash * 31) + MemberHash.Of(key.Bytes.Span));
}
