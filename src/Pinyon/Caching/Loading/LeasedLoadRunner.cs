using System.Collections.Concurrent;
using Pinyon.Operations;
using Pinyon.Requests;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Loading;

/// <summary>
/// Runs this node's loader for a key whose owner has no loader. The owner grants a load lease to one caller in the
/// cluster (see <see cref="LoadLeaseTable"/>), so the key is still loaded once. While this node is not connected to its
/// cluster, its own callers share a load, whose result is not stored.
/// </summary>
internal sealed class LeasedLoadRunner(
    RequestRouter router, LoadLeaseRequester leases, StartGate startGate, NodeContext node)
{
    /// <summary>The least remaining time for which a caller asks again for another caller's lease.</summary>
    private static readonly TimeSpan MinWait = TimeSpan.FromMilliseconds(200);

    // The loads without a lease. Nobody joins a load of an earlier outage, which may precede an acknowledged write.
    private readonly ConcurrentDictionary<(CacheKey Key, long Outage), Task<LoadOutcome>> _disconnectedLoads = new();

    // The next or current load of each key on this node. It gets the permit of a loader that waits for the key.
    private readonly ConcurrentDictionary<CacheKey, Flight> _flights = new();

    private TimeSpan LoadTimeout => router.LocalGroup.Options.LoadTimeout;

    public static ItemOutcome ToOutcome(LoadOutcome outcome) =>
        FailureMapper.ResolveStatus(new ItemOutcome(PeerResultMapper.ToResult(outcome)));

    /// <summary>
    /// Returns whether a read is that of a batch loader. It loads a key without a lease instead of waiting for the
    /// lease's holder, which may be the loader's own call, or may wait for that call.
    /// </summary>
    public bool MustNotWait(RoutedRequest read) =>
        read.Lender is not null && router.LocalGroup.Options.BatchLoader is not null;

    /// <summary>
    /// Loads a key for the lease's <see cref="LoadLeaseHandle.ReadThrough"/> request, which waits up to the load
    /// timeout. The load continues if the request stops waiting, because other callers may be waiting for it.
    /// </summary>
    /// <returns>The load's outcome, or null if the key's owner has an entry now, which the caller must read.</returns>
    public async Task<ItemOutcome?> LoadAsync(LoadLeaseHandle lease, CancellationToken cancellationToken)
    {
        Deadline deadline = lease.ReadThrough!.Deadline;
        var loadDeadline = new TaskCompletionSource<Deadline>();
        var own = new Flight(lease.Key, version: 0) { Depth = lease.ReadThrough.LoadDepth };
        PermitLender? lender = lease.ReadThrough.Lender;
        Task<ItemOutcome?> load = WaitOrLoadAsync(lease, StartLoadAsync, cancellationToken);
        if (lender is not null) node.Tasks.Observe(LendAsync(lender, own, load));
        await load.CompletesWithinAsync(deadline.GetRemainingOf(LoadTimeout), node.TimeProvider, cancellationToken);
        if (loadDeadline.Task.IsCompleted)
        {
            await load.CompletesWithinAsync((await loadDeadline.Task).Remaining, node.TimeProvider, cancellationToken);
        }

        if (own.IsMerged) await load.CompletesWithinAsync(LoadTimeout, node.TimeProvider, cancellationToken);
        return load.IsCompleted ? await load : ToOutcome(LoadOutcome.TimedOut);

        Task<LoadOutcome> StartLoadAsync()
        {
            // The caller may have waited for another caller's private result, so its load gets a whole timeout.
            Deadline next = lease.HasPreviousLoadFailed ? deadline : router.CreateDeadline();
            loadDeadline.SetResult(Deadline.After(next.GetRemainingOf(LoadTimeout), node.TimeProvider));
            LoadPurpose purpose = lender is null ? LoadPurpose.Read : LoadPurpose.NestedRead;
            return LoadAndStoreAsync(lease, new LoaderRequest(own, next.WaitTimeout, purpose));
        }
    }

    /// <summary>Reloads a key, unless another caller is loading it or has replaced its entry.</summary>
    public async Task RefreshAsync(LoadLeaseHandle lease)
    {
        try
        {
            if (!await leases.AcquireAsync(lease, static _ => new(false), node.Tasks.Stopping)) return;
            var flight = new Flight(lease.Key, version: 0);
            await LoadAndStoreAsync(lease, new(flight, router.CreateDeadline().Remaining, LoadPurpose.Refresh));
        }
        catch (CacheException)
        {
            // The owner is busy or unreachable. A later read starts the refresh again.
        }
        finally
        {
            lease.Batch?.Pause();
        }
    }

    // Lends a permit to whichever caller on this node gets the key's lease.
    private async Task LendAsync(PermitLender lender, Flight own, Task until)
    {
        await lender.LendAsync(Borrow, until);
        _flights.TryRemove(new(own.Key, own));

        void Borrow()
        {
            own.BorrowPermit();
            _flights.GetOrAdd(own.Key, own).BorrowPermit();
        }
    }

    private async Task<ItemOutcome?> WaitOrLoadAsync(
        LoadLeaseHandle lease, Func<Task<LoadOutcome>> load, CancellationToken cancellationToken)
    {
        Deadline deadline = lease.ReadThrough!.Deadline;
        bool isCached = false;
        bool mustNotWait = MustNotWait(lease.ReadThrough);
        try
        {
            if (deadline.Remaining == TimeSpan.Zero) return ToOutcome(LoadOutcome.TimedOut);
            if (!startGate.IsOpen) return ToOutcome(await ShareLoadAsync(lease, load));
            if (await leases.AcquireAsync(lease, ShouldRetryAsync, cancellationToken)) return ToOutcome(await load());
            if (isCached) return null;
            return ToOutcome(mustNotWait ? await load() : LoadOutcome.TimedOut);
        }
        catch (CacheException) when (!startGate.IsOpen)
        {
            return ToOutcome(await ShareLoadAsync(lease, load));
        }
        catch (CacheException exception)
        {
            // A connected client shares no load without a lease, which may precede an acknowledged write.
            bool isCutOff = node.IsClient && exception.Failure is CacheFailure.OwnerUnreachable;
            return isCutOff ? ToOutcome(await load()) : new ItemOutcome(default, exception);
        }
        finally
        {
            lease.Batch?.Pause();
        }

        // A request waits for the holder of the lease for at most the request timeout.
        ValueTask<bool> ShouldRetryAsync(bool hasEntry)
        {
            isCached = hasEntry;
            TimeSpan minWait = lease.Batch is null ? MinWait : TimeSpan.Zero;
            return new(!hasEntry && !mustNotWait && deadline.GetRemainingOf(LoadTimeout) > minWait);
        }
    }

    // Joins or starts the key's load while this node is not connected to its cluster.
    private async Task<LoadOutcome> ShareLoadAsync(LoadLeaseHandle lease, Func<Task<LoadOutcome>> load)
    {
        if (MustNotWait(lease.ReadThrough!)) return await load();

        (CacheKey, long) id = (lease.Key, startGate.OpenCount);
        var own = new TaskCompletionSource<LoadOutcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<LoadOutcome> running = _disconnectedLoads.GetOrAdd(id, own.Task);
        if (running != own.Task)
        {
            lease.Batch?.Pause();
            LoadOutcome shared = await running;
            bool isPrivate =
                shared is FoundLoad { CacheStatus.Kind: CacheStatusKind.Private } or NotFoundLoad { IsPrivate: true };
            return isPrivate ? await load() : shared;
        }

        LoadOutcome outcome = LoadOutcome.TimedOut;
        try
        {
            outcome = await load();
            return outcome;
        }
        finally
        {
            _disconnectedLoads.TryRemove(id, out _);
            own.SetResult(outcome);
        }
    }

    // Runs the loader, renews the lease meanwhile, and delivers the result to the owner.
    private async Task<LoadOutcome> LoadAndStoreAsync(LoadLeaseHandle lease, LoaderRequest request)
    {
        Task<LoadResult> load = InvokeAsync(request, lease.Batch);
        LoadResult result = await leases.RenewUntilCompletedAsync(
            lease, load, onSuperseded: null, CancellationToken.None);
        if (!result.SupersedesEntry)
        {
            // A load without a permit has not asked the origin, so it must not bring a purged value back.
            if (result.Status is LoadStatus.Busy) await leases.AbandonAsync(lease);
            else await leases.FailAsync(lease);
            return LoadOutcome.FromFailure(result);
        }

        // Only an owner's loader can revalidate an entry, or store a file, which an older owner would not recognize.
        if (result.Type is EntryType.File) result = result with { IsCacheable = false };
        if (result.Original is not null) router.LocalGroup.Loader!.OnOriginal?.Invoke(lease.Key, result);
        var entry = new LoadedEntry(result with { Validator = null }, router.LocalGroup.Expiration);
        await leases.DeliverAsync(lease, entry);
        return result.IsFailure ? LoadOutcome.FromFailure(result) : entry.ToOutcome(lease.Token);
    }

    private async Task<LoadResult> InvokeAsync(LoaderRequest request, LoadBatchMember? batch) => batch is null
        ? (await InvokeManyAsync([request], CancellationToken.None))[0]
        : await batch.SubmitAsync(LoadBatchStepKind.Factory, InvokeManyAsync, request, CancellationToken.None);

    private async ValueTask<LoadResult[]> InvokeManyAsync(LoaderRequest[] requests, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        Flight[] flights = Array.ConvertAll(requests, request => Register(request.Flight));
        TimeSpan timeout = requests.Max(static request => request.Timeout);
        try
        {
            return await router.LocalGroup.Loader!.InvokeAsync(
                flights, timeout, requests[0].Purpose, CancellationToken.None);
        }
        finally
        {
            foreach (Flight flight in flights) _flights.TryRemove(new(flight.Key, flight));
        }
    }

    // Makes a load the one that waiting loaders find, and gives it the permit that one of them has lent already.
    private Flight Register(Flight flight)
    {
        if (_flights.GetOrAdd(flight.Key, flight) is not { Call: null } awaited || awaited == flight) return flight;
        if (_flights.TryUpdate(flight.Key, flight, awaited) && awaited.HasLoan) flight.BorrowPermit();
        return flight;
    }

    private sealed record LoaderRequest(Flight Flight, TimeSpan Timeout, LoadPurpose Purpose);
}
