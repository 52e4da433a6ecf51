using Pinyon.Store.Tests.Kit;
using Pinyon.TestKit;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>
/// Tests exact LRU order in a store with one shard, which holds three entries, limited either by count or by size.
/// </summary>
public sealed class LruTests : IDisposable
{
    private const int ThirdOfAll = 300 << 10;

    private static readonly StoreOptions Lru = new() { BudgetBytes = 1 << 20, Eviction = EvictionPolicyKind.Lru };

    private readonly EntryStore _three = new(Lru with { MaxEntries = 3 }, shardCount: 1);
    private readonly EntryStore _small = new(Lru, shardCount: 1);

    public void Dispose()
    {
        _three.Dispose();
        _small.Dispose();
    }

    [Fact]
    public void A_write_to_a_full_store_evicts_the_oldest_entry()
    {
        Fill(_three, "abcd");

        Held(_three).ShouldBe("bcd");
        _three.Statistics.Evicted.ShouldBe(1);
    }

    [Fact]
    public void A_read_makes_an_entry_the_most_recently_used()
    {
        Fill(_three, "abc");
        _three.Get("a");
        Fill(_three, "d");

        Held(_three).ShouldBe("acd");
    }

    [Fact]
    public void An_overwrite_makes_an_entry_the_most_recently_used()
    {
        Fill(_three, "abcad");

        Held(_three).ShouldBe("acd");
    }

    [Fact]
    public void An_overwrite_with_another_size_makes_an_entry_the_most_recently_used()
    {
        Fill(_three, "abc");
        Fill(_three, "a", 5000);
        Fill(_three, "d");

        Held(_three).ShouldBe("acd");
    }

    [Fact]
    public void Changing_the_expiration_makes_an_entry_the_most_recently_used()
    {
        Fill(_three, "abc");
        _three.Renew("a", default);
        Fill(_three, "d");

        Held(_three).ShouldBe("acd");
    }

    [Fact]
    public void A_scan_does_not_change_the_eviction_order()
    {
        Fill(_three, "abc");
        _three.ScanAll();
        Fill(_three, "d");

        Held(_three).ShouldBe("bcd");
    }

    [Fact]
    public void A_large_entry_evicts_only_as_many_entries_as_needed()
    {
        Fill(_small, "abc", ThirdOfAll);
        Fill(_small, "d", 2 * ThirdOfAll);

        Held(_small).ShouldBe("cd");
    }

    [Fact]
    public void Growing_the_oldest_entry_evicts_the_other_entries_in_LRU_order()
    {
        Fill(_small, "abc", ThirdOfAll);
        Fill(_small, "a", ThirdOfAll + (ThirdOfAll / 2));
        Held(_small).ShouldBe("ac");

        Fill(_small, "a", 3 * ThirdOfAll);
        Held(_small).ShouldBe("a");
    }

    [Fact]
    public void A_value_that_can_never_fit_evicts_nothing()
    {
        Fill(_small, "abc", ThirdOfAll);

        _small.Put("d", new string('v', 1 << 20)).Status.ShouldBe(WriteStatus.TooLarge);

        Held(_small).ShouldBe("abc");
    }

    [Fact]
    public void A_write_whose_condition_fails_evicts_nothing()
    {
        Fill(_three, "abc");

        _three.Put("d", "value", new WriteOptions(1, When: Condition.IfPresent));

        Held(_three).ShouldBe("abc");
    }

    private static void Fill(EntryStore store, string keys, int length = 100)
    {
        string value = new('v', length);
        foreach (char key in keys) store.Put(key.ToString(), value).Status.ShouldBe(WriteStatus.Stored);
        store.CheckConsistency().ShouldBeEmpty();
    }

    private static string Held(EntryStore store) =>
        string.Concat(store.ScanAll().Keys.Order(StringComparer.Ordinal));
}
