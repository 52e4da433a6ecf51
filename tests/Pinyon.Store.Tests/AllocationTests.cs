using Pinyon.Store.Entries;

namespace Pinyon.Store.Tests;

/// <summary>A full store does not allocate managed memory, with any eviction policy.</summary>
[Collection(typeof(RunsAlone))]
public sealed class AllocationTests
{
    public static TheoryData<EvictionPolicyKind> Policies => [.. Enum.GetValues<EvictionPolicyKind>()];

    [Theory]
    [MemberData(nameof(Policies))]
    public void Writing_new_keys_to_a_full_store_allocates_nothing_per_entry(EvictionPolicyKind policy)
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 4 << 20, Eviction = policy }, shardCount: 1);
        var value = new byte[100];
        Fill(store, value, first: 0, count: 100_000);

        long before = Allocations.OnThisThread();
        Fill(store, value, first: 100_000, count: 10_000);
        long allocated = Allocations.OnThisThread() - before;

        // A table may grow occasionally; an entry allocates nothing.
        store.Statistics.Evicted.ShouldBeGreaterThan(10_000);
        (allocated / 10_000).ShouldBe(0);
    }

    // An allocation that failed within a write would stop the process.
    [Fact]
    public void Removing_a_pinned_entry_allocates_nothing()
    {
        MeasureRemoval(); // The first call initializes types.

        MeasureRemoval().ShouldBe(0);

        static long MeasureRemoval()
        {
            using var store = new EntryStore(new StoreOptions { BudgetBytes = 4 << 20 }, shardCount: 1);
            var key = new EntryKey("pinned"u8);
            store.Write(key, new byte[100_000], new WriteOptions(1), now: 1);
            store.TryPin(key, now: 1, out EntryPin? pin).ShouldBeTrue();
            using (pin)
            {
                long before = Allocations.OnThisThread();
                store.Remove(key, default, now: 1);
                return Allocations.OnThisThread() - before;
            }
        }
    }

    [Fact]
    public void A_prepared_write_of_a_range_allocates_nothing()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 4 << 20 }, shardCount: 1);
        store.Write(new EntryKey("first"u8), new byte[200_000], new WriteOptions(1), now: 1);
        store.Write(new EntryKey("second"u8), new byte[200_000], new WriteOptions(1), now: 1);
        long allocated = -1;

        // The first entry initializes types.
        store.InspectShards(shard =>
        {
            foreach (uint entry in shard.Index.EnumerateEntries())
            {
                EntryShape shape = shard.Memory.ReadShape(entry);
                shard.Blocks.Ranges.PrepareWrite(entry, in shape);
                long before = Allocations.OnThisThread();
                shard.Blocks.Ranges.ClearEnd(entry, in shape, count: 10);
                shard.Blocks.Ranges.Write(entry, in shape, start: 150_000, "new"u8);
                allocated = Allocations.OnThisThread() - before;
            }
        });

        allocated.ShouldBe(0);
    }

    private static void Fill(EntryStore store, byte[] value, int first, int count)
    {
        Span<byte> key = stackalloc byte[20];
        for (int i = first; i < first + count; i++)
        {
            BitConverter.TryWriteBytes(key, i);
            store.Write(new EntryKey(key), value, new WriteOptions((ulong)i + 1), now: 1);
        }
    }
}
