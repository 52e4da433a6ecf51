using Pinyon.Store.Tests.Kit;
using Pinyon.TestKit;

namespace Pinyon.Store.Tests;

public sealed class EvictionScopeTests : IDisposable
{
    private const long Budget = 4 << 20;
    private const long Limit = Budget / 4 * 3;
    private const long Later = 1_000_000;

    private readonly SharedBudget _budget = new(Budget, reservedBytes: 0, [1]);
    private readonly List<EntryStore> _stores = [];

    public static TheoryData<EvictionPolicyKind> Policies => [.. Enum.GetValues<EvictionPolicyKind>()];

    public void Dispose() => _stores.ForEach(store => store.Dispose());

    [Theory]
    [InlineData(100)]
    [InlineData(100_000)]
    public void Without_eviction_a_full_store_refuses_growth_until_a_key_is_removed(int length)
    {
        EntryStore store = AddStore(EvictionScope.None);

        int count = Fill(store, length);

        store.Statistics.UnevictableBytes.ShouldBeInRange(Limit - 2 * (length + 100), Limit);
        store.Statistics.Entries.ShouldBe(count);
        store.Statistics.OutOfMemoryWrites.ShouldBe(1);
        Write(store, "fill0", length).ShouldBe(WriteStatus.Stored);
        Write(store, "fill0", 4 * length).ShouldBe(WriteStatus.OutOfMemory);
        Contains(store, "fill0").ShouldBeTrue();

        store.Remove(Key("fill1"), new WriteOptions(Version: 2, ExpiresAt: Later), 0);
        Write(store, "new", length).ShouldBe(WriteStatus.Stored);
        ShouldBeConsistent();
    }

    [Theory]
    [MemberData(nameof(Policies))]
    public void The_volatile_scope_evicts_only_entries_that_have_an_expiration(EvictionPolicyKind policy)
    {
        EntryStore store = AddStore(EvictionScope.Volatile, policy);
        int count = Fill(store, 1000);

        for (int i = 0; i < 10_000; i++) Write(store, $"expiring{i}", 1000, Later).ShouldBe(WriteStatus.Stored);

        store.Statistics.Evicted.ShouldBeGreaterThan(8_000);
        Enumerable.Range(0, count).ShouldAllBe(i => Contains(store, $"fill{i}"));
        ShouldBeConsistent();
    }

    [Theory]
    [InlineData(1000)]
    [InlineData(100_000)]
    public void A_full_volatile_store_allows_adding_an_expiration_but_not_removing_one(int length)
    {
        EntryStore store = AddStore(EvictionScope.Volatile);
        Fill(store, length);
        Write(store, "session", length, Later).ShouldBe(WriteStatus.Stored);

        Expire(store, "session", expiresAt: 0).ShouldBe(WriteStatus.OutOfMemory);
        Write(store, "session", length).ShouldBe(WriteStatus.OutOfMemory);
        Expire(store, "fill0", Later).ShouldBe(WriteStatus.Stored);
        Expire(store, "session", expiresAt: 0).ShouldBe(WriteStatus.Stored);

        store.RemoveExpired(2 * Later, int.MaxValue);
        (Contains(store, "session"), Contains(store, "fill0")).ShouldBe((true, false));
        ShouldBeConsistent();
    }

    [Fact]
    public void Setting_an_expiration_succeeds_in_a_full_store_without_eviction()
    {
        EntryStore store = AddStore(EvictionScope.None);
        Fill(store, 100);

        Enumerable.Range(0, 100).ShouldAllBe(i => Expire(store, $"fill{i}", Later) == WriteStatus.Stored);
        ShouldBeConsistent();
    }

    [Fact]
    public void Expirations_and_reserved_writes_succeed_after_copies_have_reached_their_limit()
    {
        EntryStore store = AddStore(EvictionScope.None);
        Fill(store, 100);
        var copy = new WriteOptions(Version: 1) { IsUnevictableCopy = true };
        int copies = 0;
        while (store.Write(Key($"copy{copies}"), new byte[100], copy, 0).Status is WriteStatus.Stored) copies++;

        Enumerable.Range(0, 100).ShouldAllBe(i => Expire(store, $"fill{i}", Later) == WriteStatus.Stored);
        var reserved = new WriteOptions(Version: 1) { IsReserved = true };
        store.Write(Key("reserved"), new byte[1000], reserved, 0).Status.ShouldBe(WriteStatus.Stored);
        store.Statistics.UnevictableBytes.ShouldBeGreaterThan(Budget / 8 * 7);
        ShouldBeConsistent();
    }

