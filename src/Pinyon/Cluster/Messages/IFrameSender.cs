namespace Pinyon.Messages;

/// <summary>The sender of a <see cref="SharedFrame"/>, to which a transport reports further replies.</summary>
internal interface IFrameSender
{
    /// <summary>The number of items in the frame.</summary>
    int Count { get; }

    /// <summary>Reports that an item and its caller's later items get a reply of their own.</summary>
    /// <param name="position">The item's position in the frame, below <see cref="Count"/>.</param>
    /// <param name="awaitReply">Must be called before this method returns, or the reply is dropped.</param>
    void OnDetached(int position, ReplyAwaiter awaitReply);
}

/// <summary>Like <see cref="IPeer.SendAsync"/>, for a request that the member is already executing.</summary>
internal delegate ValueTask<PeerReply> ReplyAwaiter(PeerRequest request, TimeSpan timeout, CancellationToken token);
