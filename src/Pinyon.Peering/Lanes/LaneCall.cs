using System.Threading.Tasks.Sources;
using Pinyon.Peers;

namespace Pinyon.Peering.Lanes;

/// <summary>A request that waits for its reply. Pooled: its lane reuses it once the reply is taken.</summary>
internal sealed class LaneCall(LaneCalls calls) : IValueTaskSource<PeerReply>
{
    private ManualResetValueTaskSourceCore<PeerReply> _core;
    private CancellationTokenRegistration _leaving;
    private PeerReply? _reply;
    private Exception? _fault;

    /// <summary>Matches a reply to its request.</summary>
    public uint Number { get; set; }

    /// <summary>What was asked; null between two uses.</summary>
    public PeerRequest? Request { get; set; }

    /// <summary>The deadline, as a timestamp of the lane's clock.</summary>
    public long Due { get; set; }

    public ValueTask<PeerReply> Answer => new(this, _core.Version);

    /// <summary>Cancelled when the caller leaves; set before the request is sent.</summary>
    public CancellationToken Leaving { get; set; }

    /// <summary>Whether its caller waits on a thread of its own, which completing the call only wakes.</summary>
    public bool IsBlocking { get; set; }

    /// <summary>Ends the call when its caller leaves.</summary>
    public void Watch()
    {
        if (Leaving.CanBeCanceled)
        {
            _leaving = Leaving.UnsafeRegister(
                static (call, token) => ((LaneCall)call!).Leave(token), this);
        }
    }

    /// <summary>Stores the outcome for <see cref="Complete"/>.</summary>
    public void Settle(PeerReply? reply, Exception? fault) => (_reply, _fault) = (reply, fault);

    /// <summary>Completes the call. The caller's continuation runs on this thread.</summary>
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

    /// <summary>As <see cref="Complete"/>, but the caller continues on the thread pool, not on this thread.</summary>
    public void CompleteElsewhere()
    {
        _core.RunContinuationsAsynchronously = true;
        Complete();
    }

    /// <summary>Fails the call. The caller continues on the thread pool, not on this thread.</summary>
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
            // Waits for a callback that is running, so that it cannot cancel the next request.
            _leaving.Dispose();
            _leaving = default;
            (_reply, _fault, Request, Leaving) = (null, null, null, default);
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
        // Before the call ends: it may then be used again, as soon as this callback returns.
        uint? waiting = Request?.Operation.WaitsForLoads() == true ? Number : null;
        if (calls.Leave(this, new OperationCanceledException(cancellationToken)) && waiting is { } number)
        {
            calls.Left?.Invoke(number);
        }
    }
}
