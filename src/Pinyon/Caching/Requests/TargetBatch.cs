using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>The subset of a request's items that is sent to one target in a single call.</summary>
/// <param name="Target">The destination of the batch.</param>
/// <param name="Indexes">The indexes of the batch's items in the original request.</param>
internal sealed record TargetBatch(RequestTarget Target, List<int> Indexes)
{
    /// <summary>The attempt that has already been made for the items, or null.</summary>
    public StartedRequest? Started { get; init; }
}

/// <summary>The attempt of items that were sent in a shared frame, and that its reply has not answered.</summary>
/// <param name="Frame">The frame's request.</param>
/// <param name="Reply">The items' own reply, or the frame's error. It may be awaited once.</param>
internal sealed record StartedRequest(PeerRequestSender.SentRequest Frame, ValueTask<PeerReply> Reply);
