namespace Pinyon.Loading;

/// <summary>
/// Limits a group's concurrent loader calls. Queues the calls that can still finish before their callers' deadline, and
/// rejects the others early.
/// </summary>
internal sealed class LoadLimiter(int limit, MonotonicTime time)
{
    // A plain FIFO queue collapses under overload: it grows until each load starts just before its caller gives up, so
    // the origin is fully busy and nobody succeeds. Two rules prevent that:
    //
    //   1. A load is rejected as soon as its position and the durations of recent loads show that it would be too late.
    //      A burst can thus use the whole timeout.
    //   2. Once loads are being lost, the queue is no burst but a standing queue, which adds delay and no throughput.
    //      It is then kept short, which also serves clients that give up early without telling this node.
    //
    // All measurements are forgotten when half of the permits are free, so an outage does not affect the next burst.
    //
    // The distinction between the two kinds of queue is from Nichols and Jacobson, "Controlling Queue Delay" (2012).

    /// <summary>The most loads that run with borrowed permits, each of which can block a thread.</summary>
    public const int MaxBorrowedPermits = 4_096;

    /// <summary>The factor by which a load may exceed the 90th percentile and still finish in time.</summary>
    private const double SafetyFactor = 1.25;

    /// <summary>The share of its timeout that a load may wait however slow the recent loads were.</summary>
    private const double PromptShare = 0.05;

    /// <summary>The share of lost loads above which the origin counts as overloaded.</summary>
    private const double MaxLossRatio = 0.05;

    /// <summary>The weight of one load in the moving average of the share of lost loads.</summary>
    private const double LossWeight = 1.0 / 64;

    /// <summary>The queue length that a low limit needs to keep the origin busy despite irregular arrivals.</summary>
    private const int MinQueueLength = 8;

    /// <summary>The wait that is accepted during overload, even if it exceeds the duration of one load.</summary>
    private static readonly TimeSpan ShortWait = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// The time after which the queue may grow again. A fixed number of workers may all fit in the long queue, but
    /// would overflow the short queue forever.
    /// </summary>
    private static readonly TimeSpan OverloadDuration = TimeSpan.FromMinutes(2);

    private readonly OrderedLock _lock = new();
    private readonly LinkedList<LoadPermitRequest> _queue = [];
    private readonly LinkedList<LoadPermitRequest> _backgroundQueue = [];
    private readonly LoadDurationWindow _durations = new();
    private int _running;
    private int _borrowed;
    private double _lossRatio;
    private TimeSpan _overloadEndsAt;
    private TimeSpan _reportEndsAt;

    /// <summary>The number of queued loads for which no caller waits. It is read without the lock.</summary>
    public int BackgroundQueueLength => _backgroundQueue.Count;

    /// <summary>The number of queued loads that have a deadline. It is read without the lock.</summary>
    public int QueueLength => _queue.Count;

    /// <summary>Whether a load would start at once. It is read without the lock.</summary>
    public bool HasFreePermit => Volatile.Read(ref _running) < limit;

    /// <summary>Whether callers request more loads than the origin completes.</summary>
    public bool IsOverloaded => time.PreciseNow < _overloadEndsAt;

    /// <summary>Whether the origin is overloaded, or was so recently that operators should still be told.</summary>
    public bool WasOverloaded => IsOverloaded || time.PreciseNow < _reportEndsAt;

    /// <summary>Requests a permit. One of the request's callbacks is invoked, possibly synchronously.</summary>
    public void Acquire(LoadPermitRequest request)
    {
        List<Action> callbacks = [];
        using (_lock.Enter())
        {
            request.RequestedAt = time.PreciseNow;
            if (_running < limit) GrantLocked(request, callbacks);
            else if (MayBorrowLocked(request)) BorrowLocked(request, callbacks);
            else if (request.Deadline is null) _backgroundQueue.AddLast(request.Node);
            else EnqueueLocked(request, callbacks);
        }

        foreach (Action callback in callbacks) callback();
    }

    /// <summary>
    /// Lets a load start with the permit of a loader that waits for it: at once if it is queued, or else when it is
    /// requested. See <see cref="PermitLender"/>.
    /// </summary>
    public void Borrow(LoadPermitRequest request)
    {
        List<Action> callbacks = [];
        using (_lock.Enter())
        {
            request.HasLoan = true;
            if (request.Node.List is not null && MayBorrowLocked(request)) BorrowLocked(request, callbacks);
        }

        foreach (Action callback in callbacks) callback();
    }

    /// <summary>Records that another caller waits for a load, which is then no background load any more.</summary>
    public void ExtendDeadline(LoadPermitRequest request, TimeSpan deadline)
    {
        using (_lock.Enter())
        {
            if (request.Deadline is null || request.Deadline < deadline) request.Deadline = deadline;
            if (request.Node.List != _backgroundQueue) return;
            _backgroundQueue.Remove(request.Node);
            _queue.AddLast(request.Node);
        }
    }