    [Fact]
    public void A_store_added_after_the_unevictable_limit_is_hit_takes_only_evictable_entries()
    {
        EntryStore first = AddStore(EvictionScope.None);
        int count = Fill(first, 1000);
        EntryStore second = AddStore(EvictionScope.Volatile);

        Write(second, "permanent", 2000).ShouldBe(WriteStatus.OutOfMemory);
        for (int i = 0; i < 5_000; i++) Write(second, $"expiring{i}", 1000, Later).ShouldBe(WriteStatus.Stored);

        first.Statistics.Entries.ShouldBe(count);
        ShouldBeConsistent();
    }

    [Fact]
    public void Without_eviction_a_write_over_the_entry_limit_fails() =>
        Fill(AddStore(EvictionScope.None, maxEntries: 10), 100).ShouldBe(10);

    [Theory]
    [MemberData(nameof(Policies))]
    [Trait("Tier", "integration")]
    public void The_volatile_scope_loses_no_permanent_entry_under_random_operations(EvictionPolicyKind policy)
    {
        EntryStore store = AddStore(EvictionScope.Volatile, policy);
        HashSet<string> permanent = [];
        var random = new Random(1);
        for (int i = 0; i < 20_000; i++)
        {
            string key = $"key{random.Next(3_000)}";
            long expiresAt = random.Next(3) == 0 ? Later : 0;
            int length = random.Next(50) == 0 ? random.Next(150_000) : random.Next(2_000);
            WriteStatus status = random.Next(10) switch
            {
                0 => store.Remove(Key(key), new WriteOptions(Version: 1, ExpiresAt: Later), 0).Status,
                1 or 2 => Expire(store, key, expiresAt),
                _ => Write(store, key, length, expiresAt),
            };
            if (status is WriteStatus.Stored && expiresAt == 0) permanent.Add(key);
            else if (status is WriteStatus.Stored or WriteStatus.Removed) permanent.Remove(key);
        }

        permanent.ShouldAllBe(key => Contains(store, key));
        store.Statistics.OutOfMemoryWrites.ShouldBeGreaterThan(0);
        store.Statistics.UnevictableBytes.ShouldBeLessThanOrEqualTo(Limit);
        ShouldBeConsistent();
    }

    private static EntryKey Key(string text) => new(text.Bytes());

    private static WriteStatus Write(EntryStore store, string key, int length, long expiresAt = 0) =>
        store.Write(Key(key), new byte[length], new WriteOptions(Version: 1, ExpiresAt: expiresAt), 0).Status;

    private static WriteStatus Expire(EntryStore store, string key, long expiresAt) =>
        store.SetExpiration(Key(key), new WriteOptions(Version: 1, ExpiresAt: expiresAt), 0).Status;

    private static bool Contains(EntryStore store, string key) => store.GetUsage(Key(key), 0) is not null;

    /// <summary>Writes entries without an expiration until the store is out of memory, and counts them.</summary>
    private static int Fill(EntryStore store, int length)
    {
        for (int count = 0; count <= Budget / length; count++)
        {
            WriteStatus status = Write(store, $"fill{count}", length);
            if (status is WriteStatus.OutOfMemory) return count;
            status.ShouldBe(WriteStatus.Stored);
        }

        throw new InvalidOperationException("The store has accepted more than its budget.");
    }

    private EntryStore AddStore(
        EvictionScope scope, EvictionPolicyKind policy = EvictionPolicyKind.Lru, int maxEntries = 0)
    {
        BudgetShare share = _budget.AddShare(1);
        var options = new StoreOptions
        {
            BudgetBytes = share.PlannedBytes,
            Eviction = policy,
            EvictionScope = scope,
            MaxEntries = maxEntries,
        };
        _stores.Add(new EntryStore(options, share, fraction: 1));
        return _stores[^1];
    }

    private void ShouldBeConsistent()
    {
        _stores.SelectMany(store => store.CheckConsistency()).ShouldBeEmpty();
        _budget.CheckConsistency().ShouldBeEmpty();
    }
}
