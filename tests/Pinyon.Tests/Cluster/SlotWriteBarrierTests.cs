using Pinyon.Cluster.Slots;
using Pinyon.Routing;

namespace Pinyon.Tests.Cluster;

/// <summary>A change of view waits for the writes that began before it, and for no others.</summary>
public sealed class SlotWriteBarrierTests
{
    private const int Slot = 7;

    private static readonly SlotSet Moved = SlotSet.All.Where(slot => slot == Slot);

    private readonly SlotWriteBarrier _barrier = new();

    [Fact]
    public void Close_WithoutWrites_CompletesImmediately() =>
        _barrier.DrainAsync(Moved).IsCompletedSuccessfully.ShouldBeTrue();

    [Fact]
    public void Close_WithoutSlots_CompletesImmediatelyDespiteWritesInFlight()
    {
        _barrier.Enter(Slot);

        _barrier.DrainAsync(SlotSet.Empty).IsCompletedSuccessfully.ShouldBeTrue();
    }

    [Fact]
    public async Task Close_WithWritesThatEnteredBefore_WaitsForTheLastOfThem()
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
    public async Task Close_WithWritesThatEnterLater_DoesNotWaitForThem()
    {
        int before = _barrier.Enter(Slot);
        Task closed = _barrier.DrainAsync(Moved);
        int after = _barrier.Enter(Slot);

        _barrier.Exit(Slot, before);

        await closed;
        _barrier.Exit(Slot, after);
    }

    [Fact]
    public async Task Close_AfterAClose_WaitsForTheWritesInBetween()
    {
        await _barrier.DrainAsync(Moved);
        int epoch = _barrier.Enter(Slot);

        Task closed = _barrier.DrainAsync(Moved);

        closed.IsCompleted.ShouldBeFalse();
        _barrier.Exit(Slot, epoch);
        await closed;
    }

    [Fact]
    public void Close_OfASlot_LeavesTheOthersAlone()
    {
        int epoch = _barrier.Enter(Slot + 1);

        _barrier.DrainAsync(Moved).IsCompletedSuccessfully.ShouldBeTrue();

        _barrier.Exit(Slot + 1, epoch);
    }

    [Fact]
    public async Task Close_UnderConcurrency_NeverMissesAWriteAndAlwaysCompletes()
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
