using Pinyon.FrontEnds;

namespace Pinyon.Messages;

/// <summary>Says in which namespace of publish/subscribe an item's key is a channel name or a glob.</summary>
internal sealed record ChannelScope(SubscriptionKind Kind) : PeerDetail;
