using Microsoft.Extensions.Time.Testing;

namespace Pinyon.Tests.Primitives;

/// <summary>
/// Tests, in virtual time, the order in which the message budget is granted and that it is always released.
/// </summary>
public sealed class MemoryBudgetTests
{
    private const long Capacity = 1 << 20;
    private const long Half = Capacity / 2;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly FakeTimeProvider _time = new();
    private readonly MemoryBudget _budget;

    public MemoryBudgetTests() => _budget = new MemoryBudget(Capacity, _time);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_reservation_succeeds_immediately_while_the_budget_has_room()
    {
        using BudgetReservation first = (await ReserveAsync(Half)).ShouldNotBeNull();
        using BudgetReservation second = (await ReserveAsync(Half)).ShouldNotBeNull();

        _budget.ReserveNow(Half).ShouldBeNull();
        _budget.Statistics.ShouldBe(new BudgetStatistics { Bytes = Capacity, PeakBytes = Capacity });
    }

    [Fact]
    public async Task A_small_reservation_is_neither_counted_nor_delayed()
    {
        using BudgetReservation all = (await ReserveAsync(Capacity)).ShouldNotBeNull();
        Task<BudgetReservation?> large = ReserveAsync(MemoryBudget.MaxUncountedBytes + 1);

        (await ReserveAsync(MemoryBudget.MaxUncountedBytes)).ShouldBe(BudgetReservation.None);

        large.IsCompleted.ShouldBeFalse();
        _budget.Statistics.Bytes.ShouldBe(Capacity);
    }

    [Fact]
    public async Task Waiters_for_an_exhausted_budget_are_served_in_arrival_order()
    {
        BudgetReservation holder = (await ReserveAsync(Half + 1)).ShouldNotBeNull();
        Task<BudgetReservation?> large = ReserveAsync(Capacity);
        Task<BudgetReservation?> small = ReserveAsync(MemoryBudget.MaxUncountedBytes + 1);

        // This reservation fits, but must not overtake the waiters.
        _budget.ReserveNow(MemoryBudget.MaxUncountedBytes + 1).ShouldBeNull();

        holder.Dispose();

        BudgetReservation first = (await large).ShouldNotBeNull();
        small.IsCompleted.ShouldBeFalse();
        first.Dispose();
        (await small).ShouldNotBeNull().Dispose();
        _budget.Statistics.ShouldBe(new BudgetStatistics { PeakBytes = Capacity, Waited = 2 });
    }

    [Fact]
    public async Task A_reservation_larger_than_the_budget_is_granted_only_alone()
    {
        BudgetReservation some = (await ReserveAsync(Half)).ShouldNotBeNull();
        Task<BudgetReservation?> giant = ReserveAsync(3 * Capacity);
        giant.IsCompleted.ShouldBeFalse();

        some.Dispose();

        using BudgetReservation share = (await giant).ShouldNotBeNull();
        _budget.ReserveNow(MemoryBudget.MaxUncountedBytes + 1).ShouldBeNull();
    }

    [Fact]
    public async Task An_exhausted_budget_cancels_the_longest_stalled_reservations_first()
    {
        List<int> givenUp = [];
        BudgetReservation[] slow =
            [.. Enumerable.Range(0, 4).Select(_ => _budget.ReserveNow(Half / 2).ShouldNotBeNull())];
        for (int i = 0; i < slow.Length; i++)
        {
            int number = i;
            slow[i].MarkStalled(() =>
            {
                givenUp.Add(number);
                slow[number].Dispose();
            });
        }

        slow[0].MarkProgressing();
        _time.Advance(10 * Second);
        givenUp.ShouldBeEmpty(); // nothing is cancelled while the budget fits all messages
        Task<BudgetReservation?> waiting = ReserveAsync(Half);
        _time.Advance(Second);

        (await waiting).ShouldNotBeNull();
        givenUp.ShouldBe([1, 2]);
    }

    [Fact]
    public async Task A_wait_for_an_exhausted_budget_fails_exactly_at_the_timeout()
    {
        using BudgetReservation all = (await ReserveAsync(Capacity)).ShouldNotBeNull();
        Task<BudgetReservation?> waiting = ReserveAsync(Half);

        _time.Advance(0.9 * Second);
        waiting.IsCompleted.ShouldBeFalse();
        _time.Advance(0.1 * Second);

        (await waiting).ShouldBeNull();
        _budget.Statistics.ShouldBe(
            new BudgetStatistics { Bytes = Capacity, PeakBytes = Capacity, Waited = 1, Rejected = 1 });
    }

