using System.Runtime.InteropServices;
using Pinyon.Messages;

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

/// <summary>A message for the clients that have subscribed to a channel.</summary>
/// <param name="Kind"><see cref="SubscriptionKind.Channel"/> or <see cref="SubscriptionKind.ShardChannel"/>.</param>
/// <param name="Group">The cache group that a client must be allowed to read in order to receive the message.</param>
/// <param name="Channel">The channel's name.</param>
/// <param name="Payload">The message itself.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ChannelMessage(
    SubscriptionKind Kind, string Group, CacheKey Channel, ReadOnlyMemory<byte> Payload);
