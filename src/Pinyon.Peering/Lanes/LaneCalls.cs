using System.Diagnostics.CodeAnalysis;
using Pinyon.Peers;

namespace Pinyon.Peering.Lanes;

/// <summary>
/// Tracks the requests on one peer connection that are waiting for a reply, by request ID, and fails them when their
/// deadlines pass.
/// </summary>
/// <param name="late">Creates the exception for a request that has timed out.</param>
/// <param name="observer">Notified when a request completes, before its caller resumes.</param>
/// <param name="time">The clock for the deadlines.</param>
internal sealed class LaneCalls(Func<Exception> late, IPeerObserver? observer, TimeProvider time)
{
    // A single timer enforces all deadlines: it is set to the earliest deadline, and scans all pending requests when it
    // fires. Timeouts are seconds while replies take microseconds, so a scan happens once in many thousands of
    // requests, which is cheaper than a timer for each request.

    /// <summary>
    /// The maximum number of pending requests on one connection. Each uses about 300 bytes, excluding its frame and the
    /// caller's state.
    /// </summary>
    public const int MaxOpen = 65_536;

    private const int MaxIdle = 1024;

    /// <summary>
    /// The minimum interval between two scans for timed-out requests, however many different deadlines there are.
    /// </summary>
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMilliseconds(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<uint, LaneCall> _open = [];
    private readonly Stack<LaneCall> _idle = [];
    private ITimer? _timer;
    private long _sweepAt = long.MaxValue;
    private uint _last;
    private bool _isOver;

    public IPeerObserver? Observer { get; } = observer;

    /// <summary>
    /// Called with the request ID when a caller cancels a request that waits for a load, so that the server can be told
    /// to stop waiting too.
    /// </summary>
    public Action<uint>? Left { get; init; }

    public bool IsEmpty
    {
        get
        {
            lock (_lock)
            {
                return _open.Count == 0;
            }
        }
    }

    /// <summary>Registers a pending request, assigns its ID and starts its timeout.</summary>
    /// <returns>False if <see cref="MaxOpen"/> requests are already pending or the connection has closed.</returns>
    public bool TryOpen(PeerRequest request, TimeSpan timeout, [NotNullWhen(true)] out LaneCall? call)
    {
        long now = time.GetTimestamp();
        lock (_lock)
        {
            if (_isOver || _open.Count >= MaxOpen)
            {
                call = null;
                return false;
            }

            call = _idle.TryPop(out LaneCall? idle) ? idle : new LaneCall(this);
            call.Request = request;
            call.Due = now + InTicks(timeout);

            // Find an unused request ID. Zero is reserved for pings, and IDs wrap around after 2^32 requests.
            while (++_last == 0 || !_open.TryAdd(_last, call))
            {
            }

            call.Number = _last;
            SweepAtLocked(call.Due, now);
            return true;
        }
    }

    /// <summary>Returns the time left until a request's deadline, or zero if the deadline has passed.</summary>
    public TimeSpan TimeLeft(LaneCall call)
    {
        TimeSpan left = time.GetElapsedTime(time.GetTimestamp(), call.Due);
        return left > TimeSpan.Zero ? left : TimeSpan.Zero;
    }

    /// <summary>
    /// Removes and returns the request with the given ID when its reply arrives, so that it can no longer time out.
    /// Returns null if the request has already completed.
    /// </summary>
    public LaneCall? Take(uint number)
    {
        lock (_lock)
        {
            return _open.Remove(number, out LaneCall? call) ? call : null;
        }
    }

    /// <summary>Removes a pending request and fails it with the given exception.</summary>
    /// <returns>False if the request has already completed.</returns>
    public bool Leave(LaneCall call, Exception fault)
    {
        lock (_lock)
        {
            if (!_open.Remove(call.Number))
            {
                return false;
            }
        }

        call.FailElsewhere(fault);
        return true;
    }

    /// <summary>Fails all pending requests with the given exception, and rejects further requests.</summary>
    public void Close(Exception fault)
    {
        LaneCall[] rest;
        lock (_lock)
        {
            _isOver = true;
            rest = [.. _open.Values];
            _open.Clear();
            _timer?.Dispose();
        }

        foreach (LaneCall call in rest)
        {
            call.FailElsewhere(fault);
        }
    }

    internal void TakeBack(LaneCall call)
    {
        lock (_lock)
        {
            if (_idle.Count < MaxIdle)
            {
                _idle.Push(call);
            }
        }
    }

    private long InTicks(TimeSpan span) => (long)(span.TotalSeconds * time.TimestampFrequency);

    private void SweepAtLocked(long moment, long now)
    {
        if (moment >= _sweepAt || _isOver)
        {
            return;
        }

        _sweepAt = moment;
        _timer ??= time.CreateTimer(
            static calls => ((LaneCalls)calls!).Sweep(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        double milliseconds = Math.Ceiling(time.GetElapsedTime(now, moment).TotalMilliseconds);
        _timer.Change(TimeSpan.FromMilliseconds(Math.Max(0, milliseconds)), Timeout.InfiniteTimeSpan);
    }

    /// <summary>Fails all requests whose deadline has passed, and schedules the next scan.</summary>
    private void Sweep()
    {
        List<LaneCall> overdue = [];
        lock (_lock)
        {
            long now = time.GetTimestamp();
            long next = long.MaxValue;
            foreach (LaneCall call in _open.Values)
            {
                if (call.Due <= now)
                {
                    overdue.Add(call);
                }
                else
                {
                    next = Math.Min(next, call.Due);
                }
            }

            overdue.ForEach(call => _open.Remove(call.Number));
            _sweepAt = long.MaxValue;
            SweepAtLocked(next == long.MaxValue ? next : Math.Max(next, now + InTicks(SweepInterval)), now);
        }

        overdue.ForEach(call => call.FailElsewhere(late()));
    }
}
