using System.Diagnostics;

namespace Pinyon.Loading;

/// <summary>
/// One call of a group's loader, for a single key or a batch. It waits for a permit from the limit on concurrent loads,
/// runs the loader, and enforces the load timeout and cancellation.
/// </summary>
internal sealed class LoaderInvocation
{
    // The loader is untrusted: it can hang, ignore cancellation, or register cancellation callbacks that throw or
    // block. The invocation therefore completes when the loader returns results or the load timeout expires.
    // Cancellation does not wait for callbacks, and the permit is held for as long as the loader blocks a thread.
    //
    // A call that has started continues when its callers leave. Most origins would finish a cancelled request anyway,
    // so starting another one would exceed the limit, and a client's retry can use the result.
    //
    //   queued ──► permit granted ──► loader starts on a loader thread ──► loader releases the thread ──► results
    //
    // The steps are chained with synchronous callbacks instead of awaits. If the loader returns immediately, its own
    // thread stores the results and sends them to other members. A thread switch would cost several times as much as
    // such a load.

    private readonly LoaderInvoker _loader;
    private readonly LoadLimiter _limiter;
    private readonly TimeProvider _time;
    private readonly LoadRequest _first;
    private readonly List<LoadRequest> _requests;
    private readonly List<Flight> _flights;
    private readonly PermitLender _lender;
    // The trace of the request that needs the load. A queued call starts on behalf of an unrelated request.
    private readonly Activity? _trace = Activity.Current;
    private readonly Action<LoaderInvocation, LoadResult[]> _onCompleted;
    private readonly LoadPermitRequest _permit;
    // Cancels the token that is passed to the loader. Null while this loader call is still queued.
    private CancellationTokenSource? _cancellation;
    private ITimer? _timeoutTimer;
    private long _timerStartedAt;
    private int _awaitedFlights;
    private int _hasStarted;
    private int _isCompleted;
    private volatile bool _isClosed;
    // The concurrency permit is released when this count reaches zero. It is decremented once when the loader stops
    // occupying its thread, and once when this loader call has completed. A call that was rejected has no
    // permit, and its count never reaches zero.
    private int _permitReferences = 2;

    /// <summary>Creates a loader call, which does not run until <see cref="Start"/> is called.</summary>
    /// <param name="loader">Invokes the user's loader.</param>
    /// <param name="limiter">Limits the number of concurrent loader calls.</param>
    /// <param name="time">The time source for the load timeout.</param>
    /// <param name="request">The first request of the call.</param>
    /// <param name="onCompleted">
    /// The completion callback, invoked once with one result per key, in the same order.
    /// </param>
    public LoaderInvocation(
        LoaderInvoker loader,
        LoadLimiter limiter,
        TimeProvider time,
        LoadRequest request,
        Action<LoaderInvocation, LoadResult[]> onCompleted)
    {
        _loader = loader;
        _limiter = limiter;
        _time = time;
        _onCompleted = onCompleted;
        _permit = new LoadPermitRequest { Deadline = request.Deadline, OnGranted = Run, OnRejected = Reject };
        _lender = new PermitLender(limiter, 1 + request.Flights.Max(static flight => flight.Depth));
        _awaitedFlights = request.Flights.Count;
        _first = request;
        _requests = [request];
        _flights = [.. request.Flights];
        foreach (Flight flight in _flights) flight.Call = this;
    }

    /// <summary>
    /// Is invoked before the loader runs or fails, and must prevent further calls of <see cref="TryAdd"/>. Null
    /// if the call has only its first request.
    /// </summary>
    public Action<LoaderInvocation>? OnClosing { private get; init; }

    public IReadOnlyList<LoadRequest> Requests => _requests;

    /// <summary>The flights of all <see cref="Requests"/>, in their order.</summary>
    public IReadOnlyList<Flight> Flights => _flights;

    /// <summary>Whether this call has one key, and cannot get another.</summary>
    public bool IsAlone => (OnClosing is null || _isClosed) && _flights.Count == 1;

    /// <summary>
    /// Whether this loader call has left the queue, because the limit on concurrent loads allowed it to run.
    /// </summary>
    public bool HasStarted => Volatile.Read(ref _hasStarted) != 0;

    /// <summary>The monotonic time at which this call left the queue, if it <see cref="HasStarted"/>.</summary>
    public TimeSpan StartedAt => _permit.GrantedAt;

    /// <inheritdoc cref="LoadPermitRequest.Deadline"/>
    public TimeSpan? Deadline => _permit.Deadline;

    /// <summary>The time by which <see cref="RestartTimeout"/> has postponed the end of the load timeout.</summary>
    public TimeSpan Extension { get; private set; }

    /// <summary>
    /// Calls the loader as soon as the limit on concurrent loads allows it. Until then, this call is queued.
    /// </summary>
    public void Start()
    {
        if (_first.Flights.Any(static flight => flight.HasLoan)) BorrowPermit();
        _limiter.Acquire(_permit);
    }

