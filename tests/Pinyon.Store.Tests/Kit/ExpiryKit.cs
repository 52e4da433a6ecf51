namespace Pinyon.Store.Tests.Kit;

public abstract class ExpiryKit(StoreSetup setup) : StoreKit(setup)
{
    private const long Year = 365L * 24 * 3600 * 1000;

    [Theory]
    [InlineData(0, 0, long.MaxValue - 1, true)]
    [InlineData(100, 0, 99, true)]
    [InlineData(100, 0, 100, false)]
    [InlineData(0, 90, 99, true)]
    [InlineData(0, 90, 100, false)]
    [InlineData(100, 50, 60, false)]
    [InlineData(60, 90, 60, false)]
    [InlineData(long.MaxValue, long.MaxValue, long.MaxValue - 1, true)]
    [InlineData(0, long.MaxValue - 10, long.MaxValue - 1, true)]
    public void An_entry_expires_at_the_earlier_of_its_TTL_and_its_time_to_idle(
        long expiresAt, long idle, long now, bool found)
    {
        EntryStore store = Create();
        store.Put("key", "value", new WriteOptions(1, ExpiresAt: expiresAt, TimeToIdle: idle), 10);

        store.Get("key", now).ShouldBe(found ? "value" : null);
        store.Statistics.Expired.ShouldBe(found ? 0 : 1);
    }

    [Fact]
    public void A_read_restarts_the_time_to_idle_but_not_the_time_to_live()
    {
        EntryStore store = Create();
        store.Put("key", "value", new WriteOptions(1, ExpiresAt: 250, TimeToIdle: 100));

        store.Get("key", 99).ShouldNotBeNull();
        store.Get("key", 198).ShouldNotBeNull();
        store.Get("key", 150).ShouldNotBeNull("a clock read earlier does not shorten a life");
        store.Get("key", 249).ShouldNotBeNull();
        store.Get("key", 250).ShouldBeNull("the time to live still ends it");
    }

    [Fact]
    public void A_write_with_a_past_expiration_succeeds_and_expires_immediately()
    {
        EntryStore store = Create();
        long empty = store.Statistics.Bytes;
        store.Put("key", "old");

        store.Put("key", "new", new WriteOptions(2, ExpiresAt: 10), 10).Status.ShouldBe(WriteStatus.Stored);
        store.Put("other", "new", new WriteOptions(2, ExpiresAt: 10), 10).Status.ShouldBe(WriteStatus.Stored);

        store.Get("key", 10).ShouldBeNull();
        store.Statistics.Bytes.ShouldBe(empty);
        store.Statistics.Expired.ShouldBe(2);
    }

    [Fact]
    public void SetExpiration_replaces_both_the_time_to_live_and_the_time_to_idle()
    {
        EntryStore store = Create();
        store.Put("key", "value", new WriteOptions(1, Flags: 9, ExpiresAt: 100));

        store.Renew("key", new WriteOptions(2, ExpiresAt: 300, TimeToIdle: 150), 50).Status
            .ShouldBe(WriteStatus.Stored);
        store.Info("key", 199).ShouldBe(new EntryInfo(5, 2, 9, 300, 150));

        store.Renew("key", new WriteOptions(3), 250);
        store.RemoveExpired(Year, int.MaxValue);
        store.Get("key", Year).ShouldBe("value");

        store.Renew("key", new WriteOptions(4, ExpiresAt: 1), Year).Status.ShouldBe(WriteStatus.Stored);
        store.Get("key", Year).ShouldBeNull();
    }

    [Fact]
    public void IsMarked_survives_an_expiration_change_but_not_an_overwrite()
    {
        EntryStore store = Create();
        store.Put("key", "value", new WriteOptions(1, ExpiresAt: 100) { IsMarked = true });

        store.Renew("key", new WriteOptions(2, ExpiresAt: 200));
        store.Info("key").ShouldBe(new EntryInfo(5, 2, 0, 200, 0) { IsMarked = true });
        store.Renew("key", new WriteOptions(3, TimeToIdle: 50));
        store.Info("key").ShouldBe(new EntryInfo(5, 3, 0, 0, 50) { IsMarked = true });
        store.Renew("key", new WriteOptions(4));
        store.Info("key").ShouldBe(new EntryInfo(5, 4, 0, 0, 0) { IsMarked = true });

        store.Put("key", "value", new WriteOptions(5));
        store.Info("key").IsMarked.ShouldBeFalse();
        store.Renew("key", new WriteOptions(6) { IsMarked = true });
        store.Info("key").IsMarked.ShouldBeFalse();
    }

    [Fact]
    public void The_expiration_of_a_large_value_can_be_removed()
    {
        EntryStore store = Create();
        store.Put("key", new string('v', 100_000), new WriteOptions(1, ExpiresAt: 100));

        store.Renew("key", new WriteOptions(2));

        store.Info("key", 100).ShouldBe(new EntryInfo(100_000, 2, 0, 0, 0));
    }

    [Fact]
    public void RemoveExpired_frees_expired_entries_that_are_never_read()
    {
        EntryStore store = Create();
        long empty = store.Statistics.Bytes;
        for (int i = 0; i < 1000; i++) store.Put($"key{i}", "value", new WriteOptions(1, ExpiresAt: 1 + i * i));
        store.Put("stays", "value");

        store.RemoveExpired(500 * 500, int.MaxValue);
        store.Statistics.Entries.ShouldBe(1 + 500);

        store.RemoveExpired(Year, int.MaxValue);
        store.Statistics.Entries.ShouldBe(1);
        store.Statistics.Expired.ShouldBe(1000);
        store.Statistics.Misses.ShouldBe(0);
        store.Delete("stays", now: Year);
        store.Statistics.Bytes.ShouldBe(empty);
    }

    [Fact]
    public void RemoveExpired_obeys_its_work_limit_and_finishes_over_several_calls()
    {
        EntryStore store = Create();
        for (int i = 0; i < 1000; i++) store.Put($"key{i}", "value", new WriteOptions(1, ExpiresAt: 1000 + i));

        store.RemoveExpired(Year, 0).ShouldBe(0);
        store.RemoveExpired(Year, 7).ShouldBe(7);
        store.Statistics.Expired.ShouldBeInRange(0, 7);
        while (store.RemoveExpired(Year, 7) == 7) store.Statistics.Entries.ShouldBeGreaterThanOrEqualTo(0);

        store.Statistics.Entries.ShouldBe(0);
    }

    [Fact]
    public void RemoveExpired_keeps_an_entry_as_long_as_reads_restart_its_idle_time()
    {
        EntryStore store = Create();
        store.Put("key", "value", new WriteOptions(1, TimeToIdle: 100));
        for (long now = 90; now <= 900; now += 90)
        {
            store.Get("key", now).ShouldBe("value");
            store.RemoveExpired(now, int.MaxValue);
        }

        store.RemoveExpired(999, int.MaxValue);
        store.Statistics.Entries.ShouldBe(1);
        store.RemoveExpired(1000, int.MaxValue);
        store.Statistics.Entries.ShouldBe(0);
    }

    [Fact]
    public void RemoveExpired_honors_an_expiration_that_was_moved_earlier()
    {
        EntryStore store = Create();
        store.Put("key", "value", new WriteOptions(1, ExpiresAt: Year));
        store.RemoveExpired(5, int.MaxValue);
        store.Renew("key", new WriteOptions(2, ExpiresAt: 100), 5);

        store.RemoveExpired(100, int.MaxValue);

        store.Statistics.Expired.ShouldBe(1);
    }
}
