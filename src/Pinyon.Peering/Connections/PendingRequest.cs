using System.Threading.Tasks.Sources;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>
/// The awaitable state of a request that is waiting for its reply on a peer connection. Instances are pooled, and are
/// reused after the caller has retrieved the result.
/// </summary>
/// <remarks>
/// The caller never resumes on the stack of the thread that has read the reply. It resumes on its own synchronization
/// context, such as an <see cref="IoThread"/>, or else on the thread pool.
/// </remarks>
internal sealed class PendingRequest(PendingRequests owner) : IValueTaskSource<PeerReply>, IThreadPoolWorkItem
{
    private readonly Lock _lock = new();
    private ManualResetValueTaskSourceCore<PeerReply> _core = new() { RunContinuationsAsynchronously = true };
    private CancellationTokenRegistration _cancellationRegistration;

    /// <summary>The waiting caller, which the core could resume neither in a batch nor without allocating.</summary>
    private (Action<object?> Continuation, object? State, SynchronizationContext? Context)? _caller;

    /// <summary>The request ID, which the reply repeats so that it can be matched to this request.</summary>
    public uint Id { get; set; }

    /// <summary>The request that was sent, or null while this instance is in the pool.</summary>
    public PeerRequest? Request { get; set; }

    /// <summary>The request's deadline, as a timestamp of the connection's <see cref="TimeProvider"/>.</summary>
    public long DueTimestamp { get; set; }

    public ValueTask<PeerReply> ReplyTask => new(this, _core.Version);

    /// <summary>Cancels the request when <paramref name="cancellationToken"/> is cancelled.</summary>
    public void RegisterCancellation(CancellationToken cancellationToken) =>
        _cancellationRegistration = cancellationToken.UnsafeRegister(
            static (request, token) => ((PendingRequest)request!).OnCancelled(token), this);

    /// <summary>Completes the request with the member's response.</summary>
    /// <param name="reply">The reply, which is ignored if there is an exception.</param>
    /// <param name="exception">The rejection, or the reason why the reply is invalid.</param>
    public void Complete(PeerReply? reply, Exception? exception)
    {
        if (exception is null)
        {
            owner.Observer?.OnReply(reply!);
            Finish(reply, exception: null);
        }
        else
        {
            Fail(exception);
        }
    }

    /// <summary>Fails a request that has got no response.</summary>
    public void Abandon(Exception exception)
    {
        bool isCancelled = exception is OperationCanceledException && Request!.Operation.IsCancellable();
        owner.OnAbandoned?.Invoke(Id, isCancelled);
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
            Request = null;
            _caller = null;
            _core.Reset();
            owner.ReturnToPool(this);
        }
    }

    ValueTaskSourceStatus IValueTaskSource<PeerReply>.GetStatus(short token) => _core.GetStatus(token);

    void IValueTaskSource<PeerReply>.OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        bool flowsContext = flags.HasFlag(ValueTaskSourceOnCompletedFlags.FlowExecutionContext);
        if (flowsContext || TaskScheduler.Current != TaskScheduler.Default)
        {
            _core.OnCompleted(continuation, state, token, flags);
            return;
        }

        bool usesContext = flags.HasFlag(ValueTaskSourceOnCompletedFlags.UseSchedulingContext);
        lock (_lock)
        {
            _caller = (continuation, state, usesContext ? SynchronizationContext.Current : null);
            if (_core.GetStatus(token) is ValueTaskSourceStatus.Pending) return;
        }

        ResumeCaller();
    }

    public void Execute() => _caller!.Value.Continuation(_caller.Value.State);

    private void Fail(Exception exception)
    {
        if (exception is PeerException peerException) owner.Observer?.OnFailure(peerException);
        Finish(reply: null, exception);
    }

    private void Finish(PeerReply? reply, Exception? exception)
    {
        lock (_lock)
        {
            bool hasCaller = _caller is not null;
            if (exception is null) _core.SetResult(reply!);
            else _core.SetException(exception);
            if (!hasCaller) return;
        }

        ResumeCaller();
    }

    private void ResumeCaller() => IoThread.Resume(this, _caller!.Value.Context);

    private void OnCancelled(CancellationToken cancellationToken) =>
        owner.TryFail(Id, new OperationCanceledException(cancellationToken));
}
