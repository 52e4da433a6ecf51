using System.Runtime.InteropServices;

namespace Pinyon.PubSub;

/// <summary>A message for the clients that have subscribed to a channel.</summary>
/// <param name="Kind"><see cref="SubscriptionKind.Channel"/> or <see cref="SubscriptionKind.ShardChannel"/>.</param>
/// <param name="Group">The cache group that a client must be allowed to read in order to receive the message.</param>
/// <param name="Channel">The channel's name.</param>
/// <param name="Payload">The message itself.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ChannelMessage(
    SubscriptionKind Kind, string Group, CacheKey Channel, ReadOnlyMemory<byte> Payload);
