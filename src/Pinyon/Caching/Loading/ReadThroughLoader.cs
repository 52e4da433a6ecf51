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
    LoaderRunner runner,
    LoadFailureLog failures,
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
    //
    // A loader that reads its own group joins only a call with a single key. A call with other keys may be its own, or
    // may wait for its own. The read loads such a key again. If it has only that key, its flight replaces the other,
    // so that further reads can join it.

    /// <summary>
    /// The number of queued calls for background refreshes at which no refresh is added. A merged call has up to
    /// <see cref="LoadMerger.MaxMergedKeys"/> keys. No caller waits for a refresh, so a slow origin could otherwise
    /// queue one for every entry. A later read starts the skipped refresh.
    /// </summary>
    public const int MaxQueuedRefreshes = 1_024;

    /// <summary>
    /// The length of the queue beyond which a load waits for no longer than its request, whatever the load timeout is.
    /// </summary>
    private const int MaxLongQueueLength = 4_096;

    private const int MaxPrivateKeys = 256;

    private readonly SuspendedWaiterTable _suspended = new(time);

    // The hashes of keys whose last result was private, indexed by hash. Their callers do not first wait for a shared
    // load, which would double their latency. A collision only costs that wait.
    private readonly ulong[] _privateKeys = new ulong[MaxPrivateKeys];
    private int _callerCount;

    /// <summary>Whether any call of <see cref="LoadAsync"/> is still waiting for its loads.</summary>
    public bool HasCallers => Volatile.Read(ref _callerCount) > 0;

    /// <summary>Receives each result with a <see cref="LoadResult.Original"/> before its entry is stored.</summary>
    public Action<CacheKey, LoadResult>? OnOriginal { get; set; }

    public LoadMerger Merger { get; } = new(options, runner, failures, clock);

    /// <inheritdoc cref="LoaderInvoker.Scheduler"/>
    public TaskScheduler Scheduler => runner.Scheduler;

    /// <summary>The lender of this group's loader that runs the calling code, or null outside such a loader.</summary>
    public PermitLender? CurrentLender => PermitLender.Find(Limiter);

    /// <inheritdoc cref="LoadLimiter.WasOverloaded"/>
    public bool WasOverloaded => Limiter.WasOverloaded;

    private LoadLimiter Limiter => runner.Limiter;

    /// <summary>
    /// Gives each waiter its outcome: from the store if the key has been cached meanwhile, otherwise from a new or
    /// shared load. Waits for at most <paramref name="timeout"/>. The outcome stays null if the key needs another load,
    /// but is no longer served here. A waiter whose load is still to come may get a ticket.
    /// </summary>
    /// <exception cref="OperationCanceledException">
    /// The caller cancelled its wait. The load continues if it has started or has other callers.
    /// </exception>
    public async ValueTask LoadAsync(FlightWaiter[] waiters, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var wait = new LoadWait(clock.PreciseNow, timeout, cancellationToken);
        Interlocked.Increment(ref _callerCount);
        try
        {
            FlightWaiter[][] calls = waiters is [_] ? [waiters] : Merger.Split(waiters, static waiter => waiter.Key);
            await (calls is [_] ? BeginAsync(waiters, wait.Start, wait) : FeedAsync(calls, wait));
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
        if (Limiter.BackgroundQueueLength >= MaxQueuedRefreshes || !origin.AllowsReload(key.Hash)) return;
        Flight flight;
        using (flights.GetLock(key).Enter())
        {
            if (flights.FindLocked(key) is not null || !entries.IsRefreshDue(key))
            {
                return;
            }

            flight = CreateFlight(key, depth: 0);
            flights.AddLocked(flight);
        }

        Start([flight], LoadPurpose.Refresh, deadline: null);
    }

    /// <summary>
    /// Calls the loader once for keys that other members own, and returns the results without storing them. The call
    /// counts against the limit on concurrent loads.
    /// </summary>
    /// <param name="flights">
    /// The loads, which no other caller can join. They are one part of a <see cref="LoadMerger.Split"/>.
    /// </param>
    /// <param name="timeout">
    /// The caller's request timeout. It limits the wait for a permit, unless the load timeout is explicit or the read
    /// is nested.
    /// </param>
    /// <param name="purpose">The reason for the call.</param>
    /// <param name="cancellationToken">Cancels the wait. The call continues if it has started.</param>
    public async Task<LoadResult[]> InvokeAsync(
        Flight[] flights, TimeSpan timeout, LoadPurpose purpose, CancellationToken cancellationToken = default)
    {
        var completion = new TaskCompletionSource<LoadResult[]>();
        bool isRefresh = purpose is LoadPurpose.Refresh;
        bool isNested = purpose is LoadPurpose.NestedRead;
        timeout = isNested ? options.LoadTimeout : GetQueueTimeout(timeout);

        // The limiter never rejects a call without a deadline, so a loader's call stays queued until it gets the loan.
        TimeSpan? deadline = isRefresh || isNested ? null : clock.PreciseNow + timeout;
        Merger.Start(new LoadRequest(flights, purpose, clock.PreciseNow, deadline, OnCompleted));
        if (!isRefresh) counters.Loads.Add(flights.Length);
        counters.LoadsDeduplicated.Add(flights.Length);

        // The request is queued again if it is a part of a merged call that fails.
        for (TimeSpan wait = timeout; !completion.Task.IsCompleted; wait = options.LoadTimeout)
        {
            LoaderInvocation call;
            try
            {
                await completion.Task.CompletesWithinAsync(wait, time, cancellationToken);
            }
            finally
            {
                call = flights[0].Call!;
                for (int i = 0; i < flights.Length && !call.HasStarted; i++) call.Abandon();
            }

            // The call stays in the queue if other callers wait for it.
            if (!call.HasStarted && !completion.Task.IsCompleted) return [.. flights.Select(_ => LoadResult.Busy)];
        }

        await IoThread.LeaveAsync(); // Leave the loader's thread, which has completed the call.
        return await completion.Task;

        void OnCompleted(IReadOnlyList<Flight> completed, LoadResult[] results)
        {
            for (int i = 0; i < results.Length; i++)
            {
                // An audit must not change how reads are served.
                if (purpose is not LoadPurpose.Audit) RecordHealth(completed[i], results[i]);
                observer.OnLoaded(completed[i], results[i]);
            }

            completion.SetResult(results);
        }
    }

    /// <inheritdoc cref="LoaderRunner.DisposeAsync"/>
    public ValueTask DisposeAsync() => runner.DisposeAsync();

    // Returns how long a load may wait for a permit, if its request has the given timeout.
    private TimeSpan GetQueueTimeout(TimeSpan timeout)
    {
        // Such a group has few permits by default, so its callers wait for a slow call as if it were their own.
        TimeSpan? longer = options.HasLowDefaultLimit ? options.LoadTimeout : options.ExplicitLoadTimeout;
        bool mayWaitLonger = longer > timeout && Limiter.QueueLength < MaxLongQueueLength;
        return mayWaitLonger ? options.LoadTimeout : timeout;
    }

    // Loads a batch with no more calls at a time than there are permits. The batch thus cannot fill the queue, which
    // would reject its own last keys and the keys of other callers.
    private async Task FeedAsync(FlightWaiter[][] calls, LoadWait wait)
    {
        int fed = Math.Min(calls.Length, options.MaxConcurrentLoads);
        await Task.WhenAll(Array.ConvertAll(calls[..fed], FeedFromAsync));

        // The caller asks again for the keys that this request had no time for.
        foreach (FlightWaiter waiter in calls.Skip(fed).SelectMany(static call => call))
        {
            waiter.IssuedTicket = waiter.PresentedTicket != 0 ? waiter.PresentedTicket : entries.NextVersion();
        }

        async Task FeedFromAsync(FlightWaiter[] call)
        {
            await BeginAsync(call, wait.Start, wait);
            while (Array.TrueForAll(call, static each => each.IssuedTicket == 0) && clock.PreciseNow < wait.AnswerAt)
            {
                int next = Interlocked.Increment(ref fed) - 1;
                if (next >= calls.Length) return;

                call = calls[next];
                foreach (FlightWaiter waiter in call) waiter.HasBegunLate = true;
                await BeginAsync(call, clock.PreciseNow, wait);
            }
        }
    }

    // Begins the waits of one caller, or continues those of its earlier request.
    private Task BeginAsync(FlightWaiter[] waiters, TimeSpan now, in LoadWait wait)
    {
        TimeSpan queueDeadline = now + GetQueueTimeout(wait.Timeout);
        List<Flight>? resumed = null;
        foreach (FlightWaiter waiter in waiters)
        {
            waiter.QueueDeadline = queueDeadline;
            if (_suspended.Take(waiter.PresentedTicket) is not { } earlier) continue;

            // Another member may have issued the same ticket for another key.
            if (earlier.Key == waiter.Key) waiter.Resume(earlier);
            (resumed ??= []).Add(earlier.Flight!);
        }

        int resuming = waiters.Count(static waiter => waiter.IsResuming);
        Task resolved = ResolveAsync(waiters, wait);
        counters.Loads.Add(Math.Max(0, waiters.Count(static waiter => !waiter.NeedsLoan) - resuming));

        // The suspended waiters have kept their loads in the queue until now.
        resumed?.ForEach(RemoveWaiter);
        return resolved;
    }

    // Gives each waiter its outcome.
    private Task ResolveAsync(FlightWaiter[] waiters, LoadWait wait)
    {
        List<Flight> started = new(waiters.Length);
        try
        {
            // 1. Look up each key in the store again. On a miss, join the key's load in progress (its flight) or create
            //    one.
            foreach (FlightWaiter waiter in waiters)
            {
                JoinOrStart(waiter, started, isAlone: waiters.Length == 1);
                if (waiter.Outcome is FoundLoad { IsRefreshDue: true }) Refresh(waiter.Key);
                if (waiter.Outcome is not null) continue;

                waiter.Flight!.Call?.ExtendDeadline(waiter.QueueDeadline);
                if (waiter.Nesting is LoadNesting.LendsPermit) waiter.Flight.BorrowPermit();
            }
        }
        finally
        {
            // 2. Call the loader for the loads that step 1 created. Do so even if step 1 threw, because other callers
            //    may already be waiting for them.
            Start(started, LoadPurpose.Read, waiters.Max(static waiter => waiter.QueueDeadline));
        }

        // 3. Wait for each loader call separately, so that a hanging call does not delay step 4 for the others.
        if (waiters is [{ Outcome: null }]) return WaitForCallAsync(waiters, wait);
        return Task.WhenAll(waiters
            .Where(static waiter => waiter.Outcome is null)
            .GroupBy(static waiter => waiter.Flight!.Call)
            .Select(call => WaitForCallAsync([.. call], wait)));
    }

    private async Task WaitForCallAsync(FlightWaiter[] waiters, LoadWait wait)
    {
        await Task.WhenAll(Array.ConvertAll(waiters, waiter => WaitAsync(waiter, wait)));

        // 4. Load the keys again whose outcomes this caller may not use, unless they have moved to another member.
        FlightWaiter[] unresolved = Array.FindAll(waiters, static waiter => waiter.Outcome is null && waiter.IsServed);
        if (unresolved.Length > 0) await ResolveAsync(unresolved, wait);
    }

    private void JoinOrStart(FlightWaiter waiter, List<Flight> started, bool isAlone)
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
            bool mayDeadlock = running is not null && MayWaitFor(running, waiter) && !started.Contains(running);
            bool joins = running is not null && !isPrivate && !mayDeadlock;
            bool wouldQueue = joins ? running!.Call is not { HasStarted: true } : !CanStart(started);
            if (wouldQueue && waiter.Nesting is LoadNesting.NeedsFreePermit)
            {
                waiter.Outcome = LoadOutcome.Busy;
                return;
            }

            if (joins)
            {
                running!.WaiterCount++;
                bool beganAfterArrival = running.Version > previous?.Version;
                waiter.Join(running, mayFollowRemoval: !beganAfterArrival && entries.MayBeInvalidated(running.Version));
                return;
            }

            // Writes find only one flight per key, so a further flight must not store its result.
            Flight flight = CreateFlight(key, waiter.Depth);
            bool replaces = mayDeadlock && isAlone;
            if (replaces) flights.DetachLocked(key);
            if (running is null || replaces) flights.AddLocked(flight);
            else flight.IsDetached = true;
            waiter.Start(flight);
            started.Add(flight);
        }
    }

    // Returns whether a flight's call may wait for the loader whose read needs that flight.
    private bool MayWaitFor(Flight flight, FlightWaiter waiter) =>
        waiter.Depth > 0 && options.BatchLoader is not null && flight.Call is not { IsAlone: true };

    // Returns whether a further load would get a permit at once, or be part of a batch that is starting.
    private bool CanStart(List<Flight> started) => Limiter.HasFreePermit || started.Count > 0;

    // The flight gets a copy of the key, because it can outlive the request and must not retain the request's buffer.
    private Flight CreateFlight(in CacheKey key, ushort depth) =>
        new(key.Copy(), entries.NextVersion()) { Validator = entries.GetValidator(key), Depth = depth };

    // Calls the loader once. Several flights require a batch loader.
    private void Start(List<Flight> started, LoadPurpose purpose, TimeSpan? deadline)
    {
        if (started.Count == 0) return;

        counters.LoadsDeduplicated.Add(started.Count);
        Merger.Start(new LoadRequest(started, purpose, clock.PreciseNow, deadline, Complete));
    }

    private void Complete(IReadOnlyList<Flight> completed, LoadResult[] results)
    {
        for (int i = 0; i < results.Length; i++) Complete(completed[i], results[i]);
        observer.OnCompleted(completed);
    }

    private void Complete(Flight flight, LoadResult result)
    {
        LoadOutcome? outcome = LoadOutcome.TimedOut;
        try
        {
            RecordHealth(flight, result);
            if (!result.IsFailure) RecordPrivacy(flight, result.IsPrivate);
            if (result.Original is not null) OnOriginal?.Invoke(flight.Key, result);
            outcome = StoreResult(flight, result);

            // Count the load only after storing the result, so that anyone who sees the counter change also finds the
            // entry.
            observer.OnLoaded(flight, result);
            if (flight.IsStored) observer.OnStored(flight);
        }
        catch (ObjectDisposedException) when (runner.IsStopped)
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
            flight.Complete(outcome, result.PooledArray);
        }
    }

    private void RecordHealth(Flight flight, LoadResult result)
    {
        if (result.Status is LoadStatus.Busy || runner.IsStopped) return;

        bool hasTimedOut = result.Status is LoadStatus.TimedOut;
        if (hasTimedOut) failures.Record("The origin did not respond within the load timeout.", exception: null);
        bool isSlow = hasTimedOut || IsSlow(flight);
        if (result.IsFailure) origin.RecordFailure(flight.Key.Hash, isSlow, failedVersion: flight.Version);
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

    private async Task WaitAsync(FlightWaiter waiter, LoadWait wait)
    {
        Flight flight = waiter.Flight!;
        try
        {
            // Another load may have taken the permit that was free.
            if (waiter.Nesting is LoadNesting.NeedsFreePermit && !HasStarted() && !flight.IsCompleted)
            {
                waiter.Outcome = LoadOutcome.Busy;
                return;
            }

            if (!flight.IsCompleted && !waiter.HasBegunLate && entries.IsRefreshDue(flight.Key))
            {
                TimeSpan now = clock.PreciseNow;
                bool isOverdue = !await CompletesByAsync(now + origin.GetStaleTimeout(wait.Deadline - now));
                if (isOverdue && entries.LookupStale(flight.Key) is { } stale)
                {
                    GiveUp(stale);
                    return;
                }
            }

            await CompletesByAsync(wait.AnswerAt);

            // A queued load that would be dropped at the end of this request gets all of its time.
            if (!IsSuspensible()) await CompletesByAsync(wait.Deadline);
            if (!flight.IsCompleted)
            {
                GiveUp(waiter.HasBegunLate ? null : entries.LookupStale(flight.Key));
                return;
            }

            LoadOutcome? outcome = await flight.Completion;
            bool isLarge = outcome is FoundLoad { Value.Length: > PeerResult.MaxInlineValueLength };
            if (isLarge && clock.PreciseNow > wait.TransferAt) GiveUp(stale: null);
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
            if (waiter.IssuedTicket == 0) RemoveWaiter(flight);
        }

        ValueTask<bool> CompletesByAsync(TimeSpan end) =>
            flight.Completion.CompletesWithinAsync(GetTimeUntil(end), time, wait.Cancellation);

        bool HasStarted() => flight.Call is { HasStarted: true };

        bool IsSuspensible() => HasStarted() || waiter.QueueDeadline > wait.Deadline;

        void GiveUp(FoundLoad? stale)
        {
            bool isSuspended = stale is null && IsSuspensible();
            bool isOverdue = HasStarted() && !flight.IsCompleted && !waiter.HasBegunLate;
            if (isOverdue) origin.RecordFailure(flight.Key.Hash, isSlow: true, isSuspended);
            waiter.Outcome = stale ?? (HasStarted() ? LoadOutcome.TimedOut : LoadOutcome.Busy);
            if (!isSuspended) return;

            waiter.IssuedTicket = entries.NextVersion();
            _suspended.Add(waiter, GetTimeUntil(wait.Deadline), onExpired: () => RemoveWaiter(flight));
        }
    }

    private TimeSpan GetTimeUntil(TimeSpan end) => TimeSpan.FromTicks(Math.Max(0, (end - clock.PreciseNow).Ticks));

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
