using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Connections;

public sealed class DeferredReplyStoreTests : IDisposable
{
    private const int Length = 100_000;

    private readonly ManualTimeProvider _time = new();
    private readonly MessageBudget _budget;
    private readonly DeferredReplyStore _store;

    public DeferredReplyStoreTests()
    {
        _budget = new MessageBudget(1 << 30, _time);
        _store = new DeferredReplyStore(_time);
    }

    public void Dispose() => _store.Dispose();

    [Fact]
    public void Remove_ByReplyId_ReturnsTheReplyOnceWithItsReservation()
    {
        PeerReply one = Make(1);
        PeerReply two = Make(2);
        ulong first = _store.Add(one, this);
        ulong second = _store.Add(two, this);

        _store.Remove(second).ShouldBeSameAs(two);
        _store.Remove(second).ShouldBeNull();
        _store.Remove(first).ShouldBeSameAs(one);

        _budget.Statistics.Bytes.ShouldBe(2 * Length);
    }

    [Fact]
    public void Add_RepliesThatNobodyFetches_AreEachDroppedAfterTheFetchTimeout()
    {
        ulong first = _store.Add(Make(1), this);
        _time.Advance(TimeSpan.FromSeconds(3));
        ulong second = _store.Add(Make(2), this);

        _time.Advance(TimeSpan.FromSeconds(2.1));

        _store.Remove(first).ShouldBeNull();
        _budget.Statistics.Bytes.ShouldBe(Length);
        _time.Advance(TimeSpan.FromSeconds(3));
        _store.Remove(second).ShouldBeNull();
        _budget.Statistics.Bytes.ShouldBe(0);
        _time.PendingTimers.ShouldBe(0);
    }

    [Fact]
    public void Add_WhenFull_IsRefusedAndHoldsNothing()
    {
        for (int i = 0; i < DeferredReplyStore.MaxCount; i++)
        {
            _store.Add(new PeerReply(1, 2, []), this).ShouldNotBe(0UL);
        }

        _store.Add(Make(1), this).ShouldBe(0UL);

        _budget.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public void Add_WhenFull_EvictsFromTheConnectionWithTheMostReplies()
    {
        ulong[] hoarded =
            [.. Enumerable.Range(0, DeferredReplyStore.MaxCount).Select(_ => _store.Add(Make(1), "hoarder"))];

        ulong[] others = [.. Enumerable.Range(0, 10).Select(i => _store.Add(Make(2), $"connection{i % 3}"))];

        others.ShouldAllBe(replyId => _store.Remove(replyId) != null);
        hoarded.Count(replyId => _store.Remove(replyId) is not null).ShouldBe(DeferredReplyStore.MaxCount - 10);
        hoarded[..10].ShouldAllBe(replyId => _store.Remove(replyId) == null);
    }

    [Fact]
    public void Dispose_WithReplies_DropsThemAndWhatComesLater()
    {
        ulong replyId = _store.Add(Make(1), this);

        _store.Dispose();

        _store.Remove(replyId).ShouldBeNull();
        _store.Add(Make(2), this).ShouldBe(0UL);
        _budget.Statistics.Bytes.ShouldBe(0);
    }

    private PeerReply Make(ulong ring) => new(ring, 2, []) { Reservation = _budget.TryReserve(Length)! };
}
