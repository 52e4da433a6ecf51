using Pinyon.Peering.Port;

namespace Pinyon.Peering.Tests.Port;

public sealed class BulkCallLimiterTests
{
    [Fact]
    public void HasPermit_WhenAllPermitsAreTaken_LeavesNewConnectionsTheirFairShare()
    {
        var places = new BulkCallLimiter(100);
        using BulkCallLimiter.ConnectionQuota greedy = places.AddConnection();
        TakeAll(greedy).ShouldBe(100);

        using BulkCallLimiter.ConnectionQuota late = places.AddConnection();

        (TakeAll(greedy), TakeAll(late)).ShouldBe((0, 50));
    }

    [Fact]
    public async Task Wait_ForAPermit_CompletesWhenACallOfTheConnectionCompletes()
    {
        using BulkCallLimiter.ConnectionQuota one = new BulkCallLimiter(100).AddConnection();
        TakeAll(one);
        Task waiting = one.WaitAsync().AsTask();
        waiting.IsCompleted.ShouldBeFalse();

        one.Release();

        await waiting;
    }

    private static int TakeAll(BulkCallLimiter.ConnectionQuota part)
    {
        int count = 0;
        for (; part.HasPermit; count++) part.Acquire();
        return count;
    }
}
