using Pinyon.Messages;

namespace Pinyon.Tests.Messages;

public sealed class PeerOperationsTests
{
    private static readonly PeerOperation[] All = Enum.GetValues<PeerOperation>();

    [Fact]
    public void Operations_AllHaveARowAtTheirNumber() =>
        All.Select(operation => operation.GetDefinition().Operation).ShouldBe(All);

    [Fact]
    public void Operations_DoNotContradictThemselves()
    {
        All.ShouldAllBe(operation => !(operation.IsRead() && operation.IsWrite()));
        All.ShouldAllBe(operation => !(operation.IsForOwner() && operation.IsBroadcast()));
    }

    [Fact]
    public void Operations_AllCanBeAnsweredByAMemberWithoutTheGroup() => All.ShouldAllBe(operation =>
        operation.IsValidResult(default, PeerStatus.NoSuchGroup));

    [Fact]
    public void Moved_ForViewDependentOperations_IsAValidReply() => All.ShouldAllBe(operation =>
        operation.IsValidResult(default, PeerStatus.Moved) == operation.IsForOwner());

    [Fact]
    public void Applied_IsAValidReply()
    {
        foreach (PeerOperation operation in All)
        {
            foreach (PeerStatus status in Enum.GetValues<PeerStatus>().Where(status => operation.IsApplied(status)))
            {
                operation.IsValidResult(default, status).ShouldBeTrue($"{operation}: {status}");
            }
        }
    }

    [Theory]
    [InlineData(PeerOperation.Invalidate)]
    [InlineData(PeerOperation.RenewReadLease)]
    [InlineData(PeerOperation.Replicate)]
    internal void Operation_ThatOwnersSendToOthers_IsNotRoutedToOwners(PeerOperation operation) =>
        operation.IsForOwner().ShouldBeFalse();
}
