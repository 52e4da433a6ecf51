using Pinyon.Timing;

namespace Pinyon.Tests.Timing;

public sealed class FifoLimiterTests
{
    private readonly List<int> _inside = [];

    [Fact]
    public void Limiter_WithLimitedPermits_AdmitsWaitersInOrder()
    {
        var limiter = new FifoLimiter(2);
        LinkedListNode<Action>[] permits =
            [.. Enumerable.Range(0, 6).Select(i => new LinkedListNode<Action>(() => _inside.Add(i)))];
        Array.ForEach(permits, limiter.Acquire);
        _inside.ShouldBe([0, 1]);

        limiter.Release();
        _inside.ShouldBe([0, 1, 2]);

        limiter.TryCancelWait(permits[3]).ShouldBeTrue();
        limiter.TryCancelWait(permits[0]).ShouldBeFalse();
        limiter.Release();
        _inside.ShouldBe([0, 1, 2, 4]);

        limiter.Release();
        limiter.Release();
        _inside.ShouldBe([0, 1, 2, 4, 5]);

        limiter.Release();
        _inside.Clear();
        Array.ForEach(permits, limiter.Acquire);
        _inside.ShouldBe([0, 1]);
    }
}
