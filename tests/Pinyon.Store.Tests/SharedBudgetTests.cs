using Pinyon.Store.Tests.Kit;
using Pinyon.TestKit;

namespace Pinyon.Store.Tests;

public sealed class SharedBudgetTests : IDisposable
{
    private const long Budget = 16 << 20;

    private readonly SharedBudget _budget = new(Budget, reservedBytes: 0, [1, 1]);
    private readonly List<EntryStore> _stores = [];

    public static TheoryData<EvictionPolicyKind, int> PoliciesAndValueSizes => new()
    {
        { EvictionPolicyKind.WTinyLfu, 30 },
        { EvictionPolicyKind.WTinyLfu, 100_000 },
        { EvictionPolicyKind.Lru, 1000 },
        { EvictionPolicyKind.MidpointLru, 100 },
    };

    public void Dispose() => _stores.ForEach(store => store.Dispose());

    [Theory]
    [MemberData(nameof(PoliciesAndValueSizes))]
    [Trait("Tier", "integration")]
    public void A_store_reclaims_its_guaranteed_memory_before_evicting_its_own_entries(
        EvictionPolicyKind policy, int valueBytes)
    {
        EntryStore borrower = AddStore(1, policy);
        EntryStore owner = AddStore(1, policy);

        FillUntilEviction(borrower, valueBytes);
        borrower.Statistics.Bytes.ShouldBeGreaterThan(Percent(90));
        FillUntilEviction(owner, valueBytes);

        owner.Statistics.Bytes.ShouldBeInRange(Percent(45), Percent(50));
        borrower.Statistics.Bytes.ShouldBeInRange(Percent(45), Percent(50));
        ShouldBeConsistent();
    }

    [Theory]
    [InlineData(2)]
    [InlineData(6)]
    public void Writes_succeed_in_every_store_when_all_stores_have_the_minimum_size(int count)
    {
        long bytes = count * StoreOptions.MinBudgetBytes;
        var budget = new SharedBudget(bytes, reservedBytes: bytes / 32, [.. Enumerable.Repeat(1.0, count)]);
        var options = new StoreOptions { BudgetBytes = StoreOptions.MinBudgetBytes };
        for (int i = 0; i < count; i++) _stores.Add(new EntryStore(options, budget.AddShare(1), fraction: 1));

        foreach (EntryStore store in _stores)
        {
            for (int i = 0; i < 200; i++)
            {
                store.Write(new EntryKey($"k{i}".Bytes()), new byte[i], default, 0).Status.ShouldBe(WriteStatus.Stored);
            }
        }
    }

    [Fact]
    public void Two_full_stores_divide_the_budget_by_weight_while_a_third_is_idle()
    {
        EntryStore idle = AddStore(4);
        EntryStore small = AddStore(1);
        EntryStore large = AddStore(3);

        FillUntilEviction(small, 1000);
        FillUntilEviction(large, 1000);

        idle.Statistics.Bytes.ShouldBe(0);
        small.Statistics.Bytes.ShouldBeInRange(Percent(22), Percent(25));
        large.Statistics.Bytes.ShouldBeInRange(Percent(68), Percent(75));
    }

    [Fact]
    public void Two_stores_in_one_budget_share_divide_its_memory_by_their_fractions()
    {
        using BudgetShare share = _budget.AddShare(1);
        EntryStore minor = AddStore(share, 0.25);
        EntryStore major = AddStore(share, 0.75);
        EntryStore other = AddStore(1);

        foreach (EntryStore store in _stores) FillUntilEviction(store, 1000);

        minor.Statistics.Bytes.ShouldBeInRange(Percent(10), Percent(13));
        major.Statistics.Bytes.ShouldBeInRange(Percent(33), Percent(38));
        other.Statistics.Bytes.ShouldBeInRange(Percent(45), Percent(50));
    }

    [Theory]
    [InlineData(EvictionPolicyKind.WTinyLfu)]
    [InlineData(EvictionPolicyKind.MidpointLru)]
    [Trait("Tier", "integration")]
    public void A_store_whose_entries_have_expired_lends_nearly_all_of_its_memory(EvictionPolicyKind policy)
    {
        EntryStore first = AddStore(1, policy);
        EntryStore second = AddStore(1);
        for (int i = 0; i < 200_000; i++) first.Put($"key{i}", "", new WriteOptions(1, ExpiresAt: i < 100 ? 0 : 10));

        first.RemoveExpired(now: 100_000, int.MaxValue);
        _budget.Tick();
        _budget.Tick();
        FillUntilEviction(second, 1000);

        second.Statistics.Bytes.ShouldBeGreaterThan(Percent(91));
        first.Statistics.Entries.ShouldBe(100);
        ShouldBeConsistent();
    }

    [Fact]
    public void A_store_keeps_its_hot_entries_when_borrowed_memory_is_reclaimed()
    {
        EntryStore borrower = AddStore(1);
        EntryStore owner = AddStore(7);
        string value = new('v', 1000);
        for (int i = 0; i < 20_000; i++)
        {
            borrower.Put($"cold{i}", value);
            if (borrower.Get($"hot{i % 300}") is null) borrower.Put($"hot{i % 300}", value);
        }

        FillUntilEviction(owner, 1000);

        Enumerable.Range(0, 300).Count(i => borrower.Get($"hot{i}") is not null).ShouldBeGreaterThan(285);
    }

