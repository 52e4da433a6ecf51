namespace Pinyon.Membership;

/// <summary>A source of members that learns of changes only when it looks for them.</summary>
internal interface IPolledMembership : IMembership
{
    /// <summary>Looks before the usual time: a member is starting, perhaps at a new address.</summary>
    void LookSoon();
}
