using System.Runtime.InteropServices;
using Pinyon.PubSub;

namespace Pinyon.FrontEnds;

/// <summary>Publishes messages to the subscribers on all nodes.</summary>
/// <remarks>Implemented by <see cref="PubSubService"/>.</remarks>
internal interface IPubSub
{
    /// <summary>The maximum size of a client's message, in bytes.</summary>
    const int MaxPayloadBytes = 8 << 20;

    /// <summary>The maximum length of the name of a client's channel, in bytes.</summary>
    const int MaxChannelLength = 4 << 10;

    /// <summary>
    /// How often a client message was not passed to a member, because the member was down or its queue was full. A
    /// failed request counts once.
    /// </summary>
    long UndeliveredMessages { get; }

    ISubscriptionTable Subscriptions { get; }

    ISubscriptionCollector Collector { get; }

    /// <summary>
    /// Delivers a message to the subscribed clients of all reachable members. Messages arrive in the order of the
    /// calls, even if the caller does not await each one. The caller must limit the messages that it has in flight.
    /// </summary>
    /// <returns>The number of subscriptions that have received the message. The task never fails.</returns>
    ValueTask<long> PublishAsync(ChannelMessage message);

    /// <summary>
    /// Sends a message to the subscribers of an internal channel on all members, and completes when all subscribers
    /// have handled it.
    /// </summary>
    /// <remarks>Each member passes the message on to its clients. A client that misses it causes no error.</remarks>
    /// <exception cref="CacheException">
    /// The message is too large, or some members may have missed it. The exception lists those members.
    /// </exception>
    Task PublishAsync(CacheKey channel, ReadOnlyMemory<byte> message, CancellationToken cancellationToken);

    /// <summary>
    /// Subscribes <paramref name="handler"/> to all messages on an internal channel, including those that this node
    /// publishes. Dispose the result to unsubscribe.
    /// </summary>
    IDisposable Subscribe(CacheKey channel, Func<ReadOnlyMemory<byte>, Task> handler);

    /// <summary>Publishes a message on an internal channel that the members do not pass on to their clients.</summary>
    Task PublishToMembersAsync(CacheKey channel, ReadOnlyMemory<byte> message);

    /// <summary>Sends a message on an internal channel to the named member, and ignores a failure.</summary>
    Task SendAsync(string member, CacheKey channel, ReadOnlyMemory<byte> message);
}

/// <summary>The subscriptions of this node's clients.</summary>
/// <remarks>Implemented by <see cref="SubscriptionTable"/>.</remarks>
internal interface ISubscriptionTable
{
    /// <summary>The total length of the distinct patterns, which bounds the work for one message.</summary>
    const int MaxPatternBytes = 64 << 10;

    /// <summary>Adds a subscription that the subscriber does not have yet. The table keeps the name's bytes.</summary>
    /// <returns>False if a new pattern would exceed the token's share of <see cref="MaxPatternBytes"/>.</returns>
    bool TryAdd(SubscriptionKind kind, CacheKey name, IChannelSubscriber subscriber, ulong tokenId);

    void Remove(SubscriptionKind kind, CacheKey name, IChannelSubscriber subscriber);

    /// <summary>Returns the number of distinct channels or patterns that have subscribers.</summary>
    int Count(SubscriptionKind kind);
}

/// <summary>Counts and lists the subscriptions on all members.</summary>
/// <remarks>Implemented by <see cref="SubscriptionCollector"/>.</remarks>
internal interface ISubscriptionCollector
{
    /// <summary>The maximum number of channels in one call of <see cref="CountAsync"/>.</summary>
    const int MaxCountedChannels = 10_000;

    /// <summary>Returns the number of subscribers of each channel.</summary>
    /// <exception cref="CacheException">A member is too busy to answer.</exception>
    Task<long[]> CountAsync(
        SubscriptionKind kind, CacheKey[] channels, CancellationToken cancellationToken);

    /// <summary>Returns the distinct subscribed names that match a glob, or all for the empty glob.</summary>
    /// <exception cref="CacheException">A member is too busy to answer, or has too many matching names.</exception>
    Task<HashSet<CacheKey>> ListAsync(
        SubscriptionKind kind, CacheKey filter, CancellationToken cancellationToken);
}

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

/// <summary>The namespaces of publish/subscribe. The numeric values are part of the wire format.</summary>
internal enum SubscriptionKind : byte
{
    /// <summary>A channel of a component such as the FusionCache backplane. Clients cannot use it.</summary>
    Internal,

    /// <summary>A channel of clients.</summary>
    Channel,

    /// <summary>A glob pattern, which receives the messages of each matching <see cref="Channel"/>.</summary>
    Pattern,

    /// <summary>A channel of clients that no pattern matches, as Redis's SSUBSCRIBE and SPUBLISH use.</summary>
    ShardChannel,
}
