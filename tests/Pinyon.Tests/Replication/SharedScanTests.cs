using Pinyon.Entries;
using Pinyon.Replication;
using Pinyon.Store;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Replication;

public sealed class SharedScanTests : IDisposable
{
    private const int KeyCount = 20_000;

    private readonly EntryStore _store = new(new StoreOptions { BudgetBytes = 16 << 20 });
    private readonly SharedScan _scan;

    public SharedScanTests()
    {
        var time = new MonotonicTime(new ManualTimeProvider());
        _scan = new SharedScan(_store, new EntryReader(_store, new InvalidationWatermarks(1 << 16), time), time);
        for (int i = 0; i < KeyCount; i++) Write($"key{i}");
    }

    public void Dispose() => _store.Dispose();

    [Fact]
    public void One_pass_finds_the_keys_of_all_consumers()
    {
        SharedScan.Consumer[] consumers =
            [.. Enumerable.Range(0, 40).Select(index => _scan.Add((slot, in _) => slot % 40 == index))];

        int first = TakeAll(consumers[0]).Count;

        consumers.Skip(1).Sum(consumer => _scan.TakeNext(consumer)!.Count).ShouldBe(KeyCount - first);
        consumers.ShouldAllBe(consumer => _scan.TakeNext(consumer) == null);
    }

    [Fact]
    public void Late_and_stalled_consumers_buffer_little_and_get_each_key_once_while_the_store_grows()
    {
        SharedScan.Consumer fast = AddConsumer();
        SharedScan.Consumer stalled = AddConsumer();
        for (int step = 0; step < 5; step++) _scan.TakeNext(fast);
        SharedScan.Consumer late = AddConsumer();

        TakeAll(fast);
        List<ReplicaWrite> buffered = _scan.TakeNext(stalled)!;
        for (int i = 0; i < KeyCount; i++) Write($"new{i}");

        buffered.Count.ShouldBeInRange(1, KeyCount * 2 / 3);
        ShouldHaveEachKeyOnce(TakeAll(late));
        ShouldHaveEachKeyOnce([.. buffered, .. TakeAll(stalled)]);
    }

    private static void ShouldHaveEachKeyOnce(List<ReplicaWrite> found)
    {
        found.DistinctBy(write => write.Key).Count().ShouldBe(found.Count);
        found.Count(write => write.Key.Bytes.Span.StartsWith("key"u8)).ShouldBe(KeyCount);
    }

    private SharedScan.Consumer AddConsumer() => _scan.Add(static (_, in _) => true);

    private List<ReplicaWrite> TakeAll(SharedScan.Consumer consumer)
    {
        List<ReplicaWrite> found = [];
        while (_scan.TakeNext(consumer) is { } keys) found.AddRange(keys);
        return found;
    }

    private void Write(CacheKey key) => _store.Write(key.StoreKey, [], "v"u8, new WriteOptions(1, 0, 0), now: 1);
}
