using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Requests;
using Pinyon.Store;

namespace Pinyon.Loading;

/// <summary>
/// The caller's side of the load lease protocol: acquires, renews, uses and releases the leases of one group.
/// <see cref="LoadLeaseTable"/> implements the owner's side.
/// </summary>
/// <param name="router">Routes requests to the owners of the group's keys.</param>
/// <param name="waiters">The node's limit on callers that wait for another caller's lease.</param>
/// <param name="node">The node's clocks.</param>
internal sealed class LoadLeaseRequester(RequestRouter router, LoadLeaseWaiterLimiter waiters, NodeContext node)
{
    // A loader or factory in this process renews its lease. Its request to acquire the lease waits at the owner,
    // because a lease that is granted but never used expires within two seconds.
    //
    // Any other caller gets a lease of a fixed duration, which may be long. It alternates between two requests, so that
    // a caller that has stopped waiting is never granted a lease:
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

    private static readonly TimeSpan RenewalInterval = TimeSpan.FromMilliseconds(LoadLease.RenewalTimeout / 4);

    private readonly ulong _groupHash = StableHash.Of(StrictUtf8.GetBytes(router.LocalGroup.Name));

    /// <summary>Requests a lease until it is granted, or until the caller no longer wants it.</summary>
    /// <param name="lease">Describes the lease, and receives the grant.</param>
    /// <param name="shouldRetry">
    /// Decides whether to continue after an attempt without a grant. Its argument is true if the key has an entry now,
    /// which the caller should read, and false if a wait has ended without one.
    /// </param>
    /// <param name="cancellationToken">Cancels further attempts.</param>
    /// <returns>True if the caller may load the key.</returns>
    /// <exception cref="CacheException">A request failed, or too many callers are waiting.</exception>
    public async ValueTask<bool> AcquireAsync(
        LoadLeaseHandle lease, Func<bool, ValueTask<bool>> shouldRetry, CancellationToken cancellationToken)
    {
        bool isContended = false;
        bool isWaiter = false;
        try
        {
            do
            {
                // 1. Request the lease. The status is "found" if the key has an entry, and "not found" if another
                //    caller still holds the lease.
                cancellationToken.ThrowIfCancellationRequested();
                PeerResult result = await RequestAsync(lease, isContended, cancellationToken);
                if (result.Status is PeerStatus.LoadLeaseGranted)
                {
                    await AcceptAsync(lease, result.Detail as LoadLeaseGrant, cancellationToken);
                    return true;
                }

                // 2. A request for a fixed duration has not waited, so wait until the other caller's lease ends.
                isContended = result.Status is PeerStatus.NotFound;
                if (isContended && lease.FixedDuration is not null)
                {
                    if (lease.StopWaiting.IsCancellationRequested) break;
                    if (!isWaiter) waiters.Acquire(lease.Key);
                    isWaiter = true;
                    isContended = !await WaitForValueAsync(lease.Key, lease.StopWaiting);
                }
            }
            while (await shouldRetry(!isContended));

            return false;
        }
        finally
        {
            if (isWaiter) waiters.Release(lease.Key);
        }
    }

