namespace Pinyon.Membership.Gossip;

/// <summary>The numbers of the algorithm, those of memberlist for local networks. Times are milliseconds.</summary>
/// <remarks>
/// Shorter times notice a death sooner and declare more deaths that are none: ten members with pauses of 2 s had 48
/// false deaths in 600 s with half of these times, and none with these.
/// </remarks>
internal static class GossipTimes
{
    /// <summary>How often the state machine expects a tick …</summary>
    public const long Tick = 100;

    /// <summary>… and at least, if nothing is under way. An idle node wakes three times a second.</summary>
    public const long IdleTick = 500;

    /// <summary>Each member probes one other this often, so a dead one is probed once in this time on
    /// average.</summary>
    public const long ProbeInterval = 1_000;

    /// <summary>How long a ping may take before others are asked to ping too.</summary>
    public const long ProbeTimeout = 500;

    /// <summary>Members that are asked to ping one that does not answer.</summary>
    public const int IndirectProbes = 3;

    /// <summary>A suspect has at least this × max(1, log10 n) × <see cref="ProbeInterval"/> to refute.</summary>
    public const int SuspicionMultiplier = 4;

    /// <summary>A suspect with one accuser has this many times longer.</summary>
    public const int SuspicionStretch = 6;

    /// <summary>Timeouts of a member that has trouble itself grow up to this many times.</summary>
    public const int WorstHealth = 8;

    /// <summary>How often rumors are passed on; probes carry them too.</summary>
    public const long GossipInterval = 200;

    /// <summary>Members that get them each time.</summary>
    public const int GossipFanout = 3;

    /// <summary>A rumor is sent this × ⌈log10(n + 1)⌉ times by each member.</summary>
    public const int RetransmitMultiplier = 4;

    /// <summary>How long a node that starts waits for another member, before it goes on alone …</summary>
    public const long Join = 5_000;

    /// <summary>… and how often it asks its seeds until then.</summary>
    public const long JoinContact = 500;

    /// <summary>How long it waits if its only seed leads to itself: that may be a name of all members.</summary>
    public const long OwnSeed = 1_000;

    /// <summary>Seeds and dead members are contacted for ever: after this time at first, then after twice as long
    /// …</summary>
    public const long FirstContact = 1_000;

    /// <summary>… and this often in the end. A split heals within this time and a few seconds.</summary>
    public const long ContactInterval = 8_000;

    /// <summary>Seeds and dead members that are contacted each time.</summary>
    public const int Contacts = 5;

    /// <summary>Tables are compared with each ping, and exchanged if they still differ this long after a change
    /// …</summary>
    public const long Settled = 3_000;

    /// <summary>… at most this often × log2(n).</summary>
    public const long ExchangeInterval = 2_000;

    /// <summary>How long members that died or left are remembered.</summary>
    public const long Remembered = 24 * 60 * 60 * 1_000;
}
