using System.Text;
using Pinyon.Store.Tests.Kit;

namespace Pinyon.Store.Tests;

public sealed class EntryDroppedTests
{
    [Fact]
    public void An_evicted_entry_is_already_unreadable_when_the_handler_runs()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 8 << 20, MaxEntries = 1 }, shardCount: 1);
        List<string?> valuesSeen = [];
        store.EntryDropped = (key, _, _) => valuesSeen.Add(store.Get(Encoding.UTF8.GetString(key.Bytes)));

        store.Put("first", "value");
        store.Put("second", "value");

        valuesSeen.ShouldHaveSingleItem().ShouldBeNull();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_handler_runs_once_for_an_entry_that_is_written_already_expired(bool replacesAnEntry)
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 8 << 20 }, shardCount: 1);
        if (replacesAnEntry) store.Put("key", "old");
        List<(string, bool)> reports = [];
        store.EntryDropped = (key, hasExpired, _) => reports.Add((Encoding.UTF8.GetString(key.Bytes), hasExpired));

        store.Put("key", "new", new WriteOptions { ExpiresAt = 5 }, now: 5);

        reports.ShouldBe([("key", true)]);
    }
}
