using Microsoft.Extensions.Time.Testing;
using Pinyon.Budgets;

namespace Pinyon.Tests.Budgets;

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
    public async Task Reserve_WithFreeBudget_SucceedsImmediately()
    {
        using BudgetReservation first = (await ReserveAsync(Half)).ShouldNotBeNull();
        using BudgetReservation second = (await ReserveAsync(Half)).ShouldNotBeNull();

        _budget.ReserveNow(Half).ShouldBeNull();
        _budget.Statistics.ShouldBe(new BudgetStatistics { Bytes = Capacity, PeakBytes = Capacity });
    }

    [Fact]
    public async Task Reserve_SmallMessage_IsNeitherCountedNorDelayed()
    {
        using BudgetReservation all = (await ReserveAsync(Capacity)).ShouldNotBeNull();
        Task<BudgetReservation?> large = ReserveAsync(MemoryBudget.MaxUncountedBytes + 1);

        (await ReserveAsync(MemoryBudget.MaxUncountedBytes)).ShouldBe(BudgetReservation.None);

        large.IsCompleted.ShouldBeFalse();
        _budget.Statistics.Bytes.ShouldBe(Capacity);
    }

    [Fact]
    public async Task Reserve_BudgetExhausted_ServesWaitersInOrder()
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
    public async Task Reserve_LargerThanTheCapacity_IsAdmittedAlone()
    {
        BudgetReservation some = (await ReserveAsync(Half)).ShouldNotBeNull();
        Task<BudgetReservation?> giant = ReserveAsync(3 * Capacity);
        giant.IsCompleted.ShouldBeFalse();

        some.Dispose();

        using BudgetReservation share = (await giant).ShouldNotBeNull();
        _budget.ReserveNow(MemoryBudget.MaxUncountedBytes + 1).ShouldBeNull();
    }

    [Fact]
    public async Task Reserve_BudgetExhausted_CancelsTheLongestStalledMessagesFirst()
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
    public async Task Reserve_BudgetExhausted_FailsExactlyAtTheTimeout()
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
    public async Task Reserve_WithZeroTimeout_FailsImmediately()
    {
        using BudgetReservation all = (await ReserveAsync(Capacity)).ShouldNotBeNull();

        (await _budget.ReserveAsync(Half, TimeSpan.Zero, Token)).ShouldBeNull();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Reserve_FirstWaiterCancels_AdmitsTheNext(bool isCancelled)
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
    public async Task Reserve_AlreadyCancelled_ReservesNothing()
    {
        await Should.ThrowAsync<OperationCanceledException>(
            async () => await _budget.ReserveAsync(Half, Second, new CancellationToken(canceled: true)));

        _budget.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public async Task Reservation_DisposedTwice_IsReleasedOnce()
    {
        BudgetReservation first = (await ReserveAsync(Half)).ShouldNotBeNull();
        using BudgetReservation second = (await ReserveAsync(Half)).ShouldNotBeNull();

        first.Dispose();
        first.Dispose();

        _budget.Statistics.Bytes.ShouldBe(Half);
    }

    [Fact]
    public async Task Reservation_Shrunk_AdmitsWaiters()
    {
        using BudgetReservation share = (await ReserveAsync(Capacity)).ShouldNotBeNull();
        Task<BudgetReservation?> waiting = ReserveAsync(Half);

        share.ShrinkTo(Half);

        using BudgetReservation other = (await waiting).ShouldNotBeNull();
        share.ShrinkTo(Capacity);   // it never grows
        _budget.Statistics.Bytes.ShouldBe(Capacity);
    }

    [Fact]
    public async Task Reservation_Transferred_IsReleasedByItsNewOwner()
    {
        BudgetReservation share = (await ReserveAsync(Half)).ShouldNotBeNull();

        BudgetReservation moved = share.Transfer();
        share.Dispose();
        _budget.Statistics.Bytes.ShouldBe(Half);
        moved.Dispose();

        _budget.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public async Task Reserve_ManyThreadsThatReleaseAndCancel_StayWithinTheBudgetAndLeakNothing()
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
