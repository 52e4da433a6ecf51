using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Tests.Http.Limits;

public sealed class ConnectionQueueTests
{
    private readonly List<string> _ended = [];

    [Fact]
    public void Enter_BeyondTheCapacity_EndsWhoWaitedLongest()
    {
        var queue = new ClientConnectionLimiter(2);
        Enter(queue, "first");
        Enter(queue, "second");

        Enter(queue, "third").ShouldNotBeNull();

        _ended.ShouldBe(["first"]);
        queue.Count.ShouldBe(2);
        queue.Evicted.ShouldBe(1);
        queue.Refused.ShouldBe(0);
    }

    [Fact]
    public void Enter_WhileTheLongestIsServed_EndsTheNext()
    {
        var queue = new ClientConnectionLimiter(2);
        Enter(queue, "first")!.MarkActive();
        Enter(queue, "second");

        Enter(queue, "third");

        _ended.ShouldBe(["second"]);
    }

    [Fact]
    public void Wait_AfterServing_StandsAtTheEnd()
    {
        var queue = new ClientConnectionLimiter(2);
        ClientConnectionLimiter.Permit first = Enter(queue, "first")!;
        Enter(queue, "second");
        first.MarkActive();
        first.MarkIdle();

        Enter(queue, "third");
        Enter(queue, "fourth");

        _ended.ShouldBe(["second", "first"]);
    }

    [Fact]
    public void Enter_WhileAllAreServed_IsRefused()
    {
        var queue = new ClientConnectionLimiter(1);
        Enter(queue, "first")!.MarkActive();

        Enter(queue, "second").ShouldBeNull();

        _ended.ShouldBeEmpty();
        queue.Refused.ShouldBe(1);
        queue.Count.ShouldBe(1);
    }

    [Fact]
    public void Dispose_ByWhoeverEndsFirst_CountsOnce()
    {
        var queue = new ClientConnectionLimiter(1);
        ClientConnectionLimiter.Permit first = Enter(queue, "first")!;
        ClientConnectionLimiter.Permit second = Enter(queue, "second")!;

        first.MarkIdle();
        first.Dispose();
        queue.Count.ShouldBe(1);
        second.Dispose();
        second.Dispose();

        queue.Count.ShouldBe(0);
    }

    private ClientConnectionLimiter.Permit? Enter(ClientConnectionLimiter queue, string name) =>
        queue.TryAcquire(() => _ended.Add(name));
}
