using Pinyon.Messages;

namespace Pinyon.Tests.Messages;

public sealed class PeerOperationsTests
{
    private static readonly PeerOperation[] All = Enum.GetValues<PeerOperation>();

    [Fact]
    public void Every_operation_maps_to_its_own_definition() =>
        All.Select(operation => operation.GetDefinition().Operation).ShouldBe(All);

    [Fact]
    public void No_operation_has_contradictory_flags()
    {
        All.ShouldAllBe(operation => !(operation.IsRead() && operation.IsWrite()));
        All.ShouldAllBe(operation => !(operation.IsForOwner() && operation.IsBroadcast()));
    }

    [Fact]
    public void NoSuchGroup_is_a_valid_reply_to_every_operation() => All.ShouldAllBe(operation =>
        operation.IsValidResult(default, PeerStatus.NoSuchGroup));

    [Fact]
    public void Moved_is_a_valid_reply_only_to_operations_addressed_to_an_owner() => All.ShouldAllBe(operation =>
        operation.IsValidResult(default, PeerStatus.Moved) == operation.IsForOwner());

    [Fact]
    public void NeedsSequence_is_never_a_valid_reply() =>
        All.ShouldAllBe(operation => !operation.IsValidResult(default, PeerStatus.NeedsSequence));

    [Fact]
    public void Every_status_that_counts_as_applied_is_a_valid_reply()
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
    internal void An_operation_that_owners_send_to_others_is_not_routed_to_owners(PeerOperation operation) =>
        operation.IsForOwner().ShouldBeFalse();
}
