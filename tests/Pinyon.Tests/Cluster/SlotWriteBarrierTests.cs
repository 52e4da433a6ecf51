using Pinyon.Placement;
using Pinyon.Views.Slots;

namespace Pinyon.Tests.Cluster;

/// <summary>A change of view waits for the writes that began before it, and for no others.</summary>
public sealed class SlotWriteBarrierTests
{
    private const int Slot = 7;

    private static readonly SlotSet Moved = SlotSet.All.Where(slot => slot == Slot);

    private readonly SlotWriteBarrier _barrier = new();

    [Fact]
    public void A_drain_completes_immediately_when_no_write_is_in_flight() =>
        _barrier.DrainAsync(Moved).IsCompletedSuccessfully.ShouldBeTrue();

    [Fact]
    public void Draining_no_slots_completes_immediately_despite_writes_in_flight()
    {
        _barrier.Enter(Slot);

        _barrier.DrainAsync(SlotSet.Empty).IsCompletedSuccessfully.ShouldBeTrue();
    }

    [Fact]
    public async Task A_drain_waits_for_all_writes_that_entered_earlier()
    {
        int first = _barrier.Enter(Slot);
        int second = _barrier.Enter(Slot);

        Task closed = _barrier.DrainAsync(Moved);

        closed.IsCompleted.ShouldBeFalse();
        _barrier.Exit(Slot, first);
        closed.IsCompleted.ShouldBeFalse();
        _barrier.Exit(Slot, second);
        await closed;
    }

    [Fact]
    public async Task A_drain_does_not_wait_for_writes_that_enter_later()
    {
        int before = _barrier.Enter(Slot);
        Task closed = _barrier.DrainAsync(Moved);
        int after = _barrier.Enter(Slot);

        _barrier.Exit(Slot, before);

        await closed;
        _barrier.Exit(Slot, after);
    }

    [Fact]
    public async Task A_second_drain_waits_for_writes_that_entered_after_the_first()
    {
        await _barrier.DrainAsync(Moved);
        int epoch = _barrier.Enter(Slot);

        Task closed = _barrier.DrainAsync(Moved);

        closed.IsCompleted.ShouldBeFalse();
        _barrier.Exit(Slot, epoch);
        await closed;
    }

    [Fact]
    public void A_drain_does_not_wait_for_writes_to_other_slots()
    {
        int epoch = _barrier.Enter(Slot + 1);

        _barrier.DrainAsync(Moved).IsCompletedSuccessfully.ShouldBeTrue();

        _barrier.Exit(Slot + 1, epoch);
    }

    [Fact]
    public async Task A_drain_always_completes_and_never_misses_a_concurrent_write()
    {
        // A view is a number here, and each write records the view that it saw. When a change completes, no write that
        // saw an earlier view may still be inside the barrier. Each writer publishes its write's view in its own array
        // element, or 0 between writes.
        const int Writers = 3;
        const int Changes = 5_000;
        long view = 1;
        var seen = new long[Writers * 16];
        using var ended = new CancellationTokenSource();
        Task[] writers = [.. Enumerable.Range(0, Writers).Select(writer => Task.Factory.StartNew(
            () => WriteUntil(ended.Token, ref seen[writer * 16]), TaskCreationOptions.LongRunning))];

        for (int change = 0; change < Changes; change++)
        {
            long now = Interlocked.Increment(ref view);
            await _barrier.DrainAsync(Moved).WaitAsync(TimeSpan.FromSeconds(30), TestContext.Current.CancellationToken);
            for (int writer = 0; writer < Writers; writer++)
            {
                long inside = Volatile.Read(ref seen[writer * 16]);
                (inside == 0 || inside >= now).ShouldBeTrue($"change {change}: a write of view {inside} of {now}");
            }
        }

        await ended.CancelAsync();
        await Task.WhenAll(writers);

        void WriteUntil(CancellationToken end, ref long index)
        {
            while (!end.IsCancellationRequested)
            {
                int epoch = _barrier.Enter(Slot);
                Volatile.Write(ref index, Interlocked.Read(ref view));
                Volatile.Write(ref index, 0);
                _barrier.Exit(Slot, epoch);
            }
        }
    }
}
