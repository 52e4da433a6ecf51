namespace Pinyon.Membership;

/// <summary>A membership provider that detects changes only by polling, such as DNS.</summary>
internal interface IPolledMembership : IMembership
{
    /// <summary>Requests a poll ahead of schedule, because a member is starting and may have a new address.</summary>
    void LookSoon();
}
