using System.Collections.Concurrent;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Values;

namespace Pinyon.Loading;

/// <summary>
/// Loads missing keys into a group with single flight: concurrent requests for one key share one load.
/// </summary>
/// <remarks>
/// This class is unaware of the cluster. The caller has already determined that this node should load the key.
/// </remarks>
internal sealed class ReadThroughLoader(
    GroupOptions options,
    LoadResultStore entries,
    FlightTable flights,
    OriginHealth origin,
    EntryEventDispatcher observer,
    GroupCounters counters,
    RequestLog log,
    LoadFailureLog failures,
    BackgroundTasks tasks,
    MonotonicTime clock,
    TimeProvider time) : IAsyncDisposable
{
    // A flight is the load in progress for one key. This class handles three races.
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
    //
    // Race 3: a tag is removed during a load. The load's tags are unknown until it ends, so callers keep joining it. If
    // the result has the tag, it is not stored, and the callers that may have arrived after the removal load again.
    // Their second load began after they arrived, so they take its result whatever is removed meanwhile.

    /// <summary>
    /// The number of queued background refreshes at which no more are added. No caller waits for a refresh, so a slow
    /// origin could otherwise queue one for every entry. A later read starts the skipped refresh.
    /// </summary>
    public const int MaxQueuedRefreshes = 1_024;

    private const int MaxPrivateKeys = 256;

    /// <summary>
    /// The part of a wait that remains when a caller is told that its load is running. The answer must reach the caller
    /// before its deadline even if a node is busy.
    /// </summary>
    private const double AnswerShare = 0.2;

    /// <summary>
    /// The part of a wait that must remain for sending a large value. With less, the caller is told to ask again, which
    /// gives the transfer a whole request timeout.
    /// </summary>
    private const double TransferShare = 0.7;

    private readonly SuspendedWaiterTable _suspended = new(time);
    private readonly LoaderInvoker _loader = new(options, log, failures, tasks);
    private readonly LoadLimiter _limiter = new(options.MaxConcurrentLoads, clock);
    private readonly ConcurrentDictionary<LoaderInvocation, bool> _invocations = new();
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The hashes of keys whose last result was private, indexed by hash. Their callers do not first wait for a shared
    // load, which would double their latency. A collision only costs that wait.
    private readonly ulong[] _privateKeys = new ulong[MaxPrivateKeys];
    private int _isStopped;
    private int _callerCount;

    /// <summary>Whether any call of <see cref="LoadAsync"/> is still waiting for its loads.</summary>
    public bool HasCallers => Volatile.Read(ref _callerCount) > 0;

    /// <inheritdoc cref="LoaderInvoker.Scheduler"/>
    public TaskScheduler Scheduler => _loader.Scheduler;

    /// <summary>A health message if the origin is failing or overloaded, or null.</summary>
    public string? Problem
    {
        get
        {
            string name = options.OriginName is { } known ? $"origin {known}" : "origin";
            string subject = $"The {name} of the group '{options.Name}'";
            if (origin.CountFailedKeys() is > 0 and var count)
            {
                return $"{subject} has failed or hung for {count} of its keys in the last minute, so their reads fail "
                    + "or return stale values.";
            }

            return _limiter.IsOverloaded ? $"{subject} is overloaded, so some reads fail as busy." : null;
        }
    }

    /// <summary>
    /// Gives each waiter its outcome: from the store if the key has been cached meanwhile, otherwise from a new or
    /// shared load. Waits for at most <paramref name="timeout"/>. The outcome stays null if the key needs another load,
    /// but is no longer served here. A waiter whose load is still running may get a ticket.
    /// </summary>
    /// <exception cref="OperationCanceledException">
    /// The caller cancelled its wait. The load continues if it has started or has other callers.
    /// </exception>
    public async ValueTask LoadAsync(FlightWaiter[] waiters, TimeSpan timeout, CancellationToken cancellationToken)
    {
        foreach (FlightWaiter waiter in waiters)
        {
            // Another member may have issued the same ticket for another key.
            if (_suspended.Take(waiter.PresentedTicket) is { } earlier && earlier.Key == waiter.Key)
            {
                waiter.Resume(earlier);
            }
        }

        counters.Loads.Add(waiters.Count(static waiter => !waiter.IsResuming));
        Interlocked.Increment(ref _callerCount);
        try
        {
            await ResolveAsync(waiters, clock.PreciseNow + timeout, cancellationToken);
            counters.StaleAnswers.Add(
                waiters.Count(static waiter => waiter.Outcome is FoundLoad { CacheStatus.IsStale: true }));
        }
        finally
        {
            Interlocked.Decrement(ref _callerCount);
        }
    }

    /// <summary>
    /// Starts a background reload of <paramref name="key"/> if a refresh is due and no load is in progress. The old
    /// value is served meanwhile.
    /// </summary>
    public void Refresh(in CacheKey key)
    {
        if (_limiter.BackgroundQueueLength >= MaxQueuedRefreshes || !origin.AllowsReload(key.Hash)) return;
        Flight flight;
        using (flights.GetLock(key).Enter())
        {
            if (flights.FindLocked(key) is not null || !entries.IsRefreshDue(key))
            {
                return;
            }

            flight = CreateFlight(key);
            flights.AddLocked(flight);
        }

        Start([flight], deadline: null);
    }

    /// <summary>
    /// Calls the loader once for keys that other members own, and returns the results without storing them. The call
    /// counts against the limit on concurrent loads, and waits for a permit for at most <paramref name="timeout"/>.
    /// Several keys require a batch loader.
    /// </summary>
    public async Task<LoadResult[]> InvokeAsync(CacheKey[] keys, TimeSpan timeout, LoadPurpose purpose)
    {
        var completion = new TaskCompletionSource<LoadResult[]>();
        bool isRefresh = purpose is LoadPurpose.Refresh;
        if (!isRefresh) counters.Loads.Add(keys.Length);
        counters.LoadsDeduplicated.Add(keys.Length);
        Flight[] started = Array.ConvertAll(keys, static key => new Flight(key, version: 0));
        TimeSpan? deadline = isRefresh ? null : clock.PreciseNow + timeout;
        LoaderInvocation invocation = StartInvocation(started, deadline, OnCompleted);
        if (!await completion.Task.CompletesWithinAsync(timeout, time, default))
        {
            for (int i = 0; i < keys.Length; i++) invocation.Abandon();
        }

        LoadResult[] loaded = await completion.Task;
        await IoThread.LeaveAsync(); // Leave the loader's thread, which has completed the call.
        return loaded;

        void OnCompleted(LoaderInvocation completed, LoadResult[] results)
        {
            for (int i = 0; i < results.Length; i++)
            {
                // An audit must not change how reads are served.
                if (purpose is not LoadPurpose.Audit) RecordHealth(started[i], results[i]);
                observer.OnLoaded(started[i], results[i]);
            }

            completion.SetResult(results);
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
        (Scheduler as DedicatedThreadScheduler)?.ReleaseIdleThreads();
    }

    // Gives each waiter its outcome.
    private Task ResolveAsync(FlightWaiter[] waiters, TimeSpan deadline, CancellationToken cancellationToken)
    {
        List<Flight> started = new(waiters.Length);
        try
        {
            // 1. Look up each key in the store again. On a miss, join the key's load in progress (its flight) or create
            //    one.
            foreach (FlightWaiter waiter in waiters)
            {
                JoinOrStart(waiter, started);
                if (waiter.Outcome is null) waiter.Flight!.Call?.ExtendDeadline(deadline);
                else if (waiter.Outcome is FoundLoad { IsRefreshDue: true }) Refresh(waiter.Key);
            }
        }
        finally
        {
            // 2. Call the loader for the loads that step 1 created. Do so even if step 1 threw, because other callers
            //    may already be waiting for them.
            Start(started, deadline);
        }

        // 3. Wait for each loader call separately, so that a hanging call does not delay step 4 for the others.
        if (waiters is [{ Outcome: null }]) return WaitForCallAsync(waiters, deadline, cancellationToken);
        return Task.WhenAll(waiters
            .Where(static waiter => waiter.Outcome is null)
            .GroupBy(static waiter => waiter.Flight!.Call)
            .Select(call => WaitForCallAsync([.. call], deadline, cancellationToken)));
    }

    private async Task WaitForCallAsync(FlightWaiter[] waiters, TimeSpan deadline, CancellationToken cancellationToken)
    {
        await Task.WhenAll(Array.ConvertAll(waiters, waiter => WaitAsync(waiter, deadline, cancellationToken)));

        // 4. Load the keys again whose outcomes this caller may not use, unless they have moved to another member.
        FlightWaiter[] unresolved = Array.FindAll(waiters, static waiter => waiter.Outcome is null && waiter.IsServed);
        if (unresolved.Length > 0) await ResolveAsync(unresolved, deadline, cancellationToken);
    }

    private void JoinOrStart(FlightWaiter waiter, List<Flight> started)
    {
        CacheKey key = waiter.Key;
        Flight? previous = waiter.Flight;
        bool isPrivate = waiter.IsPrivate || _privateKeys[key.Hash % MaxPrivateKeys] == key.Hash;
        using (flights.GetLock(key).Enter())
        {
            Flight? resumed = waiter.IsResuming ? previous : null;
            waiter.IsResuming = false;
            waiter.Outcome = resumed is { IsCompleted: true } ? null : entries.Lookup(key);
            if (waiter.Outcome is not null) return;
            if (resumed is not null)
            {
                resumed.WaiterCount++;
                return;
            }

            Flight? running = flights.FindLocked(key);
            if (running is not null && !isPrivate)
            {
                running.WaiterCount++;
                bool beganAfterArrival = running.Version > previous?.Version;
                waiter.Join(running, mayFollowRemoval: !beganAfterArrival && entries.MayBeInvalidated(running.Version));
                return;
            }

            // Writes find only one flight per key, so a further flight must not store its result.
            Flight flight = CreateFlight(key);
            if (running is null) flights.AddLocked(flight);
            else flight.IsDetached = true;
            waiter.Start(flight);
            started.Add(flight);
        }
    }

    // The flight gets a copy of the key, because it can outlive the request and must not retain the request's buffer.
    private Flight CreateFlight(in CacheKey key) =>
        new(key.Copy(), entries.NextVersion()) { Validator = entries.GetValidator(key) };

    private void Start(List<Flight> started, TimeSpan? deadline)
    {
        if (started.Count == 0)
        {
            return;
        }

        counters.LoadsDeduplicated.Add(started.Count);
        if (_loader.SupportsBatches) StartInvocation(started, deadline, Complete);
        else started.ForEach(flight => StartInvocation([flight], deadline, Complete));
    }

    private LoaderInvocation StartInvocation(
        IReadOnlyList<Flight> flights, TimeSpan? deadline, Action<LoaderInvocation, LoadResult[]> onCompleted)
    {
        var invocation = new LoaderInvocation(_loader, _limiter, time, flights, deadline, onCompleted);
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
        LoadOutcome? outcome = LoadOutcome.TimedOut;
        try
        {
            RecordHealth(flight, result);
            if (!result.IsFailure) RecordPrivacy(flight, result.IsPrivate);
            outcome = StoreResult(flight, result);

            // Count the load only after storing the result, so that anyone who sees the counter change also finds the
            // entry.
            observer.OnLoaded(flight, result);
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
            var failure = LoadResult.Failed(ExceptionText.GetMessage(exception));
            observer.OnLoaded(flight, failure);
            outcome = LoadOutcome.FromFailure(failure);
        }
        finally
        {
            flight.Complete(outcome);
        }
    }

    private void RecordHealth(Flight flight, LoadResult result)
    {
        if (result.Status is LoadStatus.Busy || Volatile.Read(ref _isStopped) != 0) return;

        bool hasTimedOut = result.Status is LoadStatus.TimedOut;
        if (hasTimedOut) failures.Record("The origin did not respond within the load timeout.", exception: null);
        if (result.IsFailure) origin.RecordFailure(flight.Key.Hash, hasTimedOut || IsSlow(flight));
        else origin.RecordSuccess(flight.Key.Hash, clock.PreciseNow - flight.Call!.StartedAt);
    }

    private bool IsSlow(Flight flight) =>
        flight.Call is { HasStarted: true } call && clock.PreciseNow - call.StartedAt >= OriginHealth.SlowFailure;

    private void RecordPrivacy(Flight flight, bool isPrivate)
    {
        flight.IsPrivate = isPrivate;
        ref ulong remembered = ref _privateKeys[flight.Key.Hash % MaxPrivateKeys];
        if (isPrivate) remembered = flight.Key.Hash;
        else if (remembered == flight.Key.Hash) remembered = 0;
    }

    private LoadOutcome? StoreResult(Flight flight, LoadResult loaded)
    {
        using (flights.GetLock(flight.Key).Enter())
        {
            try
            {
                LoadResult? result = loaded.Status is LoadStatus.NotModified
                    ? entries.Revalidate(flight.Key, flight.Validator!, loaded)
                    : loaded;
                if (result is null) return null;

                flight.IsInvalidated = entries.IsInvalidated(flight.Key, flight.Version, result);
                bool shouldStore = !flight.IsDetached && !flight.IsInvalidated;
                LoadOutcome outcome = entries.StoreResult(flight.Key, flight.Version, result, shouldStore);
                flight.IsStored = shouldStore && result.SupersedesEntry;
                return outcome;
            }
            finally
            {
                flights.RemoveLocked(flight);
            }
        }
    }

    private async Task WaitAsync(FlightWaiter waiter, TimeSpan deadline, CancellationToken cancellationToken)
    {
        Flight flight = waiter.Flight!;
        TimeSpan timeout = deadline - clock.PreciseNow;
        TimeSpan answerAt = deadline - (AnswerShare * timeout);
        try
        {
            if (!flight.IsCompleted && entries.IsRefreshDue(flight.Key))
            {
                bool isOverdue = !await CompletesWithinAsync(origin.GetStaleTimeout(deadline - clock.PreciseNow));
                if (isOverdue && entries.LookupStale(flight.Key) is { } stale)
                {
                    GiveUp(stale);
                    return;
                }
            }

            // A load that is still queued gets the whole wait.
            await CompletesWithinAsync(answerAt - clock.PreciseNow);
            if (!IsSuspensible()) await CompletesWithinAsync(deadline - clock.PreciseNow);
            if (!flight.IsCompleted)
            {
                GiveUp(entries.LookupStale(flight.Key));
                return;
            }

            LoadOutcome? outcome = await flight.Completion;
            bool isLarge = outcome is FoundLoad { Value.Length: > PeerResult.MaxInlineValueLength };
            bool lacksTime = isLarge && deadline - clock.PreciseNow < TransferShare * timeout;
            if (lacksTime) GiveUp(stale: null);
            else waiter.Accept(outcome);
        }
        catch (OperationCanceledException) when (IsSlow(flight) && !flight.IsCompleted)
        {
            // The caller's own timeout is shorter than the request timeout.
            origin.RecordFailure(flight.Key.Hash, isSlow: true);
            throw;
        }
        finally
        {
            RemoveWaiter(flight);
        }

        ValueTask<bool> CompletesWithinAsync(TimeSpan wait) => flight.Completion.CompletesWithinAsync(
            wait > TimeSpan.Zero ? wait : TimeSpan.Zero, time, cancellationToken);

        bool IsSuspensible() => flight.Call is { HasStarted: true };

        void GiveUp(FoundLoad? stale)
        {
            bool hasStarted = flight.Call is { HasStarted: true };
            bool isSuspended = stale is null && IsSuspensible();
            if (hasStarted && !flight.IsCompleted) origin.RecordFailure(flight.Key.Hash, isSlow: true, isSuspended);
            waiter.Outcome = stale ?? (hasStarted ? LoadOutcome.TimedOut : LoadOutcome.Busy);
            if (!isSuspended) return;

            waiter.IssuedTicket = entries.NextVersion();
            TimeSpan remaining = deadline - clock.PreciseNow;
            _suspended.Add(waiter, remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero);
        }
    }

    // Records that one caller has stopped waiting for a load. If it was the last caller, a load that is still
    // queued is abandoned and removed from the table, so that later callers do not join a cancelled load.
    private void RemoveWaiter(Flight flight)
    {
        using (flights.GetLock(flight.Key).Enter())
        {
            if (--flight.WaiterCount > 0 || flight.IsCompleted || flight.Call is { HasStarted: true })
            {
                return;
            }

            flights.RemoveLocked(flight);
            flight.IsDetached = true;
        }

        flight.Call?.Abandon();
    }
}
