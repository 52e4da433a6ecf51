namespace Pinyon.Loading;

/// <summary>
/// One invocation of a group's loader, for a single key or a batch. Manages the invocation's concurrency permit,
/// timeout and cancellation.
/// </summary>
internal sealed class LoaderInvocation
{
    // The loader is untrusted: it can hang, ignore cancellation, or register cancellation callbacks that throw or
    // block. The invocation therefore completes at the first of three events: the loader returns results, the load
    // timeout expires, or the last caller stops waiting. Cancellation does not wait for callbacks, and the permit is
    // held for as long as the loader blocks a thread.
    //
    //   queued ──► permit granted ──► loader starts on a loader thread ──► loader releases the thread ──► results
    //
    // The steps are chained with synchronous callbacks instead of awaits. If the loader returns immediately, its own
    // thread stores the results and sends them to other members. A thread switch would cost several times as much as
    // such a load.

    private readonly LoaderInvoker _loader;
    private readonly LoadLimiter _limiter;
    private readonly TimeProvider _time;
    private readonly bool _isRefresh;
    private readonly Action<LoaderInvocation, LoadResult[]> _onCompleted;
    private readonly LinkedListNode<Action> _queueNode;
    // Created when the invocation is granted its permit; null until then.
    private CancellationTokenSource? _cancellation;
    private ITimer? _timeoutTimer;
    private int _awaitedFlights;
    private int _hasStarted;
    private int _isCompleted;
    // The reference count on the permit: one for the loader's thread, and one for the unfinished invocation.
    private int _permitReferences = 2;

    /// <summary>Creates an invocation for the given flights. <see cref="Start"/> queues it.</summary>
    /// <param name="loader">Invokes the user's loader.</param>
    /// <param name="limiter">Limits the number of concurrent invocations.</param>
    /// <param name="time">The time source for the load timeout.</param>
    /// <param name="flights">The flights whose keys are loaded.</param>
    /// <param name="isRefresh">Whether this is a background refresh of entries that are still being served.</param>
    /// <param name="onCompleted">
    /// The completion callback, invoked once with one result per flight, in the same order.
    /// </param>
    public LoaderInvocation(
        LoaderInvoker loader,
        LoadLimiter limiter,
        TimeProvider time,
        IReadOnlyList<Flight> flights,
        bool isRefresh,
        Action<LoaderInvocation, LoadResult[]> onCompleted)
    {
        _loader = loader;
        _limiter = limiter;
        _time = time;
        _onCompleted = onCompleted;
        _queueNode = new LinkedListNode<Action>(Run);
        _isRefresh = isRefresh;
        _awaitedFlights = flights.Count;
        Flights = flights;
        foreach (Flight flight in Flights) flight.Call = this;
    }

    public IReadOnlyList<Flight> Flights { get; }

    /// <summary>Whether the invocation has been granted a concurrency permit and is no longer queued.</summary>
    public bool HasStarted => Volatile.Read(ref _hasStarted) != 0;

    /// <summary>Queues the invocation. The loader is called as soon as a concurrency permit is available.</summary>
    public void Start() => _limiter.Acquire(_queueNode);

    /// <summary>
    /// Records that one flight has no waiting callers left. When no flight has any, the invocation is aborted.
    /// </summary>
    public void Abandon()
    {
        if (Interlocked.Decrement(ref _awaitedFlights) == 0)
        {
            Complete();
        }
    }

    /// <summary>
    /// Aborts the invocation: cancels the loader and completes all flights as timed out, without waiting for the
    /// loader.
    /// </summary>
    public void Complete() => Complete(null);

    private void Run()
    {
        var cancellation = new CancellationTokenSource();
        _cancellation = cancellation;
        // Set the started flag before reading the completed flag. Completion does the reverse, so at least one side
        // sees the other's flag.
        Interlocked.Exchange(ref _hasStarted, 1);
        if (Volatile.Read(ref _isCompleted) != 0)
        {
            ReleasePermitReference();
            return;
        }

        try
        {
            _timeoutTimer = _time.CreateTimer(
                static call => ((LoaderInvocation)call!).Complete(), this, _loader.Timeout, Timeout.InfiniteTimeSpan);
            ContinueSynchronously(
                _loader.StartAsync(Flights, _isRefresh, cancellation.Token),
                static (begin, call) => ((LoaderInvocation)call!).OnThreadReleased(begin.Result));
        }
        catch (Exception exception)
        {
            // Fail the flights if the loader could not be started. A flight that never completes would block its
            // callers and its key.
            Complete(LoaderInvoker.FailAll(Flights, ExceptionText.GetMessage(exception)));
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

    private void Complete(LoadResult[]? results)
    {
        if (Interlocked.Exchange(ref _isCompleted, 1) != 0) return;

        _timeoutTimer?.Dispose();
        if (HasStarted && results is null) _loader.Cancel(_cancellation!);
        try
        {
            _onCompleted(this, results ?? [.. Flights.Select(_ => LoadResult.TimedOut)]);
        }
        finally
        {
            if (HasStarted || !_limiter.TryCancelWait(_queueNode)) ReleasePermitReference();
        }
    }

    private void ReleasePermitReference()
    {
        if (Interlocked.Decrement(ref _permitReferences) == 0) _limiter.Release();
    }

    private void ContinueSynchronously<T>(Task<T> task, Action<Task<T>, object?> next) => _ = task.ContinueWith(
        next, this, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
}
