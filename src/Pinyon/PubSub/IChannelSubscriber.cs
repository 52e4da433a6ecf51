namespace Pinyon.PubSub;

/// <summary>A client that receives the messages of its subscriptions in a <see cref="SubscriptionTable"/>.</summary>
internal interface IChannelSubscriber
{
    /// <summary>Copies a message for the client. Locks are held, so the method must not block or throw.</summary>
    /// <param name="message">The message.</param>
    /// <param name="pattern">The subscribed pattern that matched, or null for a subscription of the channel.</param>
    /// <returns>Whether the client counts as a receiver.</returns>
    bool TryDeliver(in ChannelMessage message, CacheKey? pattern);
}