    /// <summary>Renews a lease until <paramref name="load"/> completes, and returns the load's result.</summary>
    /// <param name="lease">The granted lease.</param>
    /// <param name="load">The running loader or factory.</param>
    /// <param name="onSuperseded">
    /// Called when the owner may grant the lease to another caller, possibly more than once. Its argument is true if
    /// the load timeout has passed, and false if the lease was revoked, for example by a write.
    /// </param>
    /// <param name="cancellationToken">Cancels waiting for the load.</param>
    public async ValueTask<T> RenewUntilCompletedAsync<T>(
        LoadLeaseHandle lease, Task<T> load, Action<bool>? onSuperseded, CancellationToken cancellationToken)
    {
        var timeout = TimeSpan.FromMilliseconds(router.LocalGroup.LoadLeases.LoadTimeoutMilliseconds);
        long startTime = node.TimeProvider.GetTimestamp();
        bool isRevoked = false;
        while (!await load.CompletesWithinAsync(RenewalInterval, node.TimeProvider, cancellationToken))
        {
            if (isRevoked)
            {
                // The owner no longer checks the load timeout.
                if (node.TimeProvider.GetElapsedTime(startTime) >= timeout) onSuperseded?.Invoke(true);
                continue;
            }

            var item = new PeerItem(lease.Key) { Detail = new LoadLeaseRenewal(lease.Token) };
            PeerStatus? status = await TrySendAsync(lease, PeerOperation.RenewLoadLease, item);
            isRevoked = status is PeerStatus.NotFound;
            bool isOverdue = status is PeerStatus.LoadOverdue;
            if (isRevoked || isOverdue) onSuperseded?.Invoke(isOverdue);
        }

        return await load;
    }

    /// <summary>Ends a lease by storing the loaded value.</summary>
    /// <returns>True if the owner has stored the entry.</returns>
    public async ValueTask<bool> CompleteAsync(LoadLeaseHandle lease, CacheValue value)
    {
        var write = new LoadLeaseWrite(lease.Token);
        PeerItem item = ItemMapper.ToItem(lease.Key, value) with { Detail = write };
        return await TrySendAsync(lease, PeerOperation.SetWithLoadLease, item) is PeerStatus.Stored;
    }

    /// <summary>Ends a lease without storing a value.</summary>
    /// <param name="lease">The granted lease.</param>
    /// <param name="releasesAllWaiters">Whether the next load would not store a value either.</param>
    /// <param name="tags">The tags of the loaded value, if any.</param>
    /// <returns>True if the owner confirms that no write or invalidation has superseded the load.</returns>
    public async ValueTask<bool> AbandonAsync(
        LoadLeaseHandle lease, bool releasesAllWaiters = false, IReadOnlyList<string>? tags = null)
    {
        var release = new LoadLeaseRelease(lease.Token, HasFailed: false, releasesAllWaiters);
        PeerItem item = ItemMapper.ToItem(lease.Key, new CacheValue { Tags = tags }) with { Detail = release };
        return await TrySendAsync(lease, PeerOperation.ReleaseLoadLease, item) is PeerStatus.Ok;
    }

    /// <summary>Ends a lease after a failed load. The second failure in a row releases all waiting callers.</summary>
    public async ValueTask FailAsync(LoadLeaseHandle lease)
    {
        var release = new LoadLeaseRelease(lease.Token, HasFailed: true, lease.HasPreviousLoadFailed);
        await TrySendAsync(lease, PeerOperation.ReleaseLoadLease, new PeerItem(lease.Key) { Detail = release });
    }

    /// <summary>
    /// Ends a lease with the result of a loader. If the result cannot be stored, the owner drops the outdated entry.
    /// </summary>
    public async ValueTask DeliverAsync(LoadLeaseHandle lease, LoadedEntry entry)
    {
        if (lease.Token == 0) return;

        PeerItem item = ItemMapper.ToItem(lease.Key, entry.Value) with
        {
            TimeToLive = entry.TimeToLive,
            TimeToIdle = entry.TimeToIdle,
            Detail = new LoadLeaseWrite(lease.Token, entry.IsNegative, entry.Reload),
        };
        bool isStorable = entry.IsStorable;
        try
        {
            if (isStorable) await SendAsync(lease, PeerOperation.SetWithLoadLease, item);
        }
        catch (Exception exception)
        {
            // After any other error, the lease expires, and the next caller loads the key again.
            isStorable = exception is not CacheException { Failure: CacheFailure.TooLarge or CacheFailure.OutOfMemory };
        }

        if (!isStorable) await AbandonAsync(lease, releasesAllWaiters: true);
    }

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

