using System.Threading.Tasks.Sources;
using Pinyon.Peers;

namespace Pinyon.Peering.Lanes;

/// <summary>
/// The awaitable state of a request that is waiting for its reply on a peer connection. Instances are pooled, and are
/// reused after the caller has retrieved the result.
/// </summary>
internal sealed class LaneCall(LaneCalls calls) : IValueTaskSource<PeerReply>
{
    private ManualResetValueTaskSourceCore<PeerReply> _core;
    private CancellationTokenRegistration _leaving;
    private PeerReply? _reply;
    private Exception? _fault;

    /// <summary>The request ID, which the reply repeats so that it can be matched to this request.</summary>
    public uint Number { get; set; }

    /// <summary>The request that was sent, or null while this instance is in the pool.</summary>
    public PeerRequest? Request { get; set; }

    /// <summary>The request's deadline, as a timestamp of the connection's <see cref="TimeProvider"/>.</summary>
    public long Due { get; set; }

    public ValueTask<PeerReply> Answer => new(this, _core.Version);

    /// <summary>The caller's cancellation token. Set before the request is sent.</summary>
    public CancellationToken Leaving { get; set; }

    /// <summary>
    /// Whether the caller is synchronous and blocks its own thread. Completing such a request only wakes that thread,
    /// and runs no caller code inline.
    /// </summary>
    public bool IsBlocking { get; set; }

    /// <summary>
    /// Registers a callback that cancels the request when the caller's cancellation token is cancelled.
    /// </summary>
    public void Watch()
    {
        if (Leaving.CanBeCanceled)
        {
            _leaving = Leaving.UnsafeRegister(
                static (call, token) => ((LaneCall)call!).Leave(token), this);
        }
    }

    /// <summary>
    /// Stores the reply or the exception without resuming the caller. <see cref="Complete"/> delivers it later.
    /// </summary>
    public void Settle(PeerReply? reply, Exception? fault)
    {
        _reply = reply;
        _fault = fault;
    }

    /// <summary>
    /// Completes the request with the stored outcome, and runs the caller's continuation on the current thread.
    /// </summary>
    public void Complete()
    {
        if (_fault is null)
        {
            calls.Observer?.Replied(_reply!);
            _core.SetResult(_reply!);
        }
        else
        {
            Fail(_fault);
        }
    }

    /// <summary>
    /// Completes the request with the stored outcome, and queues the caller's continuation to the thread pool.
    /// </summary>
    public void CompleteElsewhere()
    {
        _core.RunContinuationsAsynchronously = true;
        Complete();
    }

    /// <summary>Fails the request with an exception, and queues the caller's continuation to the thread pool.</summary>
    public void FailElsewhere(Exception fault)
    {
        _core.RunContinuationsAsynchronously = true;
        Fail(fault);
    }

    PeerReply IValueTaskSource<PeerReply>.GetResult(short token)
    {
        try
        {
            return _core.GetResult(token);
        }
        finally
        {
            // Disposing the registration waits for a running cancellation callback, which could otherwise cancel the
            // next request that reuses this instance.
            _leaving.Dispose();
            _leaving = default;
            _reply = null;
            _fault = null;
            Request = null;
            Leaving = default;
            _core.Reset();
            _core.RunContinuationsAsynchronously = false;
            calls.TakeBack(this);
        }
    }

    ValueTaskSourceStatus IValueTaskSource<PeerReply>.GetStatus(short token) => _core.GetStatus(token);

    void IValueTaskSource<PeerReply>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);

    private void Fail(Exception fault)
    {
        if (fault is PeerException unanswered) calls.Observer?.Failed(unanswered);
        _core.SetException(fault);
    }

    private void Leave(CancellationToken cancellationToken)
    {
        // Read the request ID before failing the request, because this instance is reset and reused afterwards.
        uint? waiting = Request?.Operation.WaitsForLoads() == true ? Number : null;
        if (calls.Leave(this, new OperationCanceledException(cancellationToken)) && waiting is { } number)
        {
            calls.Left?.Invoke(number);
        }
    }
}
