using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Connections;

public sealed class ParkedRepliesTests : IDisposable
{
    private const int Length = 100_000;

    private readonly ManualTimeProvider _time = new();
    private readonly MessageBudget _budget;
    private readonly DeferredReplyStore _parked;

    public ParkedRepliesTests()
    {
        _budget = new MessageBudget(1 << 30, _time);
        _parked = new DeferredReplyStore(_time);
    }

    public void Dispose() => _parked.Dispose();

    [Fact]
    public void Take_ByItsTicket_ReturnsTheReplyOnceWithItsShare()
    {
        PeerReply one = Make(1);
        PeerReply two = Make(2);
        ulong first = _parked.Add(one, this);
        ulong second = _parked.Add(two, this);

        _parked.Remove(second).ShouldBeSameAs(two);
        _parked.Remove(second).ShouldBeNull();
        _parked.Remove(first).ShouldBeSameAs(one);

        _budget.Statistics.Bytes.ShouldBe(2 * Length);
    }

    [Fact]
    public void Park_RepliesThatNobodyFetches_AreDroppedEachAfterItsTime()
    {
        ulong first = _parked.Add(Make(1), this);
        _time.Advance(TimeSpan.FromSeconds(3));
        ulong second = _parked.Add(Make(2), this);

        _time.Advance(TimeSpan.FromSeconds(2.1));

        _parked.Remove(first).ShouldBeNull();
        _budget.Statistics.Bytes.ShouldBe(Length);
        _time.Advance(TimeSpan.FromSeconds(3));
        _parked.Remove(second).ShouldBeNull();
        _budget.Statistics.Bytes.ShouldBe(0);
        _time.PendingTimers.ShouldBe(0);
    }

    [Fact]
    public void Park_WithoutAPlace_IsRefusedAndHoldsNothing()
    {
        for (int i = 0; i < DeferredReplyStore.MaxCount; i++)
        {
            _parked.Add(new PeerReply(1, 2, []), this).ShouldNotBe(0UL);
        }

        _parked.Add(Make(1), this).ShouldBe(0UL);

        _budget.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public void Park_WithoutAPlace_TakesItFromTheLaneThatHasMost()
    {
        ulong[] hoarded =
            [.. Enumerable.Range(0, DeferredReplyStore.MaxCount).Select(_ => _parked.Add(Make(1), "hoarder"))];

        ulong[] others = [.. Enumerable.Range(0, 10).Select(i => _parked.Add(Make(2), $"lane{i % 3}"))];

        others.ShouldAllBe(ticket => _parked.Remove(ticket) != null);
        hoarded.Count(ticket => _parked.Remove(ticket) is not null).ShouldBe(DeferredReplyStore.MaxCount - 10);
        hoarded[..10].ShouldAllBe(ticket => _parked.Remove(ticket) == null);
    }

    [Fact]
    public void Dispose_WithReplies_DropsThemAndWhatComesLater()
    {
        ulong ticket = _parked.Add(Make(1), this);

        _parked.Dispose();

        _parked.Remove(ticket).ShouldBeNull();
        _parked.Add(Make(2), this).ShouldBe(0UL);
        _budget.Statistics.Bytes.ShouldBe(0);
    }

    private PeerReply Make(ulong ring) => new(ring, 2, []) { Reservation = _budget.TryReserve(Length)! };
}
