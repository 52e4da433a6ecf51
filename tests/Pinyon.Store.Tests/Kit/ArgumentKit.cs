namespace Pinyon.Store.Tests.Kit;

public abstract class ArgumentKit(StoreSetup setup) : StoreKit(setup)
{
    [Fact]
    public void The_default_EntryKey_is_the_empty_key()
    {
        EntryStore store = Create();

        store.Write(default, "value"u8, default, 0).Status.ShouldBe(WriteStatus.Stored);
        store.Get("").ShouldBe("value");
        store.Remove(default, default, 0);
        store.Get("").ShouldBeNull();
    }

    [Theory]
    [InlineData(-1, 0, 0, Condition.Always)]
    [InlineData(0, -1, 0, Condition.Always)]
    [InlineData(0, 0, -1, Condition.Always)]
    [InlineData(long.MinValue, long.MinValue, long.MinValue, Condition.Always)]
    [InlineData(0, 0, 0, Condition.IfNewer + 1)]
    internal void A_negative_time_or_an_unknown_condition_throws_and_changes_nothing(
        long now, long expiresAt, long idle, Condition when)
    {
        EntryStore store = Create();
        store.Put("key", "value");
        StoreStatistics before = store.Statistics;
        var options = new WriteOptions(1, 0, expiresAt, idle, when);

        Should.Throw<ArgumentOutOfRangeException>(() => store.Put("key", "other", options, now));
        Should.Throw<ArgumentOutOfRangeException>(() => store.Delete("key", options, now));
        Should.Throw<ArgumentOutOfRangeException>(() => store.Renew("key", options, now));

        store.Statistics.ShouldBe(before);
    }

    [Fact]
    public void Creating_a_key_over_the_length_limit_throws() =>
        Should.Throw<ArgumentOutOfRangeException>(() => new EntryKey(new byte[EntryKey.MaxLength + 1]).Hash);

    [Fact]
    public void A_value_length_outside_the_supported_range_throws_and_evicts_nothing()
    {
        EntryStore store = Create();
        store.Put("key", "value");
        byte[] value = GC.AllocateUninitializedArray<byte>(StoreOptions.MaxValueBytesLimit + 1);

        Should.Throw<ArgumentOutOfRangeException>(() => store.Write(new EntryKey("key"u8), value, default, 0));
        Should.Throw<ArgumentOutOfRangeException>(
            () => store.BeginWrite(new EntryKey("key"u8), StoreOptions.MaxOversizedValueBytesLimit + 1L, 0, out _));
        Should.Throw<ArgumentOutOfRangeException>(() => store.BeginWrite(new EntryKey("key"u8), -1, 0, out _));

        store.Get("key").ShouldBe("value");
    }

    [Fact]
    public void An_overflowed_expiration_throws_but_the_maximum_time_to_idle_works()
    {
        EntryStore store = Create();
        long expiresAt = unchecked(10 + long.MaxValue);   // as a careless sum of now and time to live

        Should.Throw<ArgumentOutOfRangeException>(
            () => store.Put("key", "value", new WriteOptions(1, ExpiresAt: expiresAt), 10));
        store.Put("key", "value", new WriteOptions(1, TimeToIdle: long.MaxValue), 10).Status
            .ShouldBe(WriteStatus.Stored);

        store.Get("key", long.MaxValue - 1).ShouldBe("value");
    }

    [Fact]
    public void A_negative_time_or_an_invalid_count_throws()
    {
        EntryStore store = Create();
        var sink = new ScanList();

        Should.Throw<ArgumentOutOfRangeException>(() => store.Get("key", -1));
        Should.Throw<ArgumentOutOfRangeException>(() => store.RemoveExpired(-1, 1));
        Should.Throw<ArgumentOutOfRangeException>(() => store.RemoveExpired(0, -1));
        Should.Throw<ArgumentOutOfRangeException>(() => store.Scan(0, 1, -1, ref sink));
        Should.Throw<ArgumentOutOfRangeException>(() => store.Scan(0, 0, 0, ref sink));
    }

    [Fact]
    public void Operations_on_a_disposed_store_throw_ObjectDisposedException()
    {
        EntryStore store = Create();
        store.Put("key", "value");
        store.Dispose();
        store.Dispose();

        Should.Throw<ObjectDisposedException>(() => store.Get("key"));
        Should.Throw<ObjectDisposedException>(() => store.Put("key", "value"));
        Should.Throw<ObjectDisposedException>(() => store.Delete("key"));
        Should.Throw<ObjectDisposedException>(() => store.RemoveExpired(0, 1));
        Should.Throw<ObjectDisposedException>(() => store.ScanAll());
        Should.Throw<ObjectDisposedException>(() => store.Statistics);
    }
}
