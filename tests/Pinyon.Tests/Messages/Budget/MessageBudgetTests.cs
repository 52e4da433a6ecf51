using Microsoft.Extensions.Time.Testing;
using Pinyon.Messages.Budget;

namespace Pinyon.Tests.Messages.Budget;

/// <summary>
/// Tests, in virtual time, the order in which the message budget is granted and that it is always released.
/// </summary>
public sealed class MessageBudgetTests
{
    private const long Capacity = 1 << 20;
    private const long Half = Capacity / 2;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly FakeTimeProvider _time = new();
    private readonly MessageBudget _room;

    public MessageBudgetTests() => _room = new MessageBudget(Capacity, _time);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Enter_WhileThereIsRoom_IsLetInAtOnce()
    {
        using BudgetReservation first = (await EnterAsync(Half)).ShouldNotBeNull();
        using BudgetReservation second = (await EnterAsync(Half)).ShouldNotBeNull();

        _room.TryReserve(Half).ShouldBeNull();
        _room.Statistics.ShouldBe(new BudgetStatistics { Bytes = Capacity, PeakBytes = Capacity });
    }

    [Fact]
    public async Task Enter_SmallMessage_IsNeitherCountedNorHeldUp()
    {
        using BudgetReservation all = (await EnterAsync(Capacity)).ShouldNotBeNull();
        Task<BudgetReservation?> large = EnterAsync(MessageBudget.MaxUncountedBytes + 1);

        (await EnterAsync(MessageBudget.MaxUncountedBytes)).ShouldBe(BudgetReservation.None);

        large.IsCompleted.ShouldBeFalse();
        _room.Statistics.Bytes.ShouldBe(Capacity);
    }

    [Fact]
    public async Task Enter_NoRoom_FirstComeFirstServedAndNobodyOvertakes()
    {
        BudgetReservation holder = (await EnterAsync(Half + 1)).ShouldNotBeNull();
        Task<BudgetReservation?> large = EnterAsync(Capacity);
        Task<BudgetReservation?> small = EnterAsync(MessageBudget.MaxUncountedBytes + 1);
        _room.TryReserve(MessageBudget.MaxUncountedBytes + 1).ShouldBeNull(); // fits, but must not overtake the waiters

        holder.Dispose();

        BudgetReservation first = (await large).ShouldNotBeNull();
        small.IsCompleted.ShouldBeFalse();
        first.Dispose();
        (await small).ShouldNotBeNull().Dispose();
        _room.Statistics.ShouldBe(new BudgetStatistics { PeakBytes = Capacity, Waited = 2 });
    }

    [Fact]
    public async Task Enter_LongerThanTheRoom_GoesAlone()
    {
        BudgetReservation some = (await EnterAsync(Half)).ShouldNotBeNull();
        Task<BudgetReservation?> giant = EnterAsync(3 * Capacity);
        giant.IsCompleted.ShouldBeFalse();

        some.Dispose();

        using BudgetReservation share = (await giant).ShouldNotBeNull();
        _room.TryReserve(MessageBudget.MaxUncountedBytes + 1).ShouldBeNull();
    }

    [Fact]
    public async Task Enter_NoRoom_EndsMessagesThatStandStillTheLongestFirst()
    {
        List<int> givenUp = [];
        BudgetReservation[] slow =
            [.. Enumerable.Range(0, 4).Select(_ => _room.TryReserve(Half / 2).ShouldNotBeNull())];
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
        Task<BudgetReservation?> waiting = EnterAsync(Half);
        _time.Advance(Second);

        (await waiting).ShouldNotBeNull();
        givenUp.ShouldBe([1, 2]);
    }

