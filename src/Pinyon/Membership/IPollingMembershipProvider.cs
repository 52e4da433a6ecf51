namespace Pinyon.Membership;

/// <summary>A membership provider that detects changes only by polling, such as DNS.</summary>
internal interface IPollingMembershipProvider : IMembershipProvider
{
    /// <summary>
    /// Requests a poll ahead of schedule, because a member is starting and may have a new address or zone.
    /// </summary>
    /// <param name="startingMember">The name of the member that is starting.</param>
    void RequestPoll(string startingMember);
}
