using System.Threading.Tasks.Sources;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>
/// The awaitable state of a request that is waiting for its reply on a peer connection. Instances are pooled, and are
/// reused after the caller has retrieved the result.
/// </summary>
internal sealed class PendingRequest(PendingRequests owner) : IValueTaskSource<PeerReply>, ICompletion
{
    private ManualResetValueTaskSourceCore<PeerReply> _core;
    private CancellationTokenRegistration _cancellationRegistration;
    private PeerReply? _reply;
    private Exception? _exception;

    /// <summary>The request ID, which the reply repeats so that it can be matched to this request.</summary>
    public uint Id { get; set; }

    /// <summary>The request that was sent, or null while this instance is in the pool.</summary>
    public PeerRequest? Request { get; set; }

    /// <summary>The request's deadline, as a timestamp of the connection's <see cref="TimeProvider"/>.</summary>
    public long DueTimestamp { get; set; }

    public ValueTask<PeerReply> ReplyTask => new(this, _core.Version);

    /// <inheritdoc/>
    public bool IsBlocking { get; set; }

    /// <summary>The gate that the reply must pass, if the handler of another request has sent this one.</summary>
    public CompletionGate? Gate { get; set; }

    /// <summary>Cancels the request when <paramref name="cancellationToken"/> is cancelled.</summary>
    public void RegisterCancellation(CancellationToken cancellationToken) =>
        _cancellationRegistration = cancellationToken.UnsafeRegister(
            static (request, token) => ((PendingRequest)request!).OnCancelled(token), this);

    /// <summary>
    /// Stores the reply or the exception without resuming the caller. <see cref="Complete"/> delivers it later.
    /// </summary>
    public void SetOutcome(PeerReply? reply, Exception? exception)
    {
        _reply = reply;
        _exception = exception;
    }

    /// <summary>
    /// Completes the request with the stored outcome, and runs the caller's continuation on the current thread.
    /// </summary>
    public void Complete()
    {
        if (_exception is null)
        {
            owner.Observer?.OnReply(_reply!);
            _core.SetResult(_reply!);
        }
        else
        {
            Fail(_exception);
        }
    }

    /// <summary>Fails the request with an exception, and queues the caller's continuation to the thread pool.</summary>
    public void FailOnThreadPool(Exception exception)
    {
        bool isCancelledLoad = exception is OperationCanceledException && Request!.Operation.WaitsForLoads();
        owner.OnAbandoned?.Invoke(Id, isCancelledLoad);
        _core.RunContinuationsAsynchronously = true;
        Fail(exception);
    }

    PeerReply IValueTaskSource<PeerReply>.GetResult(short token)
    {
        try
        {
            return _core.GetResult(token);
        }
        finally
        {
            // Dispose the cancellation registration before this instance returns to the pool. Disposing waits for a
            // running cancellation callback, which could otherwise cancel the next request that reuses this instance.
            _cancellationRegistration.Dispose();
            _cancellationRegistration = default;
            _reply = null;
            _exception = null;
            Request = null;
            _core.Reset();
            _core.RunContinuationsAsynchronously = false;
            owner.ReturnToPool(this);
        }
    }

    ValueTaskSourceStatus IValueTaskSource<PeerReply>.GetStatus(short token) => _core.GetStatus(token);

    void IValueTaskSource<PeerReply>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);

    private void Fail(Exception exception)
    {
        if (exception is PeerException peerException) owner.Observer?.OnFailure(peerException);
        _core.SetException(exception);
    }

    private void OnCancelled(CancellationToken cancellationToken) =>
        owner.TryFail(Id, new OperationCanceledException(cancellationToken));
}
