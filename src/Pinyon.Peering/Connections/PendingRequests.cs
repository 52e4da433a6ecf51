using System.Diagnostics.CodeAnalysis;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>
/// Tracks the requests on one peer connection that are waiting for a reply, by request ID, and fails them when their
/// deadlines pass.
/// </summary>
/// <param name="createTimeoutException">Creates the exception for a request that has timed out.</param>
/// <param name="observer">Notified when a request completes, before its caller resumes.</param>
/// <param name="time">The clock for the deadlines.</param>
internal sealed class PendingRequests(
    Func<Exception> createTimeoutException, IPeerObserver? observer, TimeProvider time)
{
    // A single timer enforces all deadlines: it is set to the earliest deadline, and scans all pending requests when it
    // fires. Timeouts are seconds while replies take microseconds, so a scan happens once in many thousands of
    // requests, which is cheaper than a timer for each request.

    /// <summary>
    /// The maximum number of pending requests on one connection. Each uses about 300 bytes, excluding its frame and the
    /// caller's state.
    /// </summary>
    public const int MaxCount = 65_536;

    /// <summary>
    /// The minimum interval between two scans for timed-out requests, however many different deadlines there are.
    /// </summary>
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMilliseconds(10);

    private readonly OrderedLock _lock = new(LockRank.Connection);
    private readonly Dictionary<uint, PendingRequest> _pending = [];
    private ConnectionTimer? _timer;
    private long _sweepAt = long.MaxValue;
    private uint _lastId;
    private bool _isClosed;

    public IPeerObserver? Observer { get; } = observer;

    /// <summary>
    /// Called when a request fails without a response. The arguments are the request's ID, and whether its caller has
    /// cancelled it, and the member can stop its work.
    /// </summary>
    public Action<uint, bool>? OnAbandoned { get; init; }

    /// <summary>The highest bit of all request IDs: zero or <see cref="FrameHeader.AcceptorIdBit"/>.</summary>
    public uint IdPrefix { get; init; }

    public bool IsEmpty
    {
        get
        {
            using (_lock.Enter())
            {
                return _pending.Count == 0;
            }
        }
    }

    /// <summary>Registers a pending request, assigns its ID unless it has one, and starts its timeout.</summary>
    /// <returns>False if <see cref="MaxCount"/> requests are already pending or the connection has closed.</returns>
    public bool TryAdd(
        PeerRequest request, TimeSpan timeout, [NotNullWhen(true)] out PendingRequest? pending, uint id = 0)
    {
        long now = time.GetTimestamp();
        using (_lock.Enter())
        {
            if (_isClosed || _pending.Count >= MaxCount || _pending.ContainsKey(id))
            {
                pending = null;
                return false;
            }

            pending = new PendingRequest(this, request) { DueTimestamp = now + ToTimestampTicks(timeout) };

            // Find an unused request ID, and skip the IDs of the requests that a shared frame can turn into.
            while (id == 0 || !_pending.TryAdd(id, pending))
            {
                if (_lastId >= FrameHeader.AcceptorIdBit - (2 * SharedFrame.MaxItems)) _lastId = 0;
                id = IdPrefix | ++_lastId;
                _lastId += (uint)(request.FrameSender?.Count ?? 0);
            }

            pending.Id = id;
            ScheduleSweepLocked(pending.DueTimestamp);
            return true;
        }
    }

    /// <summary>Describes the pending request with the given ID, or returns null if it has completed.</summary>
    public (PeerRequest Request, TimeSpan Remaining)? Find(uint id)
    {
        using (_lock.Enter())
        {
            if (!_pending.TryGetValue(id, out PendingRequest? pending)) return null;
            TimeSpan remaining = time.GetElapsedTime(time.GetTimestamp(), pending.DueTimestamp);
            return (pending.Request, remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero);
        }
    }

    /// <summary>
    /// Removes and returns the request with the given ID when its reply arrives, so that it can no longer time out.
    /// Returns null if the request has already completed.
    /// </summary>
    public PendingRequest? Remove(uint id)
    {
        using (_lock.Enter())
        {
            return _pending.Remove(id, out PendingRequest? pending) ? pending : null;
        }
    }

    /// <summary>Removes and fails the request with the given ID, unless it has already completed.</summary>
    public void TryFail(uint id, Exception exception) => Remove(id)?.Abandon(exception);

    /// <summary>Fails all pending requests with the given exception, and rejects further requests.</summary>
    public void Close(Exception exception)
    {
        PendingRequest[] remaining;
        using (_lock.Enter())
        {
            _isClosed = true;
            remaining = [.. _pending.Values];
            _pending.Clear();
            _timer?.Stop();
        }

        foreach (PendingRequest pending in remaining)
        {
            pending.Abandon(exception);
        }
    }

    private long ToTimestampTicks(TimeSpan span) => (long)(span.TotalSeconds * time.TimestampFrequency);

    private void ScheduleSweepLocked(long dueTimestamp)
    {
        if (dueTimestamp >= _sweepAt || _isClosed)
        {
            return;
        }

        _sweepAt = dueTimestamp;
        _timer ??= new ConnectionTimer(time, TryCancelSweep, Sweep);
        _timer.Set(dueTimestamp);
    }

    private bool TryCancelSweep()
    {
        using (_lock.Enter())
        {
            if (_pending.Count > 0) return false;
            _sweepAt = long.MaxValue;
            return true;
        }
    }

    /// <summary>Fails all requests whose deadline has passed, and schedules the next scan.</summary>
    private void Sweep()
    {
        List<PendingRequest> overdue = [];
        using (_lock.Enter())
        {
            long now = time.GetTimestamp();
            long next = long.MaxValue;
            foreach (PendingRequest pending in _pending.Values)
            {
                if (pending.DueTimestamp <= now)
                {
                    overdue.Add(pending);
                }
                else
                {
                    next = Math.Min(next, pending.DueTimestamp);
                }
            }

            overdue.ForEach(pending => _pending.Remove(pending.Id));
            _sweepAt = long.MaxValue;
            ScheduleSweepLocked(Math.Max(next, now + ToTimestampTicks(SweepInterval)));
        }

        overdue.ForEach(pending => pending.Abandon(createTimeoutException()));
    }
}
