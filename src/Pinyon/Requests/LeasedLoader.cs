using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Loading;
using Pinyon.Loading.Leases;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Timing;

namespace Pinyon.Requests;

/// <summary>
/// Runs this node's loader for missing keys whose owner has no loader. The owner grants a load lease to one caller in
/// the cluster (see <see cref="LoadLeaseTable"/>), so each key is still loaded once.
/// </summary>
internal sealed class LeasedLoader(RequestRouter router, ViewPublisher views, NodeContext node)
{
    /// <summary>The maximum number of keys of one batch that are loaded concurrently.</summary>
    private const int MaxConcurrentKeys = 256;

    /// <summary>How often a caller asks for a lease, if the values that other callers load keep disappearing.</summary>
    private const int MaxAttempts = 8;

    private static readonly TimeSpan RenewalInterval = TimeSpan.FromMilliseconds(LoadLease.RenewalTimeout / 4);

    private LocalGroup Group => router.LocalGroup;

    /// <summary>Loads the items that their owners could not load, and replaces the outcomes of those items.</summary>
    public Task LoadMissingAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        int[] missing = [.. Enumerable.Range(0, call.Items.Length).Where(i => call.Outcomes[i].Result.IsNotLoaded)];
        int started = -1;
        return Task.WhenAll(missing.Take(MaxConcurrentKeys).Select(_ => LoadNextKeysAsync()));