    /// <summary>Removes a request from the queue. Returns false if it was already granted or rejected.</summary>
    public bool TryCancel(LoadPermitRequest request)
    {
        using (_lock.Enter())
        {
            if (request.Node.List is null) return false;
            DropLocked(request);
            return true;
        }
    }

    /// <summary>Releases a granted permit, and passes it to the next load that can still finish in time.</summary>
    public void Release(LoadPermitRequest request)
    {
        List<Action> callbacks = [];
        using (_lock.Enter())
        {
            if (request.IsBorrowed)
            {
                _borrowed--;
                return;
            }

            _running--;
            _durations.Add(time.PreciseNow - request.GrantedAt);
            RejectLateLoadsLocked(callbacks);
            if ((_queue.First ?? _backgroundQueue.First) is { } next) GrantLocked(next.Value, callbacks);
            if (_running <= limit / 2)
            {
                _durations.Clear();
                _lossRatio = 0;
                _overloadEndsAt = TimeSpan.Zero;
            }
        }

        foreach (Action callback in callbacks) callback();
    }

    private void GrantLocked(LoadPermitRequest request, List<Action> callbacks)
    {
        request.Node.List?.Remove(request.Node);
        request.GrantedAt = time.PreciseNow;
        _running++;
        _lossRatio -= _lossRatio * LossWeight;
        callbacks.Add(request.OnGranted);
    }

    private bool MayBorrowLocked(LoadPermitRequest request) => request.HasLoan && _borrowed < MaxBorrowedPermits;

    private void BorrowLocked(LoadPermitRequest request, List<Action> callbacks)
    {
        request.Node.List?.Remove(request.Node);
        request.GrantedAt = time.PreciseNow;
        request.IsBorrowed = true;
        _borrowed++;
        callbacks.Add(request.OnGranted);
    }

    private void EnqueueLocked(LoadPermitRequest request, List<Action> callbacks)
    {
        RejectLateLoadsLocked(callbacks);
        double rounds = (double)_queue.Count / limit;
        bool isWaitShort = _durations.Count > 0 && rounds * _durations.Median < ShortWait;
        bool isQueueShort = isWaitShort || _queue.Count < Math.Max(limit, MinQueueLength);
        if (IsOverloaded && !isQueueShort) callbacks.Add(request.OnRejected);
        else if (IsTooLate(request, rounds)) RejectLocked(request, callbacks);
        else _queue.AddLast(request.Node);
    }

    private void RejectLateLoadsLocked(List<Action> callbacks)
    {
        while (_queue.First?.Value is { } first && IsTooLate(first, rounds: 0)) RejectLocked(first, callbacks);

        // Count only whole rounds, because all running loads may be about to finish.
        while (_queue.Last?.Value is { } last && IsTooLate(last, Math.Floor((_queue.Count - 1.0) / limit)))
        {
            RejectLocked(last, callbacks);
        }
    }

    // Returns whether a load would miss its deadline if each permit first served the given number of other loads.
    private bool IsTooLate(LoadPermitRequest request, double rounds)
    {
        // Do not extrapolate from the first round of loads, which are slower if they have to open connections.
        TimeSpan wait = _durations.Count < 2 * limit ? TimeSpan.Zero : rounds * _durations.Median;
        TimeSpan start = time.PreciseNow + wait;

        // A load that starts almost at once always gets its chance, because a slow origin may have recovered.
        bool startsPromptly = start - request.RequestedAt < PromptShare * (request.Deadline - request.RequestedAt);
        return !startsPromptly && start + (SafetyFactor * _durations.Percentile90) > request.Deadline;
    }

    private void RejectLocked(LoadPermitRequest request, List<Action> callbacks)
    {
        DropLocked(request);
        callbacks.Add(request.OnRejected);
    }

    private void DropLocked(LoadPermitRequest request)
    {
        request.Node.List?.Remove(request.Node);
        _lossRatio += (1 - _lossRatio) * LossWeight;
        if (_lossRatio <= MaxLossRatio) return;
        _overloadEndsAt = time.PreciseNow + OverloadDuration;
        _reportEndsAt = time.PreciseNow + OriginHealth.FailureLifetime;
    }
}

/// <summary>A loader call's request for a permit from the <see cref="LoadLimiter"/>, whose lock guards it.</summary>
internal sealed class LoadPermitRequest
{
    public LoadPermitRequest() => Node = new LinkedListNode<LoadPermitRequest>(this);

    public LinkedListNode<LoadPermitRequest> Node { get; }

    public required Action OnGranted { get; init; }

    public required Action OnRejected { get; init; }

    /// <summary>The monotonic time at which the last caller stops waiting, or null for a background load.</summary>
    public TimeSpan? Deadline { get; set; }

    /// <summary>Whether a loader that waits for this load has offered its permit.</summary>
    public bool HasLoan { get; set; }

    /// <summary>Whether the load has started with another loader's permit.</summary>
    public bool IsBorrowed { get; set; }

    /// <summary>The monotonic time at which the permit was requested.</summary>
    public TimeSpan RequestedAt { get; set; }

    /// <summary>The monotonic time at which the permit was granted.</summary>
    public TimeSpan GrantedAt { get; set; }
}
