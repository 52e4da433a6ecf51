namespace Pinyon.Simulation.Tests;

/// <summary>
/// The documented times that the simulation enforces. They are repeated here on purpose: an implementation that becomes
/// slower must fail, instead of moving its own deadline.
/// </summary>
internal static class Guarantees
{
    /// <summary>A member that answers a ping within this time does not count as down.</summary>
    public static readonly TimeSpan DetectionTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The time in which members converge after a failure or membership change has ended and their member lists agree,
    /// without the time to transfer entries.
    /// </summary>
    public static readonly TimeSpan ConvergenceTime = TimeSpan.FromSeconds(5);

    /// <summary>The time in which a ping, which can follow one that was lost, reveals a member's return.</summary>
    public static readonly TimeSpan ReturnNoticeTime = TimeSpan.FromSeconds(2);

    /// <summary>The longest outage of one node that loses no update.</summary>
    public static readonly TimeSpan ShortOutage = TimeSpan.FromSeconds(8);

    /// <summary>The time after which the keys of a silent node can be updated again, if clients have tried.</summary>
    public static readonly TimeSpan UpdateFailoverTime = TimeSpan.FromSeconds(13);

    /// <summary>The time in which a node notices that it is cut off.</summary>
    public static readonly TimeSpan IsolationNoticeTime = TimeSpan.FromSeconds(8);

    /// <summary>The least time for which a node stays cut off while most of its cluster is silent.</summary>
    public static readonly TimeSpan SeparationTime = TimeSpan.FromSeconds(30);

    /// <summary>The time after most members have died silently in which survivors with their minimum serve.</summary>
    public static readonly TimeSpan SurvivorResumeTime = TimeSpan.FromSeconds(45);

    /// <summary>The time after the last fault in which gossip gives all members the same member list.</summary>
    public static readonly TimeSpan GossipTime = TimeSpan.FromSeconds(60);

    /// <summary>The time in which a member applies a new member list.</summary>
    public static readonly TimeSpan ViewChangeTime = TimeSpan.FromSeconds(1);

    /// <summary>The time that a server has to leave.</summary>
    public static readonly TimeSpan MigrationTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The least time that a slow command gets to wait for its keys and to run.</summary>
    public static readonly TimeSpan CommandTimeout = TimeSpan.FromSeconds(2.5);

    /// <summary>The time for which a transaction waits for other transactions before it fails.</summary>
    public static readonly TimeSpan TransactionTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The time for which members remember a delete.</summary>
    public static readonly TimeSpan TombstoneLifetime = TimeSpan.FromMinutes(10);
}
