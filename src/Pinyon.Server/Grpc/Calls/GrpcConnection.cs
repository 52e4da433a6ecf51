using Microsoft.AspNetCore.Connections;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>One HTTP/2 connection to the gRPC port. It is available to its calls as a feature.</summary>
internal sealed class GrpcConnection : IDisposable
{
    private static readonly TimeSpan TimeoutCheckInterval = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new(LockRank.Service);
    private readonly Dictionary<int, (GrpcCall Call, TaskCompletionSource Ended)> _openStreams = [];
    private readonly ConnectionContext _context;
    private readonly Http2MemoryMeter _meter;
    private readonly Http2OutputMonitor _output;

    /// <summary>Checks the timeouts of all calls, so that none needs a timer. It stops while there are none.</summary>
    private readonly ITimer _timeouts;
    private int _executingCalls;
    private bool _isCheckingTimeouts;
    private bool _isClosed;

    /// <summary>Wraps the transport of a connection with the defenses against floods of calls.</summary>
    /// <param name="context">The connection, before Kestrel has read from it.</param>
    /// <param name="quota">Delays new calls while too many calls, including refused ones, are unfinished.</param>
    /// <param name="time">The clock for timeouts and lingering streams.</param>
    public GrpcConnection(ConnectionContext context, Http2CallLimiter.ConnectionQuota quota, TimeProvider time)
    {
        _context = context;
        Permit = context.Features.Get<ClientConnectionLimiter.Permit>();
        AbortedResponses = context.Features.Get<AbortedResponseReporter>();
        Permit?.Charge(Http2MemoryMeter.ConnectionBytes);
        _meter = new Http2MemoryMeter(Permit, time);
        _output = new Http2OutputMonitor(context.Transport, EndStream, OnDataSent);
        _timeouts = time.CreateTimer(_ => CheckTimeouts(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        Quota = quota;
        ResetGuard = new RapidResetGuard(context);
        context.Transport = new ThrottledHttp2Transport(_output, quota, ResetGuard, _meter);
    }

    public ClientConnectionLimiter.Permit? Permit { get; }

    public AbortedResponseReporter? AbortedResponses { get; }

    public Http2CallLimiter.ConnectionQuota Quota { get; }

    public RapidResetGuard ResetGuard { get; }

    /// <inheritdoc cref="Http2OutputMonitor.Flush"/>
    public Task Flush => _output.Flush;

    /// <summary>Returns a task that completes when the stream's last frame is sent, or the connection closes.</summary>
    public Task TrackStream(int streamId, GrpcCall call)
    {
        var ended = new TaskCompletionSource();
        using (_lock.Enter())
        {
            if (_isClosed) return Task.CompletedTask;
            _openStreams.Add(streamId, (call, ended));
            if (!_isCheckingTimeouts) _timeouts.Change(TimeoutCheckInterval, TimeoutCheckInterval);
            _isCheckingTimeouts = true;
        }

        return ended.Task;
    }

    /// <summary>Completes the task that <see cref="TrackStream"/> returned, unless it is already complete.</summary>
    public void EndStream(int streamId)
    {
        TaskCompletionSource? ended;
        using (_lock.Enter()) ended = _openStreams.Remove(streamId, out var stream) ? stream.Ended : null;
        if (!_isClosed) _meter.OnResponseEnded(streamId, isCall: ended is not null);
        ended?.SetResult();
    }

    /// <summary>
    /// Changes the number of calls that the node is executing, and restarts the connection's idle time. Without such
    /// calls, the connection is idle and may be closed to admit a new one.
    /// </summary>
    public void AddExecutingCalls(int count)
    {
        using (_lock.Enter())
        {
            _executingCalls += count;
            Permit?.MarkActive();
            if (_executingCalls == 0) Permit?.MarkIdle();
        }
    }

    public void Abort() => _context.Abort(new ConnectionAbortedException("The client does not read its responses."));

    /// <summary>Ends all streams, after the connection has closed.</summary>
    public void Dispose()
    {
        int[] streamIds;
        using (_lock.Enter())
        {
            _isClosed = true;
            streamIds = [.. _openStreams.Keys];
        }

        _timeouts.Dispose();
        foreach (int streamId in streamIds) EndStream(streamId);
    }

    private void CheckTimeouts()
    {
        GrpcCall[] calls;
        using (_lock.Enter())
        {
            if (_isClosed) return;
            calls = [.. _openStreams.Values.Select(static stream => stream.Call)];
            _isCheckingTimeouts = calls.Length > 0;
            if (!_isCheckingTimeouts) _timeouts.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        foreach (GrpcCall call in calls) call.CheckTimeout();
    }

    private void OnDataSent(int streamId, int bytes)
    {
        GrpcCall? call;
        using (_lock.Enter()) call = _openStreams.GetValueOrDefault(streamId).Call;
        call?.OnSent(bytes);
    }
}