    [Fact]
    public async Task Enter_NoRoomInTime_IsRefusedThenAndNoSooner()
    {
        using BudgetReservation all = (await EnterAsync(Capacity)).ShouldNotBeNull();
        Task<BudgetReservation?> waiting = EnterAsync(Half);

        _time.Advance(0.9 * Second);
        waiting.IsCompleted.ShouldBeFalse();
        _time.Advance(0.1 * Second);

        (await waiting).ShouldBeNull();
        _room.Statistics.ShouldBe(
            new BudgetStatistics { Bytes = Capacity, PeakBytes = Capacity, Waited = 1, Refused = 1 });
    }

    [Fact]
    public async Task Enter_WithoutPatience_IsRefusedAtOnce()
    {
        using BudgetReservation all = (await EnterAsync(Capacity)).ShouldNotBeNull();

        (await _room.ReserveAsync(Half, TimeSpan.Zero, Token)).ShouldBeNull();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Enter_TheFirstGivesUp_LetsTheNextIn(bool isCancelled)
    {
        using BudgetReservation half = (await EnterAsync(Half)).ShouldNotBeNull();
        using var leaving = new CancellationTokenSource();
        Task<BudgetReservation?> giant = _room.ReserveAsync(Capacity, Second, leaving.Token).AsTask();
        Task<BudgetReservation?> next = _room.ReserveAsync(Half, 10 * Second, Token).AsTask();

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
        _room.Statistics.Waiting.ShouldBe(0);
    }

    [Fact]
    public async Task Enter_WhoHasLeftAlready_TakesNothing()
    {
        await Should.ThrowAsync<OperationCanceledException>(
            async () => await _room.ReserveAsync(Half, Second, new CancellationToken(canceled: true)));

        _room.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public async Task Share_DisposedTwice_GivesBackOnce()
    {
        BudgetReservation first = (await EnterAsync(Half)).ShouldNotBeNull();
        using BudgetReservation second = (await EnterAsync(Half)).ShouldNotBeNull();

        first.Dispose();
        first.Dispose();

        _room.Statistics.Bytes.ShouldBe(Half);
    }

    [Fact]
    public async Task Share_Shrunk_LetsOthersIn()
    {
        using BudgetReservation share = (await EnterAsync(Capacity)).ShouldNotBeNull();
        Task<BudgetReservation?> waiting = EnterAsync(Half);

        share.ShrinkTo(Half);

        using BudgetReservation other = (await waiting).ShouldNotBeNull();
        share.ShrinkTo(Capacity);   // it never grows
        _room.Statistics.Bytes.ShouldBe(Capacity);
    }

    [Fact]
    public async Task Share_Moved_IsTheOthersToGiveBack()
    {
        BudgetReservation share = (await EnterAsync(Half)).ShouldNotBeNull();

        BudgetReservation moved = share.Transfer();
        share.Dispose();
        _room.Statistics.Bytes.ShouldBe(Half);
        moved.Dispose();

        _room.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public async Task Enter_ManyThreadsThatLeaveAndGiveUp_StayWithinAndLeaveNothing()
    {
        var room = new MessageBudget(Capacity, TimeProvider.System);

        await Task.WhenAll(Enumerable.Range(0, 8).Select(seed => Task.Run(() => UseAsync(room, seed), Token)));

        BudgetStatistics left = room.Statistics;
        (left.Bytes, left.Waiting).ShouldBe((0, 0));
        left.PeakBytes.ShouldBeInRange(1, Capacity);
    }

    // Half of the reservations are cancelled while others are released, so that the two sometimes race.
    private static async Task UseAsync(MessageBudget room, int seed)
    {
        var random = new Random(seed);
        for (int i = 0; i < 2_000; i++)
        {
            using var leaving = new CancellationTokenSource();
            long bytes = random.NextInt64(MessageBudget.MaxUncountedBytes + 1, Capacity + 1);
            Task<BudgetReservation?> entering =
                room.ReserveAsync(bytes, TimeSpan.FromSeconds(30), leaving.Token).AsTask();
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

    private Task<BudgetReservation?> EnterAsync(long bytes) => _room.ReserveAsync(bytes, Second, Token).AsTask();
}
