using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Bulk;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Bulk;

public sealed class BulkOverloadTests
{
    private const int Length = 1 << 20;

    // Otherwise each transfer in a standing queue starts just before its deadline, and none completes.
    [Fact]
    public async Task Transfer_ThatWaitsForTheBudget_IsRejectedWhileAThirdOfItsTimeIsLeft()
    {
        var time = new ManualTimeProvider();
        var budget = new MessageBudget(Length, time);
        using BudgetReservation? all = budget.TryReserve(Length);
        using var timeouts = new BulkCallTimeouts(time, TimeSpan.FromSeconds(3), CancellationToken.None);
        Task waiting = timeouts.ReserveAsync(budget, Length, timeouts.Remaining).AsTask();

        time.Advance(TimeSpan.FromSeconds(2));

        Task rejection = waiting.WaitAsync(TimeSpan.FromSeconds(5), TestContext.Current.CancellationToken);
        (await Should.ThrowAsync<PeerException>(rejection)).Failure.ShouldBe(PeerFailure.Busy);
    }
}
