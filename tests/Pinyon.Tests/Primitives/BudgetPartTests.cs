using Microsoft.Extensions.Time.Testing;

namespace Pinyon.Tests.Primitives;

/// <summary>Tests two parts that are each guaranteed a quarter of their parent, and may use 70 % of it.</summary>
public sealed class BudgetPartTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly MemoryBudget _first;
    private readonly MemoryBudget _second;

    public BudgetPartTests()
    {
        var time = new FakeTimeProvider();
        var parent = new MemoryBudget(100);
        _first = new MemoryBudget(70, time, parent, share: 0.25);
        _second = new MemoryBudget(70, time, parent, share: 0.25);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public void A_part_can_borrow_only_up_to_its_own_maximum_and_the_total_budget()
    {
        _first.TryReserve(71).ShouldBeFalse();
        _first.TryReserve(70).ShouldBeTrue();

        _second.TryReserve(31).ShouldBeFalse();
        _second.TryReserve(30).ShouldBeTrue();
    }

    [Fact]
    public void In_an_overdrawn_budget_only_a_sole_caller_may_exceed_the_guarantee_of_a_part()
    {
        _first.Reserve(200);

        _second.TryReserve(25).ShouldBeTrue();
        _second.TryReserve(1).ShouldBeFalse();
        _second.TryReserveAlone(1, heldBytes: 24).ShouldBeFalse();
        _second.TryReserveAlone(46, heldBytes: 25).ShouldBeFalse();
        _second.TryReserveAlone(45, heldBytes: 25).ShouldBeTrue();
    }

    [Fact]
    public async Task A_part_serves_its_waiters_in_turn_while_another_holds_the_whole_budget()
    {
        _first.Reserve(100);
        Task<bool>[] waits = [.. Enumerable.Range(0, 3).Select(_ => _second.WaitAsync(30, Second, Token).AsTask())];

        foreach (Task<bool> wait in waits)
        {
            _second.UsedBytes.ShouldBe(30);
            (await wait).ShouldBeTrue();
            _second.Release(30);
        }
    }

    [Fact]
    public async Task Releasing_borrowed_memory_wakes_the_waiters_of_another_part()
    {
        _first.Reserve(70);
        _second.Reserve(30);
        Task<bool> wait = _second.WaitAsync(10, Second, Token).AsTask();
        int notifications = 0;
        _second.NotifyOnRelease(() => notifications++);

        _first.Release(10);
        _first.Release(10);

        notifications.ShouldBe(1);
        _second.UsedBytes.ShouldBe(40);
        (await wait).ShouldBeTrue();
    }

    [Fact]
    public void Parts_used_by_many_threads_never_exceed_the_total_budget()
    {
        long total = 0;

        Parallel.For(0, 200_000, i =>
        {
            MemoryBudget part = i % 2 == 0 ? _first : _second;
            int bytes = i % 71;
            if (!part.TryReserve(bytes)) return;
            Interlocked.Add(ref total, bytes).ShouldBeLessThanOrEqualTo(100);
            Interlocked.Add(ref total, -bytes);
            part.Release(bytes);
        });

        (_first.UsedBytes + _second.UsedBytes).ShouldBe(0);
    }
}
