namespace Pinyon.Migration;

/// <summary>Whether another member takes part in owning and replicating slots, as seen by this node.</summary>
internal enum Presence
{
    /// <summary>The member is in the member list, but has neither sent a status nor been found unreachable.</summary>
    Unknown,

    /// <summary>The member is reachable, and its status is current.</summary>
    Up,

    /// <summary>
    /// The member is unreachable. Others serve its slots, but it still counts as one of their copies.
    /// </summary>
    Down,

    /// <summary>The member has exited or has been down for some time. Others also replace it as a replica.</summary>
    Absent,
}
