namespace Pinyon.Membership;

/// <summary>
/// The liveness of a member according to a membership provider. The states are those of the SWIM protocol.
/// </summary>
public enum MemberState : byte
{
    /// <summary>The member is running and takes part in the cluster.</summary>
    Alive,

    /// <summary>
    /// The member may have failed, but that is not confirmed yet. It retains its slots in the meantime.
    /// </summary>
    Suspect,

    /// <summary>The member is confirmed to have failed, and owns no slots.</summary>
    Dead,

    /// <summary>The member has left the cluster gracefully, and owns no slots.</summary>
    Left,
}
