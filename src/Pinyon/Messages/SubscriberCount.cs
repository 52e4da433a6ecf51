namespace Pinyon.Messages;

/// <summary>The number of subscriptions that a channel has, or that have received a message, at one member.</summary>
internal sealed record SubscriberCount(int Count) : PeerDetail
{
    /// <summary>Returns the count in a result, or zero if the result has none.</summary>
    public static int Of(in PeerResult result) => (result.Detail as SubscriberCount)?.Count ?? 0;

    public PeerResult ToResult() => new(PeerStatus.Ok) { Detail = this };
}
