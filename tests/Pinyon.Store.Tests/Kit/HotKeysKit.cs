using System.Text;

namespace Pinyon.Store.Tests.Kit;

/// <summary>Tests the tracking of the most frequently read keys.</summary>
public abstract class HotKeysKit(StoreSetup setup) : StoreKit(setup)
{
    [Fact]
    public void GetHotKeys_returns_the_most_read_keys_with_their_read_rates()
    {
        EntryStore store = Create();
        for (int i = 0; i < 1000; i++) store.Put($"key-{i}", "value", now: 1);

        for (int second = 1; second <= 60; second++)
        {
            for (int i = 0; i < 1000; i++) store.Get($"key-{i}", second * 1000);
            for (int i = 0; i < 800; i++) store.Get("key-7", second * 1000);
            for (int i = 0; i < 400; i++) store.Get("key-70", second * 1000);
            store.RemoveExpired(second * 1000, 1000);
        }

        IReadOnlyList<HotKey> hottest = store.GetHotKeys(2, 60_000);

        hottest.Select(hot => Encoding.UTF8.GetString(hot.Key.Span)).ShouldBe(["key-7", "key-70"]);
        hottest[0].ReadsPerSecond.ShouldBe(801, tolerance: 240);
        hottest[1].ReadsPerSecond.ShouldBe(401, tolerance: 120);
    }

    [Fact]
    public void GetHotKeys_omits_a_key_that_was_removed()
    {
        EntryStore store = Create();
        store.Put("key", "value", now: 1);
        for (int i = 0; i < 1000; i++) store.Get("key", 1);
        store.Remove(new EntryKey("key"u8), new WriteOptions(2), now: 1);

        store.GetHotKeys(10, 1).ShouldBeEmpty();
    }
}
