using System.Collections.Concurrent;
using Pinyon.Diagnostics;
using Pinyon.Timing;

namespace Pinyon.Loading;

/// <summary>
/// Loads missing keys into a group with single flight: concurrent requests for one key share one load.
/// </summary>
/// <remarks>
/// This class is unaware of the cluster. The caller has already determined that this node should load the key.
/// </remarks>
internal sealed class ReadThroughLoader(
    GroupOptions options,
    ILoadTarget entries,
    FlightTable flights,
    IFlightObserver observer,
    GroupCounters counters,
    LoadFailureLog failures,
    BackgroundTasks tasks,
    TimeProvider time) : IAsyncDisposable
{
    // A flight is the load in progress for one key. This class handles two races.
    //
    // Race 1: two callers miss the same key. Without a second lookup, the later caller would load the key again:
    //
    //   A  lookup: miss    starts a flight ── loads ── stores, removes the flight
    //   B          lookup: miss                                                   finds no flight, loads again (wrong)
    //
    // The second lookup and the storing of the result both run under the key's lock, so B finds either the flight or
    // its result.
    //
    // Race 2: a write arrives during a load. The value read from the origin may be older than the write, so the write
    // detaches the flight:
    //
    //   flight   version 7 ── reads the origin ───────────────── returns the old value to A only; it is not stored
    //   writer                          version 9, detaches the flight, acknowledges
    //   C                                                        lookup: version 9 (after a delete: a new flight)

    /// <summary>
    /// The number of queued loads at which no more background refreshes start. No caller waits for a refresh, so a slow
    /// origin could otherwise queue one for every entry. A later read starts the skipped refresh.
    /// </summary>
    public const int MaxQueuedRefreshes = 1_024;

    private readonly LoaderInvoker _loader = new(options, failures, tasks);
    private readonly FifoLimiter _limiter = new(options.MaxConcurrentLoads);
    private readonly ConcurrentDictionary<LoaderInvocation, bool> _invocations = new();
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _isStopped;

    /// <inheritdoc cref="LoaderInvoker.Scheduler"/>
    public TaskScheduler Scheduler => _loader.Scheduler;

    /// <summary>
    /// Returns one outcome per key: from the store if the key has been cached meanwhile, otherwise from a new or shared
    /// load. Waits for at most <paramref name="timeout"/>.
    /// </summary>
    /// <exception cref="OperationCanceledException">
    /// The caller cancelled its wait. The load continues for any other callers.
    /// </exception>
    public async ValueTask<LoadOutcome[]> LoadAsync(
        IReadOnlyList<CacheKey> keys, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var outcomes = new LoadOutcome?[keys.Count];
        var joined = new Flight?[keys.Count];
        List<Flight> started = new(keys.Count);
        counters.Loads.Add(keys.Count);
        try
        {
            // 1. Look up each key in the store again. On a miss, join the key's load in progress (its flight) or create
            //    one.
            for (int i = 0; i < joined.Length; i++) joined[i] = JoinOrStart(keys[i], started, out outcomes[i]);
        }
        finally
        {
            // 2. Call the loader for the loads that step 1 created. Do so even if step 1 threw, because other callers
            //    may already be waiting for them.
            Start(started, isRefresh: false);
        }

        // 3. Wait until all loads have completed or the caller's timeout expires.
        if (joined.Length != 1) return await WaitForAllAsync(joined, outcomes, timeout, cancellationToken);
        if (joined[0] is { } flight) outcomes[0] = await WaitAsync(flight, timeout, cancellationToken);
        return outcomes!;
    }

    /// <summary>
    /// Starts a background reload of <paramref name="key"/> if a refresh is due and no load is in progress. The old
    /// value is served meanwhile.
    /// </summary>
    public void Refresh(in CacheKey key)
    {
        if (_limiter.QueueLength >= MaxQueuedRefreshes) return;
        FlightStripe stripe = flights[key];
        Flight flight;
        lock (stripe.Lock)
        {
            if (stripe.FindLocked(key) is not null || !entries.IsRefreshDue(key))
            {
                return;
            }

            flight = stripe.StartLocked(key, entries.NextVersion());
        }

        Start([flight], isRefresh: true);
    }

    /// <summary>
    /// Calls the loader for a key that another member owns, and returns the result without storing it. The call counts
    /// against the limit on concurrent loads, and the load timeout includes the wait for that limit.
    /// </summary>
    public async Task<LoadResult> InvokeAsync(CacheKey key)
    {
        var completion = new TaskCompletionSource<LoadResult>();
        counters.Loads.Add(1);
        counters.LoadsDeduplicated.Add(1);
        LoaderInvocation invocation = StartInvocation([new Flight(key, version: 0)], isRefresh: false, OnCompleted);
        if (!await completion.Task.CompletesWithinAsync(_loader.Timeout, time, default)) invocation.Abort();
        await Task.Yield(); // Leave the loader's thread, which has completed the call.
        return await completion.Task;

        void OnCompleted(LoaderInvocation completed, LoadResult[] results)
        {
            bool hasFailed = results[0].Status is LoadStatus.Failed or LoadStatus.TimedOut;
            (hasFailed ? counters.LocalLoadErrors : counters.LocalLoads).Add(1);
            completion.SetResult(results[0]);
            Forget(completed);
        }
    }

    /// <summary>Aborts all loads. Their waiting callers get <see cref="LoadStatus.TimedOut"/>.</summary>
    public async ValueTask DisposeAsync()
    {
        Interlocked.Exchange(ref _isStopped, 1);
        foreach (LoaderInvocation invocation in _invocations.Keys) invocation.Abort();
        if (_invocations.IsEmpty) _drained.TrySetResult();
        await _drained.Task;
        (Scheduler as LoaderTaskScheduler)?.ReleaseIdleThreads();
    }

    private Flight? JoinOrStart(in CacheKey key, List<Flight> started, out LoadOutcome? cached)
    {
        FlightStripe stripe = flights[key];
        lock (stripe.Lock)
        {
            cached = entries.Lookup(key);
            if (cached is not null)
            {
                return null;
            }

            if (stripe.FindLocked(key) is { } flight)
            {
                flight.WaiterCount++;
                return flight;
            }

            flight = stripe.StartLocked(key, entries.NextVersion());
            started.Add(flight);
            return flight;
        }
    }

    private void Start(List<Flight> started, bool isRefresh)
    {
        if (started.Count == 0)
        {
            return;
        }

        counters.LoadsDeduplicated.Add(started.Count);
        if (_loader.SupportsBatches) StartInvocation(started, isRefresh, Complete);
        else started.ForEach(flight => StartInvocation([flight], isRefresh, Complete));
    }

    private LoaderInvocation StartInvocation(
        IReadOnlyList<Flight> flights, bool isRefresh, Action<LoaderInvocation, LoadResult[]> onCompleted)
    {
        var invocation = new LoaderInvocation(_loader, _limiter, time, flights, isRefresh, onCompleted);
        // Add the loader call to the set of running calls before starting it, because it can complete synchronously and
        // then removes itself from that set.
        _invocations[invocation] = true;
        invocation.Start();
        if (Volatile.Read(ref _isStopped) != 0) invocation.Abort();
        return invocation;
    }

    private void Forget(LoaderInvocation invocation)
    {
        _invocations.TryRemove(invocation, out _);
        if (Volatile.Read(ref _isStopped) != 0 && _invocations.IsEmpty) _drained.TrySetResult();
    }

    private void Complete(LoaderInvocation invocation, LoadResult[] results)
    {
        try
        {
            for (int i = 0; i < results.Length; i++) Complete(invocation.Flights[i], results[i]);
            observer.OnCompleted(invocation.Flights);
        }
        finally
        {
            Forget(invocation);
        }
    }

    private void Complete(Flight flight, LoadResult result)
    {
        LoadOutcome outcome = LoadOutcome.TimedOut;
        try
        {
            outcome = StoreResult(flight, result, out bool failed);

            // Count the load only after storing the result, so that anyone who sees the counter change also finds the
            // entry.
            (failed ? counters.LocalLoadErrors : counters.LocalLoads).Add(1);
            if (flight.IsStored) observer.OnStored(flight);
        }
        catch (ObjectDisposedException) when (_isStopped != 0)
        {
            // Ignore the error, because the node is shutting down and has disposed the store. The waiting callers get
            // "timed out".
        }
        catch (Exception exception)
        {
            // Report the error only to this key's callers, so that the other keys of the batch still complete. Storing
            // can fail because the value is in memory that the loader owns and may have freed.
            counters.LocalLoadErrors.Add(1);
            outcome = LoadOutcome.Failed(ExceptionText.GetMessage(exception));
        }
        finally
        {
            flight.Complete(outcome);
        }
    }

    private LoadOutcome StoreResult(Flight flight, LoadResult result, out bool failed)
    {
        failed = result.Status is LoadStatus.Failed or LoadStatus.TimedOut;
        FlightStripe stripe = flights[flight.Key];
        lock (stripe.Lock)
        {
            try
            {
                bool isDetached = flight.IsDetached;
                LoadOutcome outcome = entries.StoreResult(flight.Key, flight.Version, result, shouldStore: !isDetached);
                flight.IsStored = !failed && !isDetached;
                return outcome;
            }
            finally
            {
                stripe.RemoveLocked(flight);
            }
        }
    }

    private Task<LoadOutcome[]> WaitForAllAsync(
        Flight?[] joined, LoadOutcome?[] cached, TimeSpan timeout, CancellationToken cancellationToken) =>
        Task.WhenAll(joined.Select((flight, i) => flight is null
            ? Task.FromResult(cached[i]!)
            : WaitAsync(flight, timeout, cancellationToken)));

    private async Task<LoadOutcome> WaitAsync(Flight flight, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            return await flight.Completion.WaitAsync(timeout, time, cancellationToken);
        }
        catch (TimeoutException)
        {
            return entries.LookupStale(flight.Key)
                ?? (flight.Call is { HasStarted: true } ? LoadOutcome.TimedOut : LoadOutcome.Busy);
        }
        finally
        {
            RemoveWaiter(flight);
        }
    }

    // Records that one caller has stopped waiting for a load. If it was the last caller, the load is abandoned and
    // removed from the table, so that later callers start a new load instead of joining a cancelled one.
    private void RemoveWaiter(Flight flight)
    {
        FlightStripe stripe = flights[flight.Key];
        lock (stripe.Lock)
        {
            if (--flight.WaiterCount > 0 || flight.IsCompleted)
            {
                return;
            }

            stripe.RemoveLocked(flight);
            flight.IsDetached = true;
        }

        flight.Call?.Abandon();
    }
}
