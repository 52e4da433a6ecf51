using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Requests;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Loading;

/// <summary>
/// Completes the reads whose owners have no loader: loads the missing keys, falls back to stale values, and starts the
/// refreshes that are due. <see cref="LeasedLoadRunner"/> runs each load.
/// </summary>
/// <remarks>
/// Only the owner decides whether a refresh is due and whether a stale value may be served. All callers therefore back
/// off together from a failing origin, and a removed value is never served.
/// </remarks>
internal sealed class LeasedLoader(
    RequestRouter router, LoadLeaseRequester leases, ViewPublisher views, NodeContext node)
{
    /// <summary>The maximum number of keys of one batch that are loaded concurrently.</summary>
    private const int MaxConcurrentKeys = LoadMerger.MaxKeysPerCall;

    /// <summary>The maximum number of keys that are being refreshed. A later read starts a skipped refresh.</summary>
    private const int MaxRefreshes = 256;

    /// <summary>How often a caller asks for a lease, if the values that other callers load keep disappearing.</summary>
    private const int MaxAttempts = 8;

    private readonly LeasedLoadRunner _runner = new(router, leases, views.LocalState.StartGate, node);
    private readonly OrderedLock _lock = new();
    private readonly HashSet<ulong> _refreshingHashes = [];

    private LocalGroup Group => router.LocalGroup;

    /// <summary>Loads the items that their owners could not load, and replaces the outcomes of missing items.</summary>
    public async Task LoadMissingAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        IEnumerable<int> indexes = Enumerable.Range(0, call.Items.Length);
        foreach (int[] due in Split(call, indexes.Where(i => TryReserveRefresh(call, i))))
        {
            foreach (LoadLeaseHandle lease in CreateLeases(call, due, isRefresh: true))
            {
                node.Tasks.Run(() => RefreshAsync(lease));
            }
        }

        int[][] chunks = Split(call, indexes.Where(i => IsMissing(call.Outcomes[i])));
        int started = -1;
        int keysPerCall = chunks.Select(static chunk => chunk.Length).Append(1).Max();
        int concurrentChunks = Math.Min(MaxConcurrentKeys / keysPerCall, Group.Options.MaxConcurrentLoads);
        await Task.WhenAll(chunks.Take(concurrentChunks).Select(_ => LoadNextChunksAsync(call)));
        foreach (int index in chunks.Skip(started + 1).SelectMany(static chunk => chunk))
        {
            call.Outcomes[index] = LeasedLoadRunner.ToOutcome(LoadOutcome.TimedOut);
        }

        // Stops after a chunk without any answer, and leaves the rest to the calls that still get answers.
        async Task LoadNextChunksAsync(RoutedRequest part)
        {
            while (Interlocked.Increment(ref started) is var next && next < chunks.Length)
            {
                await LoadAsync(part, chunks[next], cancellationToken);

                // A batch may take any time while the origin answers. The copy shares the outcomes.
                if (Array.TrueForAll(chunks[next], index => HasTimedOut(call.Outcomes[index]))) return;
                part = call with { Deadline = router.CreateDeadline() };
            }
        }
    }

    private static bool HasTimedOut(in ItemOutcome outcome) =>
        outcome.Error is { Failure: CacheFailure.TimedOut or CacheFailure.Busy or CacheFailure.OwnerUnreachable };

    private static bool IsMissing(in ItemOutcome outcome) =>
        outcome.Result is { IsNotLoaded: true, Status: PeerStatus.NotFound };

    private int[][] Split(RoutedRequest call, IEnumerable<int> indexes) =>
        Group.Loader!.Merger.Split(indexes, index => call.Items[index].Key);

    private async Task LoadAsync(RoutedRequest call, int[] missing, CancellationToken cancellationToken)
    {
        Deadline first = call.Deadline;
        for (int attempt = 0; attempt < MaxAttempts && missing.Length > 0; attempt++)
        {
            // The wait for another caller's load may have used up the request timeout. The copy shares the outcomes.
            if (first.GetRemainingOf(Group.Options.LoadTimeout) == TimeSpan.Zero) break;
            if (attempt > 0) call = call with { Deadline = router.CreateDeadline() };

            // Keys that no load has tried must not make their owners suspect the origin.
            if (call.Deadline.Remaining == TimeSpan.Zero) break;

            // 1. Load each key, or wait for the caller that is loading it.
            var loads = missing.Zip(CreateLeases(call, missing, isRefresh: false))
                .ToDictionary(each => each.First, each => _runner.LoadAsync(each.Second, cancellationToken));

            // 2. Take the stale values of the keys whose loads fail or are overdue.
            bool hasOverdueLoads = await UseStaleValuesAsync(call, loads, cancellationToken);

            // 3. Wait for the remaining loads. A purged value is served only after its load has failed.
            if (hasOverdueLoads)
            {
                await Task.WhenAll(loads.Values);
                await UseStaleValuesAsync(call, loads, cancellationToken);
            }

            List<int> cached = [];
            foreach ((int index, Task<ItemOutcome?> load) in loads)
            {
                if (await load is not { } outcome) cached.Add(index);
                else call.Outcomes[index] = new(outcome.Result.Trim(call.Items[index].ReadOptions), outcome.Error);
            }

            // 4. Read the entries that other callers have stored. Start again for those that are gone by now.
            ItemOutcome[] read = await ReadAgainAsync(call, cached.ConvertAll(i => call.Items[i]), cancellationToken);
            for (int i = 0; i < read.Length; i++) call.Outcomes[cached[i]] = read[i];
            missing = Array.FindAll(missing, index => IsMissing(call.Outcomes[index]));
        }

        foreach (int index in missing) call.Outcomes[index] = LeasedLoadRunner.ToOutcome(LoadOutcome.TimedOut);
    }

    // Answers the items whose owners serve a stale value instead of a load's result, and removes them from the loads.
    // Returns whether the load of an expired value was still running.
    private async Task<bool> UseStaleValuesAsync(
        RoutedRequest call, Dictionary<int, Task<ItemOutcome?>> loads, CancellationToken cancellationToken)
    {
        int[] stale = [.. loads.Keys.Where(index => call.Outcomes[index].Result.CacheStatus.IsStale)];
        if (stale.Length == 0) return false;

        TimeSpan timeout = Group.Origin.GetStaleTimeout(call.Deadline.Remaining);
        Task reloads = Task.WhenAll(stale.Select(index => loads[index]));
        bool haveEnded = await reloads.CompletesWithinAsync(timeout, node.TimeProvider, cancellationToken);

        List<int> failed = [];
        List<PeerItem> items = [];
        foreach (int index in stale)
        {
            Task<ItemOutcome?> load = loads[index];
            CacheFailure? failure = load.IsCompleted ? (await load)?.Error?.Failure : CacheFailure.TimedOut;
            if (failure is null) continue;

            PeerReadOptions options = call.Items[index].ReadOptions ?? new();
            options = options with { IsLoadOverdue = failure is CacheFailure.TimedOut or CacheFailure.Busy };
            failed.Add(index);
            items.Add(call.Items[index] with { ReadOptions = options });
        }

        foreach ((int index, ItemOutcome read) in failed.Zip(await ReadAgainAsync(call, items, cancellationToken)))
        {
            if (!read.IsFound) continue;

            CacheStatus status = read.Result.CacheStatus;
            if (status.IsStale) status = status with { Kind = CacheStatusKind.StaleAfterLoad };
            call.Outcomes[index] = new ItemOutcome(read.Result with { CacheStatus = status });
            loads.Remove(index);
        }

        return !haveEnded;
    }

    // The read has its own deadline, because the wait for another key of the batch may have used up the caller's.
    private async ValueTask<ItemOutcome[]> ReadAgainAsync(
        RoutedRequest call, List<PeerItem> items, CancellationToken cancellationToken)
    {
        if (items.Count == 0) return [];

        PeerItem[] repeated = [.. items.Select(static item => item with { IsRepeated = true })];
        var read = new RoutedRequest(views.Current, PeerOperation.Load, repeated, router.CreateDeadline())
        {
            StreamsLargeValue = call.StreamsLargeValue,
            LoadsOnlyAtOwner = true,
        };
        return await router.ExecuteBatchAsync(read, cancellationToken);
    }

    private bool TryReserveRefresh(RoutedRequest call, int index)
    {
        if (call.Outcomes[index].Result is not { IsNotLoaded: true, Status: PeerStatus.Found }) return false;
        using (_lock.Enter())
        {
            return _refreshingHashes.Count < MaxRefreshes && _refreshingHashes.Add(call.Items[index].Key.Hash);
        }
    }

    private async Task RefreshAsync(LoadLeaseHandle lease)
    {
        try
        {
            await _runner.RefreshAsync(lease);
        }
        finally
        {
            using (_lock.Enter()) _refreshingHashes.Remove(lease.Key.Hash);
        }
    }

    // Describes the leases of keys that share their requests and their loader call. Even a single refresh or nested
    // read is a batch, because the first lease request of a batch does not wait for another caller's lease.
    private LoadLeaseHandle[] CreateLeases(RoutedRequest call, int[] indexes, bool isRefresh)
    {
        bool isBatch = isRefresh || indexes.Length > 1 || _runner.MustNotWait(call);
        LoadBatchScheduler? scheduler = isBatch ? new(node.TimeProvider) : null;
        return Array.ConvertAll(indexes, index =>
        {
            LoadBatchMember? member = scheduler is null ? null : new(scheduler);
            member?.Resume();

            // Copy the key, because the load can outlive the request's buffer.
            return new LoadLeaseHandle(call.Items[index].Key.Copy())
            {
                ReadThrough = call,
                ReplacedVersion = call.Outcomes[index].Result.Version,
                Batch = member,
            };
        });
    }
}