    [Theory]
    [InlineData(false, 85, 89)]
    [InlineData(true, 48, 50)]
    public void A_large_value_is_limited_only_by_guaranteed_memory_that_others_use(
        bool isOtherFull, int fits, int tooLarge)
    {
        EntryStore other = AddStore(1);
        EntryStore owner = AddStore(_budget.AddShare(1), 1, maxValueBytes: StoreOptions.MaxValueBytesLimit);
        if (isOtherFull) FillUntilEviction(other, 1000);

        owner.Write(new EntryKey("a"u8), new byte[Percent(tooLarge)], default, 0).Status.ShouldBe(WriteStatus.TooLarge);
        owner.BeginWrite(new EntryKey("a"u8), Percent(fits), 0, out UncommittedEntry? uncommitted)
            .ShouldBe(BeginWriteStatus.Started);
        uncommitted!.Dispose();
        owner.Write(new EntryKey("a"u8), new byte[Percent(fits)], default, 0).Status.ShouldBe(WriteStatus.Stored);
        ShouldBeConsistent();
    }

    [Fact]
    public void A_large_value_takes_borrowed_but_not_guaranteed_pages_from_other_stores()
    {
        EntryStore owner = AddStore(_budget.AddShare(1), 1, maxValueBytes: StoreOptions.MaxValueBytesLimit);
        EntryStore borrower = AddStore(1);
        _ = AddStore(2);
        FillUntilEviction(borrower, 1000);

        owner.Write(new EntryKey("a"u8), new byte[Percent(70)], default, 0).Status.ShouldBe(WriteStatus.Stored);
        owner.Write(new EntryKey("b"u8), new byte[Percent(76)], default, 0).Status.ShouldBe(WriteStatus.TooLarge);

        borrower.Statistics.Bytes.ShouldBeGreaterThan(Percent(22));
        ShouldBeConsistent();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void A_chunked_write_larger_than_its_guaranteed_memory_survives_other_writes()
    {
        using BudgetShare share = _budget.AddShare(1);
        EntryStore owner = AddStore(share, 0.25, maxValueBytes: StoreOptions.MaxValueBytesLimit);
        EntryStore sibling = AddStore(share, 0.75);
        EntryStore other = AddStore(1);
        foreach (EntryStore store in _stores) FillUntilEviction(store, 100);

        owner.BeginWrite(new EntryKey("a"u8), Percent(40), 0, out UncommittedEntry? uncommitted)
            .ShouldBe(BeginWriteStatus.Started);
        using (uncommitted)
        {
            uncommitted!.Append(new byte[Percent(40)]);
            _budget.Tick();
            for (int i = 0; i < 20_000; i++) sibling.Put($"again{i}", new string('v', 100));
            owner.Write(new EntryKey("b"u8), new byte[100], default, 0).Status.ShouldBe(WriteStatus.Stored);

            owner.Write(uncommitted, default, 0).Status.ShouldBe(WriteStatus.Stored);
        }

        other.Statistics.Bytes.ShouldBeGreaterThan(Percent(44));
        ShouldBeConsistent();
    }

    [Theory]
    [InlineData(1e-300)]
    [InlineData(1)]
    [InlineData(double.MaxValue)]
    [Trait("Tier", "integration")]
    public void A_store_added_to_a_full_budget_gets_memory_and_returns_it_on_disposal(double weight)
    {
        EntryStore first = AddStore(1);
        FillUntilEviction(first, 1000);

        using (BudgetShare share = _budget.AddShare(weight))
        {
            using EntryStore added = AddStore(share, 1);
            FillUntilEviction(added, 1000);
            added.Statistics.Bytes.ShouldBeGreaterThan(share.GuaranteedBytes / 2);
            ShouldBeConsistent();
        }

        for (int i = 0; i < 20_000; i++) first.Put($"again{i}", new string('v', 1000));
        first.Statistics.Bytes.ShouldBeGreaterThan(Percent(90));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_store_with_almost_no_guaranteed_memory_still_stores_small_values(bool wasUsed)
    {
        EntryStore squeezed = AddStore(1);
        if (wasUsed) squeezed.Put("key", "value");
        _budget.Tick();
        _budget.Tick();
        FillUntilEviction(AddStore(1e6), 1000);

        for (int i = 0; i < 20; i++)
        {
            WriteResult result = squeezed.Write(new EntryKey($"key{i}".Bytes()), new byte[16_000], default, 0);
            result.Status.ShouldBe(WriteStatus.Stored);
        }

        ShouldBeConsistent();
    }

    [Fact]
    public void SetExpiration_rewrites_a_large_value_without_first_removing_the_entry()
    {
        EntryStore store = AddStore(1);
        store.Put("large", new string('v', 65_000)); // A value above 64 KB is never rewritten.

        store.SetExpiration(new EntryKey("large"u8), new WriteOptions(2, ExpiresAt: 1_000), now: 0)
            .Status.ShouldBe(WriteStatus.Stored);

        // A value that is removed first counts as replaced, and concurrent readers miss it.
        store.Statistics.Replaced.ShouldBe(0);
        ShouldBeConsistent();
    }

    [Fact]
    public void Pinned_pages_of_a_disposed_store_are_reused_only_after_the_unpin()
    {
        EntryStore dropped = AddStore(_budget.AddShare(1), 1, maxValueBytes: StoreOptions.MaxValueBytesLimit);
        EntryStore other = AddStore(1);
        dropped.Put("pinned", new string('p', 4 << 20));
        dropped.TryPin(new EntryKey("pinned"u8), 0, out EntryPin? pin).ShouldBeTrue();

        dropped.Dispose();
        FillUntilEviction(other, 1000);
        other.Statistics.Bytes.ShouldBeLessThan(Percent(75));
        Should.Throw<ObjectDisposedException>(() => dropped.Get("pinned"));
        pin.Dispose();
        _budget.Tick();
        for (int i = 0; i < 20_000; i++) other.Put($"again{i}", new string('v', 1000));

        other.Statistics.Bytes.ShouldBeGreaterThan(Percent(90));
        _budget.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void A_store_that_was_never_written_uses_no_memory()
    {
        EntryStore store = AddStore(1);

        store.Get("key").ShouldBeNull();
        store.ScanAll().Keys.ShouldBeEmpty();
        store.RemoveExpired(0, 10).ShouldBe(0);

        store.Statistics.ShouldBe(new StoreStatistics { Misses = 1 });
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Concurrent_writes_succeed_intact_while_stores_are_added_and_removed()
    {
        EntryStore[] stores = [AddStore(1), AddStore(1, EvictionPolicyKind.MidpointLru)];
        Task[] writers = [.. Enumerable.Range(0, 4).Select(seed => Task.Run(() => Churn(stores[seed % 2], seed)))];

        for (int seed = 4; !Array.TrueForAll(writers, writer => writer.IsCompleted); seed++)
        {
            using BudgetShare share = _budget.AddShare(1);
            using var added = new EntryStore(new StoreOptions { BudgetBytes = share.PlannedBytes }, share, 1);
            Churn(added, seed, writes: 500);
            _budget.Tick();
        }

        await Task.WhenAll(writers);
        ShouldBeConsistent();
    }

    private static long Percent(int percent) => Budget * percent / 100;

    private static void Churn(EntryStore store, int seed, int writes = 10_000)
    {
        var random = new Random(seed);
        byte[] value = new byte[300_000];
        value.AsSpan().Fill((byte)seed);
        for (int i = 0; i < writes; i++)
        {
            int length = random.Next(random.Next(20) == 0 ? value.Length : 2000);
            var key = new EntryKey($"{seed}:{random.Next(3000)}".Bytes());
            store.Write(key, value.AsSpan(0, length), default, 0).Status.ShouldBe(WriteStatus.Stored);
            var sink = new CopySink();
            if (store.Read(new EntryKey($"{seed}:{random.Next(3000)}".Bytes()), 0, ref sink) == ReadStatus.Found)
            {
                sink.Value.AsSpan().ContainsAnyExcept((byte)seed).ShouldBeFalse();
            }
        }
    }

    // Writes new keys until the store evicts one of its own entries, and checks the budget on the way.
    private void FillUntilEviction(EntryStore store, int valueBytes)
    {
        byte[] value = new byte[valueBytes];
        int batch = Math.Max(1, 10_000 / valueBytes);
        for (int i = 0; store.Statistics.Evicted == 0;)
        {
            for (int end = i + batch; i < end; i++)
            {
                WriteStatus status = store.Write(new EntryKey($"fill{i}".Bytes()), value, default, 0).Status;
                if (status != WriteStatus.Stored) Assert.Fail($"Write {i} ended with {status}.");
            }
        }

        _budget.CheckConsistency().ShouldBeEmpty();
    }

    private EntryStore AddStore(double weight, EvictionPolicyKind policy = EvictionPolicyKind.WTinyLfu) =>
        AddStore(_budget.AddShare(weight), 1, policy);

    private EntryStore AddStore(
        BudgetShare share,
        double fraction,
        EvictionPolicyKind policy = EvictionPolicyKind.WTinyLfu,
        int maxValueBytes = 1 << 20)
    {
        var options = new StoreOptions
        {
            BudgetBytes = (long)(share.PlannedBytes * fraction),
            Eviction = policy,
            MaxValueBytes = maxValueBytes,
        };
        var store = new EntryStore(options, share, fraction);
        _stores.Add(store);
        return store;
    }

    private void ShouldBeConsistent()
    {
        _stores.Sum(store => store.Statistics.Bytes).ShouldBeLessThanOrEqualTo(Budget);
        _stores.SelectMany(store => store.CheckConsistency()).ShouldBeEmpty();
        _budget.CheckConsistency().ShouldBeEmpty();
    }
}
