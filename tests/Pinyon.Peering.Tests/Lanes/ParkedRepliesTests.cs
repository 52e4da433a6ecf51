using Pinyon.Peering.Lanes.Serving;
using Pinyon.Peers;
using Pinyon.Peers.Budget;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Lanes;

public sealed class ParkedRepliesTests : IDisposable
{
    private const int Length = 100_000;

    private readonly ManualTimeProvider _time = new();
    private readonly MessageBudget _budget;
    private readonly ParkedReplies _parked;

    public ParkedRepliesTests()
    {
        _budget = new MessageBudget(1 << 30, _time);
        _parked = new ParkedReplies(_time);
    }

    public void Dispose() => _parked.Dispose();

    [Fact]
    public void Take_ByItsTicket_ReturnsTheReplyOnceWithItsShare()
    {
        PeerReply one = Make(1);
        PeerReply two = Make(2);
        ulong first = _parked.Park(one, this);
        ulong second = _parked.Park(two, this);

        _parked.Take(second).ShouldBeSameAs(two);
        _parked.Take(second).ShouldBeNull();
        _parked.Take(first).ShouldBeSameAs(one);

        _budget.Statistics.Bytes.ShouldBe(2 * Length);
    }

    [Fact]
    public void Park_RepliesThatNobodyFetches_AreDroppedEachAfterItsTime()
    {
        ulong first = _parked.Park(Make(1), this);
        _time.Advance(TimeSpan.FromSeconds(3));
        ulong second = _parked.Park(Make(2), this);

        _time.Advance(TimeSpan.FromSeconds(2.1));

        _parked.Take(first).ShouldBeNull();
        _budget.Statistics.Bytes.ShouldBe(Length);
        _time.Advance(TimeSpan.FromSeconds(3));
        _parked.Take(second).ShouldBeNull();
        _budget.Statistics.Bytes.ShouldBe(0);
        _time.PendingTimers.ShouldBe(0);
    }

    [Fact]
    public void Park_WithoutAPlace_IsRefusedAndHoldsNothing()
    {
        for (int i = 0; i < ParkedReplies.MaxCount; i++) _parked.Park(new PeerReply(1, 2, []), this).ShouldNotBe(0UL);

        _parked.Park(Make(1), this).ShouldBe(0UL);

        _budget.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public void Park_WithoutAPlace_TakesItFromTheLaneThatHasMost()
    {
        ulong[] hoarded =
            [.. Enumerable.Range(0, ParkedReplies.MaxCount).Select(_ => _parked.Park(Make(1), "hoarder"))];

        ulong[] others = [.. Enumerable.Range(0, 10).Select(i => _parked.Park(Make(2), $"lane{i % 3}"))];

        others.ShouldAllBe(ticket => _parked.Take(ticket) != null);
        hoarded.Count(ticket => _parked.Take(ticket) is not null).ShouldBe(ParkedReplies.MaxCount - 10);
        hoarded[..10].ShouldAllBe(ticket => _parked.Take(ticket) == null);
    }

    [Fact]
    public void Dispose_WithReplies_DropsThemAndWhatComesLater()
    {
        ulong ticket = _parked.Park(Make(1), this);

        _parked.Dispose();

        _parked.Take(ticket).ShouldBeNull();
        _parked.Park(Make(2), this).ShouldBe(0UL);
        _budget.Statistics.Bytes.ShouldBe(0);
    }

    private PeerReply Make(ulong ring) => new(ring, 2, []) { Share = _budget.TryEnter(Length)! };
}
