namespace Pinyon;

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
