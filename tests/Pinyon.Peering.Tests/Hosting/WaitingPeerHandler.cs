using System.Collections.Concurrent;
using Pinyon.Messages;

namespace Pinyon.Peering.Tests.Hosting;

/// <summary>Returns each key as its value, or does not answer until it is cancelled or fails.</summary>
internal sealed class WaitingPeerHandler : IPeerHandler
{
    private readonly TaskCompletionSource _arrived = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _cancelled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<PeerReply> _answer = new();

    public ConcurrentQueue<PeerRequest> Requests { get; } = [];

    public Func<PeerRequest, CancellationToken, Task<PeerReply>> Answer { get; set; } = (request, _) => Task.FromResult(
        new PeerReply(1, 2, [.. request.Items.Select(item => new PeerResult(PeerStatus.Found, item.Key.Bytes))]));

    /// <summary>Completes when a request has arrived.</summary>
    public Task Arrived => _arrived.Task;

    /// <summary>Completes when a request has ended because its token was cancelled.</summary>
    public Task Cancelled => _cancelled.Task;

    public void Wait(bool heedsItsToken) => Answer = (_, token) =>
        heedsItsToken ? _answer.Task.WaitAsync(token) : _answer.Task;

    public void Fail(Exception fault) => _answer.SetException(fault);

    public async ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        Requests.Enqueue(request);
        _arrived.TrySetResult();
        try
        {
            return await Answer(request, cancellationToken);
        }
        finally
        {
            if (cancellationToken.IsCancellationRequested) _cancelled.TrySetResult();
        }
    }
}
