using Pinyon.Messages;

namespace Pinyon.Peering.Tests.Hosting;

/// <summary>Replies immediately with each key as its value. Only loads wait, until their caller cancels.</summary>
internal sealed class WaitingLoadsHandler : IPeerHandler
{
    private int _waiting;
    private int _answered;

    /// <summary>The loads that wait now.</summary>
    public int Waiting => Volatile.Read(ref _waiting);

    /// <summary>The requests that did not have to wait.</summary>
    public int Answered => Volatile.Read(ref _answered);

    /// <summary>The bytes that each value has in addition to its key.</summary>
    public int Padding { get; set; }

    public ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken) =>
        request.Operation is PeerOperation.Load
            ? WaitAsync(cancellationToken)
            : new(Answer(request));

    private PeerReply Answer(PeerRequest request)
    {
        Interlocked.Increment(ref _answered);
        return new PeerReply(1, 2, [.. request.Items.Select(item =>
            new PeerResult(PeerStatus.Found, (byte[])[.. item.Key.Bytes.Span, .. new byte[Padding]]))]);
    }

    private async ValueTask<PeerReply> WaitAsync(CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _waiting);
        try
        {
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellationToken);
            throw new InvalidOperationException("Nothing ends this wait.");
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }
    }
}
