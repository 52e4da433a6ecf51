using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Requests;

namespace Pinyon.Loading;

/// <summary>
/// Runs this node's loader for missing keys whose owner has no loader. The owner grants a load lease to one caller in
/// the cluster (see <see cref="LoadLeaseTable"/>), so each key is still loaded once.
/// </summary>
internal sealed class LeasedLoader(
    RequestRouter router, LoadLeaseRequester leases, ViewPublisher views, NodeContext node)
{
    /// <summary>The maximum number of keys of one batch that are loaded concurrently.</summary>
    private const int MaxConcurrentKeys = 256;

    /// <summary>How often a caller asks for a lease, if the values that other callers load keep disappearing.</summary>
    private const int MaxAttempts = 8;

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
        var result = new PeerResult(PeerStatus.TimedOut);
        int attempts = 0;

        // 1. Acquire the load lease, or read the result of the caller that holds it. A node that has not joined its
        //    cluster loads without a lease, so that the result is not stored.
        var lease = new LoadLeaseHandle(missing.Key) { ReadThrough = call };
        bool mayLoad =
            !node.StartGate.IsOpen || await leases.AcquireAsync(lease, ShouldRetryAsync, cancellationToken);
        if (!mayLoad) return result;

        // 2. Load the key. The load continues if this caller stops waiting, because others may be waiting for it.
        //    The caller may have waited for another caller's private result, so its load gets a whole timeout.
        bool restarts = !lease.HasPreviousLoadFailed && call.Deadline.Remaining > TimeSpan.Zero;
        Deadline deadline = restarts ? router.CreateDeadline() : call.Deadline;
        Task<PeerResult> load = LoadAndStoreAsync(lease, deadline.WaitTimeout);
        bool isLoaded = await load.CompletesWithinAsync(deadline.Remaining, node.TimeProvider, cancellationToken);
        return isLoaded ? (await load).Trim(missing.ReadOptions) : result;

        async ValueTask<bool> ShouldRetryAsync(bool hasEntry)
        {
            if (!hasEntry) return false; // The wait has used up the deadline.

            PeerItem repeated = missing with { IsRepeated = true };
            var read = new RoutedRequest(views.Current, PeerOperation.Load, [repeated], call.Deadline)
            {
                StreamsLargeValue = call.StreamsLargeValue,
                LoadsOnlyAtOwner = true,
            };
            PeerResult found = await router.ExecuteAsync(read, cancellationToken);
            if (found.IsNotLoaded) return ++attempts < MaxAttempts;

            result = found;
            return false;
        }
    }

    // Runs the loader, renews the lease meanwhile, and delivers the result to the owner.
    private async Task<PeerResult> LoadAndStoreAsync(LoadLeaseHandle lease, TimeSpan timeout)
    {
        Task<LoadResult> load = Group.Loader!.InvokeAsync(lease.Key, timeout, isAudit: false);
        LoadResult result = await leases.RenewUntilCompletedAsync(
            lease, load, onSuperseded: null, CancellationToken.None);
        if (result.IsFailure)
        {
            await leases.FailAsync(lease);
            return PeerResultMapper.ToResult(LoadOutcome.FromFailure(result));
        }

        bool isFound = result.Status is LoadStatus.Found;
        CacheValue entry = CreateEntry(result);
        long timeToLive = TimeMath.ToMilliseconds(entry.TimeToLive);
        bool isFresh = isFound ? result.TimeToLive != TimeSpan.Zero : timeToLive != 0;
        if (result.IsStorable && isFresh) await leases.CompleteAsync(lease, entry, isNegative: !isFound);
        else await leases.AbandonAsync(lease, releasesAllWaiters: true);

        return isFound
            ? new PeerResult(PeerStatus.Found, result.Bytes, result.Flags, lease.Token, timeToLive)
            {
                ContentType = result.ContentType,
                CacheStatus = result.CacheStatus,
            }
            : new PeerResult(PeerStatus.NotFound);
    }

    // Returns the entry for a loader's result: a value, or a negative cache entry if the origin has no value.
    private CacheValue CreateEntry(LoadResult result)
    {
        ExpirationPolicy expiration = Group.Expiration;
        long timeToLive = TimeMath.ToMilliseconds(result.TimeToLive);
        long timeToIdle = TimeMath.ToMilliseconds(result.TimeToIdle);
        var entry = new CacheValue(result.Bytes, result.Flags) { ContentType = result.ContentType, Tags = result.Tags };
        return result.Status is LoadStatus.Found
            ? entry with
            {
                TimeToLive = ItemMapper.ToTimeSpan(LimitToRefreshInterval(expiration.GetTimeToLive(timeToLive))),
                TimeToIdle = ItemMapper.ToTimeSpan(expiration.GetTimeToIdle(timeToIdle)),
            }
            : entry with { TimeToLive = ItemMapper.ToTimeSpan(expiration.GetNotFoundTimeToLive(timeToLive)) };
    }

    // An entry that is stored under a lease is never refreshed, so it must expire instead. Zero means "never".
    private long LimitToRefreshInterval(long timeToLive)
    {
        long refreshAfter = Group.Expiration.GetRefreshAfter();
        return refreshAfter != 0 && (timeToLive == 0 || refreshAfter < timeToLive) ? refreshAfter : timeToLive;
    }
}
