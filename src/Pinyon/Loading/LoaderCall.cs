namespace Pinyon.Loading;

/// <summary>
/// One invocation of a group's loader, for a single key or a batch. Manages the invocation's concurrency permit,
/// timeout and cancellation.
/// </summary>
internal sealed class LoaderCall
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

    private readonly GroupLoader _loader;
    private readonly LoadGate _gate;
    private readonly TimeProvider _time;
    private readonly bool _isRefresh;
    private readonly Action<LoaderCall, LoadResult[]> _land;
    private readonly LinkedListNode<Action> _place;
    // Created when the invocation is granted its permit; null until then.
    private CancellationTokenSource? _cancellation;
    private ITimer? _limit;
    private int _wanted;
    private int _hasBegun;
    private int _isOver;
    // The reference count on the permit: one for the loader's thread, and one for the unfinished invocation.
    private int _holds = 2;

    /// <summary>Creates an invocation for the given flights. <see cref="Start"/> queues it.</summary>
    /// <param name="loader">Invokes the user's loader.</param>
    /// <param name="gate">Limits the number of concurrent invocations.</param>
    /// <param name="time">The time source for the load timeout.</param>
    /// <param name="flights">The flights whose keys are loaded.</param>
    /// <param name="isRefresh">Whether this is a background refresh of entries that are still being served.</param>
    /// <param name="land">The completion callback, invoked once with one result per flight, in the same order.</param>
    public LoaderCall(
        GroupLoader loader,
        LoadGate gate,
        TimeProvider time,
        IReadOnlyList<Flight> flights,
        bool isRefresh,
        Action<LoaderCall, LoadResult[]> land)
    {
        _loader = loader;
        _gate = gate;
        _time = time;
        _land = land;
        _place = new LinkedListNode<Action>(Run);
        _isRefresh = isRefresh;
        _wanted = flights.Count;
        Flights = flights;
        foreach (Flight flight in Flights) flight.Call = this;
    }

    public IReadOnlyList<Flight> Flights { get; }

    /// <summary>Whether the invocation has been granted a concurrency permit and is no longer queued.</summary>
    public bool HasBegun => Volatile.Read(ref _hasBegun) != 0;

    /// <summary>Queues the invocation. The loader is called as soon as a concurrency permit is available.</summary>
    public void Start() => _gate.Enter(_place);

    /// <summary>
    /// Records that one flight has no waiting callers left. When no flight has any, the invocation is aborted.
    /// </summary>
    public void Abandon()
    {
        if (Interlocked.Decrement(ref _wanted) == 0)
        {
            End();
        }
    }

    /// <summary>
    /// Aborts the invocation: cancels the loader and completes all flights as timed out, without waiting for the
    /// loader.
    /// </summary>
    public void End() => End(null);

    private void Run()
    {
        var cancellation = new CancellationTokenSource();
        _cancellation = cancellation;
        // Set the started flag before reading the completed flag. Completion does the reverse, so at least one side
        // sees the other's flag.
        Interlocked.Exchange(ref _hasBegun, 1);
        if (Volatile.Read(ref _isOver) != 0)
        {
            Release();
            return;
        }

        try
        {
            _limit = _time.CreateTimer(
                static call => ((LoaderCall)call!).End(), this, _loader.Timeout, Timeout.InfiniteTimeSpan);
            Then(
                _loader.BeginAsync(Flights, _isRefresh, cancellation.Token),
                static (begin, call) => ((LoaderCall)call!).Returned(begin.Result));
        }
        catch (Exception fault)
        {
            // Fail the flights if the loader could not be started. A flight that never completes would block its
            // callers and its key.
            End(GroupLoader.Fail(Flights, FaultText.Of(fault)));
            Release();
        }
    }

    private void Returned(Task<LoadResult[]> load)
    {
        try
        {
            if (load.IsCompleted) End(load.Result);
            else Then(load, static (load, call) => ((LoaderCall)call!).End(load.Result));
        }
        finally
        {
            Release();
        }
    }

    private void End(LoadResult[]? results)
    {
        if (Interlocked.Exchange(ref _isOver, 1) != 0) return;

        _limit?.Dispose();
        if (HasBegun && results is null) _loader.Cancel(_cancellation!);
        try
        {
            _land(this, results ?? [.. Flights.Select(_ => LoadResult.TimedOut)]);
        }
        finally
        {
            if (HasBegun || !_gate.TryLeaveLine(_place)) Release();
        }
    }

    private void Release()
    {
        if (Interlocked.Decrement(ref _holds) == 0) _gate.Leave();
    }

    private void Then<T>(Task<T> task, Action<Task<T>, object?> next) => _ = task.ContinueWith(
        next, this, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
}
