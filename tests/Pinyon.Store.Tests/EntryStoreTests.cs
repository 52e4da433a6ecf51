using Pinyon.Store.Shards;
using Pinyon.Store.Tests.Kit;
using Pinyon.TestKit;

namespace Pinyon.Store.Tests;

[Collection(typeof(RunsAlone))]
public sealed class EntryStoreTests
{
    [Fact]
    public void A_64_MB_value_can_be_written_and_read_back()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 256 << 20 });
        byte[] value = GC.AllocateUninitializedArray<byte>(StoreOptions.MaxValueBytesLimit);
        value.AsSpan().Fill(0xA5);

        store.Write(new EntryKey(new byte[EntryKey.MaxLength]), value, default, 0).Status.ShouldBe(WriteStatus.Stored);

        var sink = new CopySink();
        store.Read(new EntryKey(new byte[EntryKey.MaxLength]), 0, ref sink).ShouldBe(ReadStatus.Found);
        sink.Value.AsSpan().SequenceEqual(value).ShouldBeTrue();
    }

    [Fact]
    public void Creating_a_store_with_a_budget_above_available_memory_throws()
    {
        const long Budget = 1L << 50;

        string message = Should.Throw<MemoryNotAvailableException>(
            () => new EntryStore(new StoreOptions { BudgetBytes = Budget })).Message;

        message.ShouldStartWith($"BudgetBytes is {Budget >> 20} MB");
        message.ShouldMatch(@"has only \d+ MB available");
    }

    [Fact]
    public void A_store_that_spans_several_memory_regions_reads_back_every_entry()
    {
        // Only address space is reserved. The 40 GiB are never touched.
        var options = new StoreOptions { BudgetBytes = 40L << 30, Eviction = EvictionPolicyKind.Lru };
        ShardPlanner.GetShardCount(options, cores: 1).ShouldBe(4);
        using var store = new EntryStore(options, shardCount: 4);

        for (int i = 0; i < 1000; i++) store.Put($"key{i}", $"value{i}");

        for (int i = 0; i < 1000; i++) store.Get($"key{i}").ShouldBe($"value{i}");
        store.Statistics.Entries.ShouldBe(1000);
    }

    [Fact]
    public void A_small_store_accepts_values_of_half_its_budget_and_more()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 1 << 20 });

        store.Put("key", new string('v', 512 << 10)).Status.ShouldBe(WriteStatus.Stored);
        store.Put("almost all of it", new string('v', 900 << 10)).Status.ShouldBe(WriteStatus.Stored);
    }

    [Theory]
    [InlineData(100, WriteStatus.Stored)]
    [InlineData(101, WriteStatus.TooLarge)]
    internal void A_value_of_MaxValueBytes_is_the_largest_that_fits(int length, WriteStatus expected)
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 1 << 20, MaxValueBytes = 100 });

        store.Put("key", new string('v', length)).Status.ShouldBe(expected);
    }

    [Fact]
    public void A_read_that_hits_allocates_no_memory()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 1 << 20 });
        store.Put("key", "value", new WriteOptions(1, ExpiresAt: 1_000_000, TimeToIdle: 1000));
        Span<byte> buffer = stackalloc byte[16];
        int hits = Read(store, buffer, 10_000);

        long before = Allocations.OnThisThread();
        hits += Read(store, buffer, 10_000);
        long allocated = Allocations.OnThisThread() - before;

        allocated.ShouldBe(0);
        hits.ShouldBe(20_000);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(8)]
    public void An_overfilled_store_holds_exactly_MaxEntries_entries(int shards)
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 16 << 20, MaxEntries = 800 }, shards);
        for (int i = 0; i < 5000; i++) store.Put($"key{i}", new string('v', i % 300));

        store.Statistics.Entries.ShouldBe(800);
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void Disposing_the_store_does_not_crash_a_concurrent_reader()
    {
        var store = new EntryStore(new StoreOptions { BudgetBytes = 8 << 20 }, shardCount: 2);
        for (int i = 0; i < 1000; i++) store.Put($"key{i}", new string('v', i));
        using var reading = new ManualResetEventSlim();
        string? wrong = null;
        var thread = new Thread(() =>
        {
            try
            {
                for (int i = 0; ; i = (i + 1) % 1000)
                {
                    if (store.Get($"key{i}") is { } value && value != new string('v', i)) wrong = value;
                    reading.Set();
                }
            }
            catch (ObjectDisposedException)
            {
                // Expected.
            }
        });
        thread.Start();
        reading.Wait(TestContext.Current.CancellationToken);

        store.Dispose();
        thread.Join();

        wrong.ShouldBeNull();
    }

    private static int Read(EntryStore store, Span<byte> buffer, int times)
    {
        int hits = 0;
        for (int i = 0; i < times; i++)
        {
            var sink = new SpanSink(buffer);
            if (store.Read(new EntryKey("key"u8), i, ref sink) == ReadStatus.Found) hits++;
        }

        return hits;
    }
}
