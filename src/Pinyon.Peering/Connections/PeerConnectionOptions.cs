using Pinyon.Peering.Transfers;

namespace Pinyon.Peering.Connections;

/// <summary>The timeouts, limits and credentials of a node's outgoing peer connections.</summary>
internal sealed record PeerConnectionOptions
{
    /// <summary>The timeout for establishing a connection.</summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The time that is added to <see cref="ConnectTimeout"/> once the member's host has answered.</summary>
    public TimeSpan HandshakeGracePeriod { get; init; }

    /// <summary>
    /// How long to wait for the response to a keep-alive ping. A connection with pending requests is pinged after being
    /// idle for half this time, so an unresponsive member is detected after 1.5 times this value.
    /// </summary>
    public TimeSpan KeepAliveTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The limits on large messages.</summary>
    public TransferLimits Limits { get; init; } = TransferLimits.Largest;

    /// <summary>The credentials for mutual TLS, or null for unauthenticated, unencrypted connections.</summary>
    public PeerIdentity? Identity { get; init; }

    /// <inheritdoc cref="PeeringOptions.Tunnel"/>
    public IPeerTunnel? Tunnel { get; init; }

    /// <inheritdoc cref="PeeringOptions.Verifier"/>
    public ClusterVerifier Verifier { get; init; } = new();

    /// <inheritdoc cref="PeeringOptions.Resolver"/>
    public HostResolver Resolver { get; init; } = new(TimeProvider.System);

    /// <inheritdoc cref="PeeringOptions.CoalescesRequests"/>
    public bool CoalescesRequests { get; init; }

    /// <inheritdoc cref="PeeringOptions.Threads"/>
    public Func<IoThreadGroup> Threads { get; init; } = static () => IoThreadGroup.Peers;

    /// <summary>The clock for request deadlines and keep-alive timers.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;
}
