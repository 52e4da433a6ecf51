using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Tests.Http.Limits;

public sealed class ClientConnectionLimiterTests
{
    private readonly List<string> _closed = [];

    [Fact]
    public void TryAcquire_BeyondTheCapacity_ClosesTheLongestIdleConnection()
    {
        var queue = new ClientConnectionLimiter(2);
        Acquire(queue, "first");
        Acquire(queue, "second");

        Acquire(queue, "third").ShouldNotBeNull();

        _closed.ShouldBe(["first"]);
        queue.Count.ShouldBe(2);
        queue.Evicted.ShouldBe(1);
        queue.Rejected.ShouldBe(0);
    }

    [Fact]
    public void TryAcquire_WhileTheOldestIsBusy_ClosesTheNext()
    {
        var queue = new ClientConnectionLimiter(2);
        Acquire(queue, "first")!.MarkActive();
        Acquire(queue, "second");

        Acquire(queue, "third");

        _closed.ShouldBe(["second"]);
    }

    [Fact]
    public void Wait_AfterServing_MovesToTheEndOfTheQueue()
    {
        var queue = new ClientConnectionLimiter(2);
        ClientConnectionLimiter.Permit first = Acquire(queue, "first")!;
        Acquire(queue, "second");
        first.MarkActive();
        first.MarkIdle();

        Acquire(queue, "third");
        Acquire(queue, "fourth");

        _closed.ShouldBe(["second", "first"]);
    }

    [Fact]
    public void TryAcquire_WhileAllAreServed_IsRefused()
    {
        var queue = new ClientConnectionLimiter(1);
        Acquire(queue, "first")!.MarkActive();

        Acquire(queue, "second").ShouldBeNull();

        _closed.ShouldBeEmpty();
        queue.Rejected.ShouldBe(1);
        queue.Count.ShouldBe(1);
    }

    [Fact]
    public void Dispose_ByWhoeverEndsFirst_CountsOnce()
    {
        var queue = new ClientConnectionLimiter(1);
        ClientConnectionLimiter.Permit first = Acquire(queue, "first")!;
        ClientConnectionLimiter.Permit second = Acquire(queue, "second")!;

        first.MarkIdle();
        first.Dispose();
        queue.Count.ShouldBe(1);
        second.Dispose();
        second.Dispose();

        queue.Count.ShouldBe(0);
    }

    private ClientConnectionLimiter.Permit? Acquire(ClientConnectionLimiter queue, string name) =>
        queue.TryAcquire(() => _closed.Add(name));
}