        ReadMode mode = streamLargeValue ? ReadMode.Stream : ReadMode.Copy;
        CacheEntry? entry = await router.Getter.GetAsync(key, load, mode, options: null, cancellationToken);
        return entry is null
            ? await LeaseMissingKeyAsync(key, leaseDuration, mode, cancellationToken)
            : new GetOrLeaseResult { Entry = entry };
    }

    private async ValueTask<GetOrLeaseResult> LeaseMissingKeyAsync(
        CacheKey key, TimeSpan leaseDuration, ReadMode mode, CancellationToken cancellationToken)
    {
        CacheEntry? entry = null;
        var deadline = Deadline.After(WaitTimeout, node.TimeProvider);
        var lease = new LoadLeaseHandle(key) { FixedDuration = leaseDuration, StopWaiting = cancellationToken };
        if (await AcquireAsync(lease, ShouldRetryAsync, cancellationToken))
        {
            return new GetOrLeaseResult { Lease = new LoadLeaseToken(lease.Token, GetChecksum(key)) };
        }

        if (entry is not null) return new GetOrLeaseResult { Entry = entry };
        cancellationToken.ThrowIfCancellationRequested();
        throw new CacheException(
            CacheFailure.TimedOut,
            $"Other callers have held the key's lease for {WaitTimeout.TotalSeconds} s without storing a value.");

        async ValueTask<bool> ShouldRetryAsync(bool hasEntry)
        {
            var item = new PeerItem(key.WithSlot(router.LocalGroup.SlotMapping)) { IsRepeated = true };
            if (hasEntry) entry = await router.Getter.RequestAsync(item, load: false, mode, cancellationToken);
            return entry is null && deadline.Remaining > TimeSpan.Zero;
        }
    }

    /// <summary>Acquires the lease of a missing key, or waits a limited time for its holder's value.</summary>
    /// <param name="key">The missing key.</param>
    /// <param name="leaseDuration">The time after which the lease passes to another caller.</param>
    /// <param name="maxWait">The longest wait for another caller's lease, which may be zero.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>
    /// Whether the lease was granted, and whether the key has an entry now. Both are false after any failure. The
    /// caller gets no token, and ends its lease with an ordinary write.
    /// </returns>
    public async ValueTask<(bool IsGranted, bool HasEntry)> AcquireOrWaitAsync(
        CacheKey key, TimeSpan leaseDuration, TimeSpan maxWait, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(maxWait, node.TimeProvider);
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        var lease = new LoadLeaseHandle(key) { FixedDuration = leaseDuration, StopWaiting = waiting.Token };
        bool isFound = false;
        try
        {
            bool isGranted = await AcquireAsync(lease, ShouldRetryAsync, cancellationToken);
            return (isGranted, isFound);
        }
        catch (CacheException)
        {
            return default;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return default;
        }

        ValueTask<bool> ShouldRetryAsync(bool hasEntry)
        {
            isFound = hasEntry;
            return new(!hasEntry);
        }
    }

    /// <summary>Stores the value in <paramref name="item"/>, if <paramref name="lease"/> is still valid.</summary>
    /// <returns>A result with the status "stored", or "not found" if the lease is not valid.</returns>
    public ValueTask<PeerResult> SetAsync(PeerItem item, LoadLeaseToken lease, CancellationToken cancellationToken)
    {
        item = item with { When = Condition.Always, Detail = new LoadLeaseWrite(lease.Version) };
        return SendWithTokenAsync(PeerOperation.SetWithLoadLease, item, lease, cancellationToken);
    }

    /// <inheritdoc cref="CacheGroup.ReleaseLeaseAsync"/>
    public async ValueTask<bool> ReleaseAsync(CacheKey key, LoadLeaseToken lease, CancellationToken cancellationToken)
    {
        PeerItem item = ItemMapper.ToItem(key) with { Detail = new LoadLeaseRelease(lease.Version) };
        PeerResult result = await SendWithTokenAsync(PeerOperation.ReleaseLoadLease, item, lease, cancellationToken);
        return result.Status is PeerStatus.Ok;
    }

    // Sends one request for a lease. Only a read-through request is cancelled with its caller, because the owner might
    // grant a lease that nobody uses, and other callers would wait for a load that never runs.
    private ValueTask<PeerResult> RequestAsync(
        LoadLeaseHandle lease, bool isContended, CancellationToken cancellationToken)
    {
        bool isFirstAttemptOfBatch = lease.Batch is not null && !isContended;
        var item = new PeerItem(lease.Key)
        {
            Detail = new LoadLeaseRequest
            {
                ReplacedVersion = lease.ReplacedVersion ?? 0,
                ReplacesAnyVersion = lease.ReplacedVersion is null,
                IsReadThrough = lease.ReadThrough is not null,
                DoesNotWait = lease.FixedDuration is not null || isFirstAttemptOfBatch,
                FixedDuration = TimeMath.ToMilliseconds(lease.FixedDuration),
            },
        };
        if (lease.ReadThrough is null || lease.Batch is not null)
        {
            return SendAsync(lease, PeerOperation.AcquireLoadLease, item);
        }

        RoutedRequest call = router.CreateRequest(PeerOperation.AcquireLoadLease, [item]);
        Deadline first = lease.ReadThrough.Deadline;
        TimeSpan remaining = first.GetRemainingOf(router.LocalGroup.Options.LoadTimeout);
        if (!isContended) call.Deadline = first;
        else if (remaining < call.Deadline.Remaining) call.Deadline = Deadline.After(remaining, node.TimeProvider);
        return router.ExecuteAsync(call, cancellationToken);
    }

    // Records a grant. A lease of a fixed duration is released again if its caller has cancelled in the meantime.
    private async ValueTask AcceptAsync(
        LoadLeaseHandle lease, LoadLeaseGrant? grant, CancellationToken cancellationToken)
    {
        grant ??= LoadLeaseGrant.WithoutToken;
        lease.Token = grant.Token;
        lease.HasEntry = grant.HasEntry;
        lease.HasPreviousLoadFailed = grant.HasPreviousLoadFailed;
        if (lease.FixedDuration is null || !cancellationToken.IsCancellationRequested) return;

        await AbandonAsync(lease);
        throw new OperationCanceledException(cancellationToken);
    }

    // Returns true when the key has an entry, or false when the lease has ended or the request timeout has passed.
    private async ValueTask<bool> WaitForValueAsync(CacheKey key, CancellationToken cancellationToken)
    {
        try
        {
            var item = new PeerItem(key) { Detail = new LoadLeaseRequest { OnlyWaits = true } };
            PeerResult result = await router.ExecuteAsync(PeerOperation.AcquireLoadLease, item, cancellationToken);

            // Leave the thread that ended the lease, which may be in the middle of a write.
            await IoThread.LeaveAsync();
            return result.Status is PeerStatus.Found;
        }
        catch (CacheException exception) when (exception.Failure is not CacheFailure.Busy)
        {
            // The wait may have left no time to follow a redirect or to fail over. The next request has a new deadline.
            return false;
        }
    }

    // Returns null if the lease has no token or the request fails. The holder still has the result of its load. Its
    // lease expires, and the next caller loads the key again.
    private async ValueTask<PeerStatus?> TrySendAsync(LoadLeaseHandle lease, PeerOperation operation, PeerItem item)
    {
        try
        {
            return lease.Token == 0 ? null : (await SendAsync(lease, operation, item)).Status;
        }
        catch (Exception exception)
        {
            lease.OnError?.Invoke(exception);
            return null;
        }
    }

    private ValueTask<PeerResult> SendAsync(LoadLeaseHandle lease, PeerOperation operation, in PeerItem item)
    {
        if (lease.Batch is { } batch) return SendInBatchAsync(batch, item, lease.Disposed);
        return operation is PeerOperation.SetWithLoadLease && lease.ChangeToken is { } changeToken
            ? SetAndKeepCopyAsync(item, changeToken, lease.Disposed)
            : router.ExecuteAsync(operation, item, lease.Disposed);
    }

    private async ValueTask<PeerResult> SetAndKeepCopyAsync(
        PeerItem item, EntryChangeToken changeToken, CancellationToken cancellationToken)
    {
        long sentAt = node.Time.Now;
        long sentAtEntryTime = node.GetEntryTime(sentAt);
        RoutedRequest call = router.CreateRequest(PeerOperation.SetWithLoadLease, [item with { IsForL1 = true }]);
        PeerResult result = await router.ExecuteAsync(call, cancellationToken);
        if (call.ReadLease is { } readLease) changeToken.Grant(result, readLease, sentAt, sentAtEntryTime);
        return result;
    }

    private async ValueTask<PeerResult> SendInBatchAsync(LoadBatchMember batch, PeerItem item, CancellationToken token)
    {
        ItemOutcome outcome = await (item.Detail switch
        {
            LoadLeaseRequest { DoesNotWait: true } =>
                batch.SubmitAsync(LoadBatchStepKind.Preparation, AcquireManyAsync, item, token),
            LoadLeaseRequest => batch.SubmitAsync(LoadBatchStepKind.Independent, WaitAndAcquireManyAsync, item, token),
            LoadLeaseRenewal => batch.SubmitAsync(LoadBatchStepKind.Background, RenewManyAsync, item, token),
            LoadLeaseWrite => batch.SubmitAsync(LoadBatchStepKind.Independent, SetManyAsync, item, token),
            _ => batch.SubmitAsync(LoadBatchStepKind.Independent, ReleaseManyAsync, item, token),
        });
        return outcome.Error is { } error ? throw error : outcome.Result;
    }

    // Waits for only the first key's lease, so that no lease is held during the wait, and then tries the other keys.
    private async ValueTask<ItemOutcome[]> WaitAndAcquireManyAsync(PeerItem[] items, CancellationToken token)
    {
        ItemOutcome[] first = await AcquireManyAsync(items[..1], token);
        PeerItem[] others = Array.ConvertAll(
            items[1..], item => item with { Detail = (LoadLeaseRequest)item.Detail! with { DoesNotWait = true } });
        return others.Length == 0 ? first : [.. first, .. await AcquireManyAsync(others, token)];
    }

    private ValueTask<ItemOutcome[]> AcquireManyAsync(PeerItem[] items, CancellationToken token) =>
        router.ExecuteBatchAsync(router.CreateRequest(PeerOperation.AcquireLoadLease, items), token);

    private ValueTask<ItemOutcome[]> RenewManyAsync(PeerItem[] items, CancellationToken token) =>
        router.ExecuteBatchAsync(router.CreateRequest(PeerOperation.RenewLoadLease, items), token);

    private ValueTask<ItemOutcome[]> SetManyAsync(PeerItem[] items, CancellationToken token) =>
        router.ExecuteBatchAsync(router.CreateRequest(PeerOperation.SetWithLoadLease, items), token);

    private ValueTask<ItemOutcome[]> ReleaseManyAsync(PeerItem[] items, CancellationToken token) =>
        router.ExecuteBatchAsync(router.CreateRequest(PeerOperation.ReleaseLoadLease, items), token);

    // Sends a request that uses a lease. The key's owner accepts only a version that it has issued for the key, so a
    // forged token never reaches the owner's clock or store.
    private ValueTask<PeerResult> SendWithTokenAsync(
        PeerOperation operation, PeerItem item, LoadLeaseToken lease, CancellationToken cancellationToken) =>
        lease.Checksum == GetChecksum(item.Key)
            ? router.ExecuteAsync(operation, item, cancellationToken)
            : new(new PeerResult(PeerStatus.NotFound));

    private uint GetChecksum(in CacheKey key) => (uint)((_groupHash * 31) + StableHash.Of(key.Bytes.Span));
}
