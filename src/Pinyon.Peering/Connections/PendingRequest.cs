using System.Threading.Tasks.Sources;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections;

/// <summary>The awaitable state of a request that is waiting for its reply on a peer connection.</summary>
/// <remarks>
/// Only the thread that has removed the request from <see cref="PendingRequests"/> may end it. The caller never resumes
/// on that thread's stack. It resumes on its own synchronization context, such as an <see cref="IoThread"/>, or else on
/// the thread pool.
/// </remarks>
internal sealed class PendingRequest(PendingRequests owner, PeerRequest request)
    : IValueTaskSource<PeerReply>, IThreadPoolWorkItem
{
    private ManualResetValueTaskSourceCore<PeerReply> _core = new() { RunContinuationsAsynchronously = true };
    private CancellationTokenRegistration _cancellationRegistration;

    /// <summary>The waiting caller, which the core could not resume in a <see cref="ContinuationBatch"/>.</summary>
    private (Action<object?> Continuation, object? State, SynchronizationContext? Context) _caller;

    /// <summary>Counts down when the request ends and when its caller begins to wait, in either order.</summary>
    private int _eventsUntilResume = 2;

    /// <summary>The request ID, which the reply repeats so that it can be matched to this request.</summary>
    public uint Id { get; set; }

    public PeerRequest Request => request;

    /// <summary>The request's deadline, as a timestamp of the connection's <see cref="TimeProvider"/>.</summary>
    public required long DueTimestamp { get; init; }

    public ValueTask<PeerReply> ReplyTask => new(this, _core.Version);

    /// <summary>Returns the exception with which a request fails.</summary>
    /// <remarks>
    /// A write is acknowledged without a replica whose request ends with a <see cref="PeerException"/>. The replica is
    /// healthy if this node has run out of memory, so the write must fail instead.
    /// </remarks>
    public static Exception GetErrorForCaller(PeerRequest request, Exception error) =>
        request.Operation is PeerOperation.Replicate && error is PeerException { IsOutOfMemory: true }
            ? error.InnerException!
            : error;

    /// <summary>Cancels the request when <paramref name="cancellationToken"/> is cancelled.</summary>
    public void RegisterCancellation(CancellationToken cancellationToken) =>
        _cancellationRegistration = cancellationToken.UnsafeRegister(
            static (request, token) => ((PendingRequest)request!).OnCancelled(token), this);

    /// <summary>Completes the request with the member's response.</summary>
    /// <param name="reply">The reply, which is ignored if there is an exception.</param>
    /// <param name="exception">The rejection, or the reason why the reply is invalid.</param>
    public void Complete(PeerReply? reply, Exception? exception) => End(reply, exception, hasResponse: true);

    /// <summary>Fails a request that has got no response.</summary>
    public void Abandon(Exception exception) => End(reply: null, exception, hasResponse: false);

    PeerReply IValueTaskSource<PeerReply>.GetResult(short token)
    {
        Invariant.Assert(!IsPending, "A reply is awaited before it is read.");
        _cancellationRegistration.Unregister();
        return _core.GetResult(token);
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

        Invariant.Assert(_caller.Continuation is null, "One caller awaits a reply.");
        bool usesContext = flags.HasFlag(ValueTaskSourceOnCompletedFlags.UseSchedulingContext);
        _caller = (continuation, state, usesContext ? SynchronizationContext.Current : null);
        CountDown();
    }

    void IThreadPoolWorkItem.Execute() => _caller.Continuation(_caller.State);

    private bool IsPending => _core.GetStatus(_core.Version) is ValueTaskSourceStatus.Pending;

    private void End(PeerReply? reply, Exception? exception, bool hasResponse)
    {
        Invariant.Assert(IsPending, "A request ends once.");
        try
        {
            bool isCancelled = exception is OperationCanceledException && request.Operation.IsCancellable();
            if (!hasResponse) owner.OnAbandoned?.Invoke(Id, isCancelled);
            if (exception is null) owner.Observer?.OnReply(reply!);
            if (exception is PeerException failure) owner.Observer?.OnFailure(failure, request);
        }
        catch (Exception error)
        {
            // No timeout covers the request any more, so its caller must get this error.
            reply?.Dispose();
            exception = error;
        }

        if (exception is null) _core.SetResult(reply!);
        else _core.SetException(GetErrorForCaller(request, exception));
        CountDown();
    }

    private void CountDown()
    {
        if (Interlocked.Decrement(ref _eventsUntilResume) == 0) IoThread.Resume(this, _caller.Context);
    }

    private void OnCancelled(CancellationToken cancellationToken) =>
        owner.TryFail(Id, new OperationCanceledException(cancellationToken));
}