    [Fact]
    public async Task A_reservation_with_zero_timeout_fails_at_once_on_an_exhausted_budget()
    {
        using BudgetReservation all = (await ReserveAsync(Capacity)).ShouldNotBeNull();

        (await _budget.ReserveAsync(Half, TimeSpan.Zero, Token)).ShouldBeNull();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_next_waiter_is_served_when_the_first_cancels_or_times_out(bool isCancelled)
    {
        using BudgetReservation half = (await ReserveAsync(Half)).ShouldNotBeNull();
        using var leaving = new CancellationTokenSource();
        Task<BudgetReservation?> giant = _budget.ReserveAsync(Capacity, Second, leaving.Token).AsTask();
        Task<BudgetReservation?> next = _budget.ReserveAsync(Half, 10 * Second, Token).AsTask();

        if (isCancelled)
        {
            await leaving.CancelAsync();
            await Should.ThrowAsync<OperationCanceledException>(giant);
        }
        else
        {
            _time.Advance(Second);
            (await giant).ShouldBeNull();
        }

        using BudgetReservation share = (await next).ShouldNotBeNull();
        _budget.Statistics.Waiting.ShouldBe(0);
    }

    [Fact]
    public async Task A_request_that_is_already_cancelled_reserves_nothing()
    {
        await Should.ThrowAsync<OperationCanceledException>(
            async () => await _budget.ReserveAsync(Half, Second, new CancellationToken(canceled: true)));

        _budget.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public async Task A_reservation_that_is_disposed_twice_is_released_only_once()
    {
        BudgetReservation first = (await ReserveAsync(Half)).ShouldNotBeNull();
        using BudgetReservation second = (await ReserveAsync(Half)).ShouldNotBeNull();

        first.Dispose();
        first.Dispose();

        _budget.Statistics.Bytes.ShouldBe(Half);
    }

    [Fact]
    public async Task Shrinking_a_reservation_frees_memory_for_waiters()
    {
        using BudgetReservation share = (await ReserveAsync(Capacity)).ShouldNotBeNull();
        Task<BudgetReservation?> waiting = ReserveAsync(Half);

        share.ShrinkTo(Half);

        using BudgetReservation other = (await waiting).ShouldNotBeNull();
        share.ShrinkTo(Capacity);   // it never grows
        _budget.Statistics.Bytes.ShouldBe(Capacity);
    }

    [Fact]
    public async Task A_transferred_reservation_is_released_only_by_its_new_owner()
    {
        BudgetReservation share = (await ReserveAsync(Half)).ShouldNotBeNull();

        BudgetReservation moved = share.Transfer();
        share.Dispose();
        _budget.Statistics.Bytes.ShouldBe(Half);
        moved.Dispose();

        _budget.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public async Task Concurrent_reservations_neither_exceed_the_budget_nor_leak_memory()
    {
        var budget = new MemoryBudget(Capacity, TimeProvider.System);

        await Task.WhenAll(Enumerable.Range(0, 8).Select(seed => Task.Run(() => UseAsync(budget, seed), Token)));

        BudgetStatistics left = budget.Statistics;
        (left.Bytes, left.Waiting).ShouldBe((0, 0));
        left.PeakBytes.ShouldBeInRange(1, Capacity);
    }

    // Half of the reservations are cancelled while others are released, so that the two sometimes race.
    private static async Task UseAsync(MemoryBudget budget, int seed)
    {
        var random = new Random(seed);
        for (int i = 0; i < 2_000; i++)
        {
            using var leaving = new CancellationTokenSource();
            long bytes = random.NextInt64(MemoryBudget.MaxUncountedBytes + 1, Capacity + 1);
            Task<BudgetReservation?> entering =
                budget.ReserveAsync(bytes, TimeSpan.FromSeconds(30), leaving.Token).AsTask();
            if (random.Next(2) == 0)
            {
                await leaving.CancelAsync();
            }

            try
            {
                using BudgetReservation? share = await entering;
                await Task.Yield();
            }
            catch (OperationCanceledException)
            {
                // This reservation was cancelled on purpose.
            }
        }
    }

    private Task<BudgetReservation?> ReserveAsync(long bytes) => _budget.ReserveAsync(bytes, Second, Token).AsTask();
}