        async Task LoadNextKeysAsync()
        {
            while (Interlocked.Increment(ref started) is var next && next < missing.Length)
            {
                int index = missing[next];
                try
                {
                    PeerResult result = await LoadAsync(call, call.Items[index], cancellationToken);
                    call.Outcomes[index] = FailureMapper.ResolveStatus(new ItemOutcome(result));
                }
                catch (CacheException exception)
                {
                    call.Outcomes[index] = new ItemOutcome(default, exception);
                }
            }
        }
    }

    private async Task<PeerResult> LoadAsync(RoutedRequest call, PeerItem missing, CancellationToken cancellationToken)
    {
        CacheKey key = missing.Key;
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            // 1. Acquire the load lease. The owner delays its reply while another caller is loading the key.
            //    A node that has not joined its cluster loads without a lease, so that the result is not stored.
            var item = new PeerItem(key) { Detail = new LoadLeaseRequest { AcceptsNegativeEntry = true } };
            var acquire = new RoutedRequest(views.Current, PeerOperation.AcquireLoadLease, [item], call.Deadline);
            PeerResult grant = node.StartGate.IsOpen
                ? await router.ExecuteAsync(acquire, cancellationToken)
                : new PeerResult(PeerStatus.LoadLeaseGranted) { Detail = LoadLeaseGrant.WithoutToken };
            if (grant.Status is PeerStatus.NotFound) break;

            // 2. Load the key. The load continues if this caller stops waiting, because others may be waiting for it.
            if (grant.Status is PeerStatus.LoadLeaseGranted)
            {
                // The caller may have waited for another caller's private result, so its load gets a whole timeout.
                var lease = LoadLeaseGrant.Of(grant);
                bool restarts = !lease.HasPreviousLoadFailed && call.Deadline.Remaining > TimeSpan.Zero;
                Deadline deadline = restarts ? router.CreateDeadline() : call.Deadline;
                Task<PeerResult> load = LoadAndStoreAsync(key, lease, deadline.WaitTimeout);
                TimeSpan timeout = deadline.Remaining;
                if (!await load.CompletesWithinAsync(timeout, node.TimeProvider, cancellationToken)) break;
                return (await load).Trim(missing.ReadOptions);
            }

            // 3. Another caller has loaded the key, so read its result.
            var read = new RoutedRequest(views.Current, PeerOperation.Load, [missing], call.Deadline)
            {
                StreamsLargeValue = call.StreamsLargeValue,
                LoadsOnlyAtOwner = true,
            };
            PeerResult result = await router.ExecuteAsync(read, cancellationToken);
            if (!result.IsNotLoaded) return result;
        }

        return new PeerResult(PeerStatus.TimedOut);
    }

    // Runs the loader, renews the lease meanwhile, and delivers the result to the owner. A lease token of 0 means that
    // the owner has released all waiting callers at once, and will not store their results.
    private async Task<PeerResult> LoadAndStoreAsync(CacheKey key, LoadLeaseGrant grant, TimeSpan timeout)
    {
        var keyOnly = new PeerItem(key);
        Task<LoadResult> load = Group.InvokeLoaderAsync(key, timeout);
        while (!await load.CompletesWithinAsync(RenewalInterval, node.TimeProvider, CancellationToken.None))
        {
            await SendIfLeasedAsync(PeerOperation.RenewLoadLease, keyOnly, new LoadLeaseRenewal(grant.Token));
        }

        LoadResult result = await load;
        if (result.IsFailure)
        {
            await SendIfLeasedAsync(PeerOperation.ReleaseLoadLease, keyOnly, grant.ReleaseAfterFailure());
            return PeerResultMapper.ToResult(LoadOutcome.FromFailure(result));
        }

        bool isFound = result.Status is LoadStatus.Found;
        PeerItem entry = CreateEntry(key, result);
        bool isFresh = isFound ? result.TimeToLive != TimeSpan.Zero : entry.TimeToLive != 0;
        if (result.IsStorable && isFresh)
        {
            await SendIfLeasedAsync(PeerOperation.SetWithLoadLease, entry, new LoadLeaseWrite(grant.Token, !isFound));
        }
        else
        {
            var release = new LoadLeaseRelease(grant.Token, ReleasesAllWaiters: true);
            await SendIfLeasedAsync(PeerOperation.ReleaseLoadLease, keyOnly, release);
        }

        return isFound
            ? new PeerResult(PeerStatus.Found, result.Bytes, result.Flags, grant.Token, entry.TimeToLive)
            {
                ContentType = result.ContentType,
                CacheStatus = result.CacheStatus,
            }
            : new PeerResult(PeerStatus.NotFound);

        Task SendIfLeasedAsync(PeerOperation operation, PeerItem item, PeerDetail detail) =>
            grant.Token == 0 ? Task.CompletedTask : TrySendAsync(operation, item with { Detail = detail });
    }

    // Returns the item that stores a loader's result: a value, or a negative cache entry if the origin has no value.
    private PeerItem CreateEntry(in CacheKey key, LoadResult result)
    {
        ExpirationPolicy expiration = Group.Expiration;
        long timeToLive = ExpirationPolicy.ToMilliseconds(result.TimeToLive);
        var value = new CacheValue(result.Bytes, result.Flags) { ContentType = result.ContentType, Tags = result.Tags };
        PeerItem entry = ItemMapper.ToItem(key, value);
        return result.Status is LoadStatus.Found
            ? entry with
            {
                TimeToLive = LimitToRefreshInterval(expiration.GetTimeToLive(timeToLive)),
                TimeToIdle = expiration.GetTimeToIdle(ExpirationPolicy.ToMilliseconds(result.TimeToIdle)),
            }
            : entry with { TimeToLive = expiration.GetNotFoundTimeToLive(timeToLive) };
    }

    // An entry that is stored under a lease is never refreshed, so it must expire instead. Zero means "never".
    private long LimitToRefreshInterval(long timeToLive)
    {
        long refreshAfter = Group.Expiration.GetRefreshAfter();
        return refreshAfter != 0 && (timeToLive == 0 || refreshAfter < timeToLive) ? refreshAfter : timeToLive;
    }

    private async Task TrySendAsync(PeerOperation operation, PeerItem lease)
    {
        try
        {
            await router.ExecuteAsync(operation, lease, CancellationToken.None);
        }
        catch (Exception exception) when (exception is CacheException or ObjectDisposedException)
        {
            // The caller still gets the loader's result. The lease expires, and the next caller loads the key again.
        }
    }
}
