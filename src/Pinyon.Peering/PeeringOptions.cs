namespace Pinyon.Peering;

/// <summary>How a member talks to its peers.</summary>
internal sealed record PeeringOptions
{
    /// <summary>
    /// How long a TCP connection to a peer may take to be established; at most a day, default 1 s. Higher tolerates
    /// slower networks, at the expense of noticing a dead host later.
    /// </summary>
    public TimeSpan ConnectTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The longest message, sent or received, in bytes; default 72 MB: the largest value, 64 MB, and what travels with
    /// it. It must be the same on all members: what one may send, the others must take.
    /// </summary>
    public int MaxMessageBytes { get; init; } = 72 << 20;

    /// <summary>
    /// Bytes of messages above 64 KB that this process has in memory at once, at least <see cref="MaxMessageBytes"/>;
    /// default 128 MB. A quarter each is for requests sent, requests taken, replies sent and replies taken; a message
    /// longer than its quarter travels alone. A message that does not fit waits until its request's deadline, and then
    /// fails as busy. Higher lets more large values travel at once, at the expense of memory outside the budget: a
    /// message takes up to twice its length while it is encoded or decoded.
    /// </summary>
    public long MaxInFlightBytes { get; init; } = 128 << 20;

    /// <summary>
    /// How members prove that they belong to the cluster, and encrypt what they exchange; on all members or on none.
    /// Null, the default: they do not, and a node listens on loopback addresses only.
    /// </summary>
    public PeerIdentity? Identity { get; init; }

    /// <summary>
    /// Lets a node without an <see cref="Identity"/> listen on every address. Everyone who can connect to it can then
    /// read and write all entries.
    /// </summary>
    public bool InsecurePeers { get; init; }

    /// <summary>
    /// Connections of each kind that the port of members has open at once: lanes, those for large messages, and new
    /// ones; default 1,000. Members have a few each. Higher serves larger clusters, at the expense of file descriptors
    /// and threads that non-members can take.
    /// </summary>
    public int MaxConnections { get; init; } = 1_000;

    /// <summary>The clock for the deadlines of calls.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>The clock by which gRPC counts deadlines: the system's, except in a simulated world.</summary>
    internal TimeProvider GrpcTime { get; init; } = TimeProvider.System;
}
