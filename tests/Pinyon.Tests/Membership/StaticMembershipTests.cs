namespace Pinyon.Tests.Membership;

/// <summary>Runs the membership conformance tests with a fixed list.</summary>
public sealed class StaticMembershipTests : MembershipTests
{
    protected override Task<IMembershipProvider> StartAsync(params Member[] members) =>
        Task.FromResult<IMembershipProvider>(new StaticMembership(members));

    protected override Task<bool> TryChangeAsync(IMembershipProvider source, params Member[] members) =>
        Task.FromResult(false);
}