    /// <summary>Adds a request, unless all callers have left. Then call <see cref="OnAdded"/> without a lock.</summary>
    public bool TryAdd(LoadRequest request)
    {
        int awaited;
        do
        {
            awaited = Volatile.Read(ref _awaitedFlights);
            if (awaited == 0) return false;
        }
        while (Interlocked.CompareExchange(ref _awaitedFlights, awaited + request.Flights.Count, awaited) != awaited);

        _requests.Add(request);
        _flights.AddRange(request.Flights);
        foreach (Flight flight in request.Flights) flight.Call = this;
        foreach (Flight flight in _flights) flight.IsMerged = true;
        return true;
    }

    /// <summary>Gives this call the deadline and the loan of an added request.</summary>
    public void OnAdded(LoadRequest request)
    {
        if (request.Deadline is { } deadline) ExtendDeadline(deadline);
        if (request.Flights.Any(static flight => flight.HasLoan)) BorrowPermit();
    }

    /// <inheritdoc cref="LoadLimiter.ExtendDeadline"/>
    public void ExtendDeadline(TimeSpan deadline)
    {
        if (!HasStarted) _limiter.ExtendDeadline(_permit, deadline);
    }

    /// <inheritdoc cref="LoadLimiter.Borrow"/>
    public void BorrowPermit() => _limiter.Borrow(_permit);

    /// <summary>
    /// Records that no caller is waiting any more for one of the keys of this loader call. When that is true of all its
    /// keys, a call that is still queued completes as busy.
    /// </summary>
    public void Abandon()
    {
        if (Interlocked.Decrement(ref _awaitedFlights) == 0 && _limiter.TryCancel(_permit)) Reject();
    }

    /// <summary>
    /// Completes this loader call now, with a "timed out" result for each of its keys. Cancels the loader, but does not
    /// wait for it to stop.
    /// </summary>
    public void Abort() => Fail(LoadResult.TimedOut);

    /// <inheritdoc cref="LoadContext.ReportProgress"/>
    public void RestartTimeout()
    {
        Extension = _time.GetElapsedTime(_timerStartedAt);
        _timeoutTimer!.Change(_loader.Timeout, Timeout.InfiniteTimeSpan);
    }

    private void Reject() => Fail(LoadResult.Busy);

    private void Fail(LoadResult failure) => Complete([.. Close().Select(_ => failure)], cancelsLoader: true);

    // Returns the final flights.
    private List<Flight> Close()
    {
        OnClosing?.Invoke(this);
        _isClosed = true;
        return _flights;
    }

    private void Run()
    {
        var cancellation = new CancellationTokenSource();
        _cancellation = cancellation;
        if (_permit.IsBorrowed) _loader.ChangeCapacity(1);
        // Set _hasStarted before reading _isCompleted. Complete sets and reads them in the opposite order, so if the
        // two methods race, either this method skips the loader or Complete cancels it.
        Interlocked.Exchange(ref _hasStarted, 1);
        if (Volatile.Read(ref _isCompleted) != 0)
        {
            ReleasePermitReference();
            return;
        }

        try
        {
            _timerStartedAt = _time.GetTimestamp();
            _timeoutTimer = _time.CreateTimer(
                static call => ((LoaderInvocation)call!).Abort(), this, _loader.Timeout, Timeout.InfiniteTimeSpan);
            ContinueSynchronously(
                _loader.StartAsync(Close, _first.Purpose, _trace, _lender, cancellation.Token),
                static (begin, call) => ((LoaderInvocation)call!).OnThreadReleased(begin.Result));
        }
        catch (Exception exception)
        {
            // The loader could not be started, so complete the load of each key with the error. Otherwise these loads
            // would stay in progress forever, and every later caller for those keys would wait for them.
            Complete(LoaderInvoker.FailAll(Close(), ExceptionText.GetMessage(exception)));
            ReleasePermitReference();
        }
    }

    private void OnThreadReleased(Task<LoadResult[]> load)
    {
        try
        {
            if (load.IsCompleted) Complete(load.Result);
            else ContinueSynchronously(load, static (load, call) => ((LoaderInvocation)call!).Complete(load.Result));
        }
        finally
        {
            ReleasePermitReference();
        }
    }

    private void Complete(LoadResult[] results, bool cancelsLoader = false)
    {
        if (Interlocked.Exchange(ref _isCompleted, 1) != 0) return;

        _timeoutTimer?.Dispose();
        _lender.End();
        if (HasStarted && cancelsLoader) _loader.Cancel(_cancellation!);
        try
        {
            _onCompleted(this, results);
        }
        finally
        {
            if (HasStarted || !_limiter.TryCancel(_permit)) ReleasePermitReference();
        }
    }

    private void ReleasePermitReference()
    {
        if (Interlocked.Decrement(ref _permitReferences) != 0) return;

        if (_permit.IsBorrowed) _loader.ChangeCapacity(-1);
        _limiter.Release(_permit);
    }

    private void ContinueSynchronously<T>(Task<T> task, Action<Task<T>, object?> next) =>
        _loader.Tasks.Observe(task.ContinueWith(
            next, this, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default));
}
