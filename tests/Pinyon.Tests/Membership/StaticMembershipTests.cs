namespace Pinyon.Tests.Membership;

/// <summary>The conformance kit over a fixed list.</summary>
public sealed class StaticMembershipTests : MembershipTests
{
    protected override Task<IMembership> StartAsync(params Member[] members) =>
        Task.FromResult<IMembership>(new StaticMembership(members));

    protected override Task<bool> TryChangeAsync(IMembership source, params Member[] members) =>
        Task.FromResult(false);
}
