using Pinyon.Server.Grpc.Calls;

namespace Pinyon.Server.Tests.Grpc;

public sealed class Http2CallLimiterTests
{
    [Fact]
    public void A_new_connection_gets_its_fair_share_even_when_all_permits_are_taken()
    {
        var places = new Http2CallLimiter(100);
        using Http2CallLimiter.ConnectionQuota greedy = places.AddConnection();
        TakeAll(greedy).ShouldBe(100);

        using Http2CallLimiter.ConnectionQuota late = places.AddConnection();

        (TakeAll(greedy), TakeAll(late)).ShouldBe((0, 50));
    }

    [Fact]
    public async Task A_wait_for_a_permit_ends_when_a_call_on_the_same_connection_completes()
    {
        using Http2CallLimiter.ConnectionQuota one = new Http2CallLimiter(100).AddConnection();
        TakeAll(one);
        Task waiting = one.WaitAsync().AsTask();
        waiting.IsCompleted.ShouldBeFalse();

        one.Release();

        await waiting;
    }

    private static int TakeAll(Http2CallLimiter.ConnectionQuota part)
    {
        int count = 0;
        for (; part.HasPermit; count++) part.Acquire();
        return count;
    }
}
