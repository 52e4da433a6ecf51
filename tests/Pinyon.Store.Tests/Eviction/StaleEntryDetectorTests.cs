using Pinyon.HitRates.Caches;
using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class StaleEntryDetectorTests : IDisposable
{
    private const int Capacity = 64;
    private const int LoopKeys = 16;

    private readonly FakeEntries _entries = new(2);
    private readonly LinkedQueue _queue;
    private readonly StaleEntryDetector _detector;

    public StaleEntryDetectorTests()
    {
        _queue = new LinkedQueue(_entries.Entries, "test");
        _queue.PushFront(_entries.Write(1, 1, charge: 1));
        _queue.PushFront(_entries.Write(2, 2, charge: 1));
        _detector = new StaleEntryDetector([_queue], Capacity);
    }

    [Fact]
    public void While_evicted_keys_keep_returning_only_entries_without_a_hit_are_stale()
    {
        for (int pass = 0; pass < 3; pass++) AddKeys(first: 1, LoopKeys);

        _queue.MoveToFront(FakeEntries.Reference(1));
        _detector.FindStaleEntry().ShouldBe(FakeEntries.Reference(2));
        _queue.MoveToFront(FakeEntries.Reference(2));
        _detector.FindStaleEntry().ShouldBe(0u);
    }

    [Fact]
    public void No_entry_is_stale_once_one_time_keys_replace_a_repeating_workload()
    {
        for (int pass = 0; pass < 10; pass++) AddKeys(first: 1, LoopKeys);
        _detector.FindStaleEntry().ShouldNotBe(0u);

        AddKeys(first: 1000, LoopKeys);

        _detector.FindStaleEntry().ShouldBe(0u);
    }

    [Fact]
    public void Removing_and_adding_the_same_keys_makes_no_entry_stale()
    {
        for (int pass = 0; pass < 10; pass++)
        {
            AddKeys(first: 1, LoopKeys);
            for (uint key = 1; key <= LoopKeys; key++) _detector.OnRemoved(key, charge: 1, Capacity);
        }

        _detector.FindStaleEntry().ShouldBe(0u);
    }

    public void Dispose() => _entries.Dispose();

    private void AddKeys(uint first, int count)
    {
        for (uint key = first; key < first + count; key++) _detector.OnAdding(key, charge: 1, Capacity);
    }
}
