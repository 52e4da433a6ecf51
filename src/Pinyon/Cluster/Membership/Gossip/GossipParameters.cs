namespace Pinyon.Membership.Gossip;

/// <summary>
/// The parameters of the gossip protocol, based on HashiCorp memberlist's defaults for local networks. All times are in
/// milliseconds.
/// </summary>
/// <remarks>
/// Shorter times detect failures sooner but cause more false positives. In a test of 600 s with ten members that paused
/// for 2 s at a time, half of these values produced 48 false deaths, and these values produced none.
/// </remarks>
internal static class GossipParameters
{
    /// <summary>
    /// The interval between ticks of the gossip state machine while it has work in progress, in milliseconds.
    /// </summary>
    public const long TickInterval = 100;

    /// <summary>
    /// The maximum interval between ticks while the gossip state machine is idle, in milliseconds. An idle node wakes
    /// about three times per second.
    /// </summary>
    public const long IdleTickInterval = 500;

    /// <summary>
    /// The interval at which each member probes one other member, in milliseconds. On average, a failed member is
    /// therefore probed once per interval.
    /// </summary>
    public const long ProbeInterval = 1_000;

    /// <summary>
    /// How long to wait for the reply to a direct ping before asking other members to ping the target, in milliseconds.
    /// </summary>
    public const long ProbeTimeout = 500;

    /// <summary>
    /// The number of other members that are asked to ping a target that did not reply to a direct ping.
    /// </summary>
    public const int IndirectProbes = 3;

    /// <summary>
    /// The factor that determines the minimum time for which a member stays suspect before it is declared dead. In a
    /// cluster of n members, that time is this value × max(1, log10 n) × <see cref="ProbeInterval"/>.
    /// </summary>
    public const int SuspicionMultiplier = 4;

    /// <summary>
    /// The factor by which the time until a suspect member is declared dead is lengthened while only one member
    /// suspects it. The time shrinks to its minimum as other members confirm the suspicion.
    /// </summary>
    public const int MaxSuspicionTimeoutMultiplier = 6;

    /// <summary>
    /// The maximum factor by which a node lengthens its probe timeouts when it appears to be unhealthy itself.
    /// </summary>
    public const int MaxLocalHealthMultiplier = 8;

    /// <summary>
    /// The interval at which pending rumors are sent to random members, in milliseconds. Probes carry rumors as well.
    /// </summary>
    public const long GossipInterval = 200;

    /// <summary>The number of random members that receive the pending rumors in each gossip round.</summary>
    public const int GossipFanout = 3;

    /// <summary>
    /// Scales how many times each member sends a rumor, which is this value × ⌈log10(n + 1)⌉ in a cluster of n members.
    /// </summary>
    public const int RetransmitMultiplier = 4;

    /// <summary>
    /// How long a starting node waits for another member to reply before it continues alone, in milliseconds.
    /// </summary>
    public const long JoinTimeout = 5_000;

    /// <summary>
    /// How long new nodes remain willing to join a seed's cluster in which one of their names is taken, in
    /// milliseconds. The name may belong to a killed process whose failure that cluster has not detected yet.
    /// </summary>
    public const long TakenNameTimeout = 30_000;

    /// <summary>
    /// How long a cluster of new nodes remains willing to merge with a seed that has not answered yet, in milliseconds.
    /// The longer a seed is silent, the more likely it is that its address has passed to another cluster.
    /// </summary>
    public const long ProvisionalTimeout = 600_000;

    /// <summary>
    /// The interval at which a starting node contacts its seeds until it has joined, in milliseconds.
    /// </summary>
    public const long JoinRetryInterval = 500;

    /// <summary>
    /// How long a node without seeds waits for others to join it, in milliseconds. It may be a seed that has restarted,
    /// and whose cluster is running.
    /// </summary>
    public const long FounderDelay = 2 * LostSeedInterval;

    /// <summary>The interval at which members contact a seed that refuses connections, in milliseconds.</summary>
    public const long LostSeedInterval = 250;

    /// <summary>
    /// How long a starting node keeps waiting for other members after it has received its own join request through its
    /// only seed address, in milliseconds. It waits because the seed may be a DNS name that also resolves to other
    /// members.
    /// </summary>
    public const long SelfSeedTimeout = 1_000;

    /// <summary>
    /// How long a starting node waits for its other seeds before it joins a cluster that it does not recognize, in
    /// milliseconds.
    /// </summary>
    public const long SeedChoiceTimeout = 1_000;

    /// <summary>
    /// The initial interval between attempts to contact unreachable seeds and dead members, in milliseconds. It doubles
    /// after each attempt, up to <see cref="MaxReconnectInterval"/>.
    /// </summary>
    public const long MinReconnectInterval = 1_000;

    /// <summary>
    /// The maximum interval between attempts to contact unreachable seeds and dead members, in milliseconds. Once the
    /// network is restored, a partition heals within this time plus a few seconds.
    /// </summary>
    public const long MaxReconnectInterval = 8_000;

    /// <summary>The maximum number of seeds and dead members that are contacted in each reconnection attempt.</summary>
    public const int ReconnectFanout = 5;

    /// <summary>
    /// How long a node waits after a membership change before it requests the full member table of a peer whose table
    /// differs, in milliseconds. The delay gives rumors time to spread the change.
    /// </summary>
    public const long PushPullDelay = 3_000;

    /// <summary>
    /// The minimum interval between a node's requests for a full member table, in milliseconds. It is multiplied by
    /// log2(n + 1) in a cluster of n members.
    /// </summary>
    public const long PushPullInterval = 2_000;

    /// <summary>
    /// How long dead and departed members are retained in the member table, in milliseconds (one day).
    /// </summary>
    public const long DeadMemberRetention = 24 * 60 * 60 * 1_000;
}
