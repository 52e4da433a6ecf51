using System.Buffers;
using Pinyon.TestKit;

namespace Pinyon.Store.Tests.Kit;

/// <summary>Tests large values, which are written and read in segments.</summary>
public abstract class LargeValueKit(StoreSetup setup) : StoreKit(setup)
{
    private const long Budget = 8 << 20;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(100)]
    [InlineData(16_300)]
    [InlineData(100_000)]
    [InlineData(1 << 20)]
    [Trait("Tier", "integration")]
    public void A_value_written_in_chunks_can_be_read_and_pinned_after_the_commit(int length)
    {
        EntryStore store = Create();
        byte[] value = BytesOf(length);
        using UncommittedEntry uncommitted = Begin(store, "key", length);
        foreach (byte[] part in value.Chunk(7777)) uncommitted.Append(part);

        store.Get("key").ShouldBeNull();
        store.ScanAll().Seen.ShouldBeEmpty();
        store.Statistics.HeldBytes.ShouldBeGreaterThan(length);
        var options = new WriteOptions(7, 9, ExpiresAt: 800, TimeToIdle: 600) { IsMarked = true };
        store.Write(uncommitted, in options, 1).ShouldBe(new WriteResult(WriteStatus.Stored, 7));

        var sink = new CopySink();
        store.Read(new EntryKey("key"u8), 1, ref sink).ShouldBe(ReadStatus.Found);
        sink.Value.ShouldBe(value);
        sink.Info.ShouldBe(new EntryInfo(length, 7, 9, 800, 600) { IsMarked = true });
        using EntryPin pin = PinEntry(store, "key");
        Join(pin).ShouldBe(value);
        pin.Info.ShouldBe(sink.Info);
        store.Statistics.HeldBytes.ShouldBe(0);
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void A_chunked_value_without_a_TTL_never_expires_but_can_be_given_a_TTL()
    {
        EntryStore store = Create();
        Publish(store, "key", BytesOf(100_000), new WriteOptions(1));
        store.RemoveExpired(long.MaxValue, int.MaxValue);
        store.Info("key").ShouldBe(new EntryInfo(100_000, 1, 0, 0, 0));

        store.Renew("key", new WriteOptions(2, ExpiresAt: 500));
        store.Info("key").ShouldBe(new EntryInfo(100_000, 2, 0, 500, 0));
        store.Renew("key", new WriteOptions(3));
        store.Info("key").ShouldBe(new EntryInfo(100_000, 3, 0, 0, 0));

        store.Get("key", 500).ShouldNotBeNull();
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void Disposing_an_uncommitted_entry_frees_all_of_its_memory()
    {
        EntryStore store = Create();
        long before = store.Statistics.Bytes;
        UncommittedEntry uncommitted = Begin(store, "key", 500_000);
        uncommitted.Append(BytesOf(400_000));
        Memory<byte> rest = uncommitted.GetMemory();
        store.Statistics.Bytes.ShouldBeGreaterThan(before + 500_000);

        uncommitted.Dispose();
        uncommitted.Dispose();

        store.Statistics.Bytes.ShouldBe(before);
        store.CheckConsistency().ShouldBeEmpty();
        Should.Throw<ObjectDisposedException>(() => rest.Span[0] = 1);
        Should.Throw<ObjectDisposedException>(() => uncommitted.GetMemory());
        Should.Throw<ObjectDisposedException>(() => store.Write(uncommitted, default, 0));
    }

    [Fact]
    public void Uncommitted_entries_may_use_at_most_an_eighth_of_the_budget()
    {
        EntryStore store = Create(Budget);
        store.Put("key", "value");
        List<UncommittedEntry> uncommittedEntries = [];
        while (store.BeginWrite(
            new EntryKey($"{uncommittedEntries.Count}".Bytes()), 100_000, 0,
            out UncommittedEntry? uncommitted) is var status
            && status == BeginWriteStatus.Started)
        {
            uncommittedEntries.Add(uncommitted!);
        }

        uncommittedEntries.Count.ShouldBeGreaterThan(1);
        store.Statistics.HeldBytes.ShouldBeLessThanOrEqualTo(Budget / 8);
        store.Get("key").ShouldBe("value");
        store.BeginWrite(new EntryKey("key"u8), Budget, 0, out _).ShouldBe(BeginWriteStatus.TooLarge);
        uncommittedEntries.ForEach(uncommitted => uncommitted.Dispose());
        Begin(store, "key", 100_000).Dispose();
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void Committing_an_incomplete_entry_or_one_from_another_store_throws()
    {
        EntryStore store = Create();
        using UncommittedEntry uncommitted = Begin(store, "key", 10);
        uncommitted.Append("123456789"u8);

        Should.Throw<ArgumentException>(() => store.Write(uncommitted, default, 0)).Message.ShouldContain(": 1 bytes");
        Should.Throw<ArgumentOutOfRangeException>(() => uncommitted.Append("12"u8));
        Should.Throw<ArgumentOutOfRangeException>(() => uncommitted.Advance(2));
        uncommitted.Append("0"u8);
        Should.Throw<ArgumentException>(() => Create().Write(uncommitted, default, 0));

        store.Write(uncommitted, default, 0).Status.ShouldBe(WriteStatus.Stored);
        store.Get("key").ShouldBe("1234567890");
    }

    [Theory]
    [InlineData(4, "z", false)]
    [InlineData(5, "a", false)]
    [InlineData(5, "m", false)]
    [InlineData(5, "z", true)]
    [InlineData(6, "a", true)]
    public void IfNewer_compares_a_chunked_value_like_any_other_value(ulong version, string letter, bool wins)
    {
        EntryStore store = Create();
        string old = new('m', 50_000);
        string value = new string('m', 49_999) + letter;
        store.Put("key", old, new WriteOptions(5));
        using UncommittedEntry uncommitted = Begin(store, "key", value.Length);
        uncommitted.Append(value.Bytes());

        store.Write(uncommitted, new WriteOptions(version, When: Condition.IfNewer), 0)
            .ShouldBe(new WriteResult(wins ? WriteStatus.Stored : WriteStatus.ConditionFailed, wins ? version : 5));

        store.Get("key").ShouldBe(wins ? value : old);
        if (!wins) store.Write(uncommitted, new WriteOptions(7), 0).Status.ShouldBe(WriteStatus.Stored);
        store.Get("key").ShouldBe(value);
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void Committing_an_already_expired_entry_removes_the_old_value()
    {
        EntryStore store = Create();
        long empty = store.Statistics.Bytes;
        store.Put("key", "old");

        Publish(store, "key", BytesOf(50_000), new WriteOptions(2, ExpiresAt: 5), now: 5);

        store.Get("key", 5).ShouldBeNull();
        store.Statistics.Bytes.ShouldBe(empty);
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Theory]
    [InlineData(10)]
    [InlineData(100_000)] // three of these fit one shard's pin limit, should they all hash to it
    public void A_pinned_value_stays_intact_after_removal_or_overwrite_or_eviction(int length)
    {
        EntryStore store = Create(Budget);
        byte[] value = BytesOf(length);
        foreach (string key in new[] { "removed", "replaced", "evicted" })
        {
            Publish(store, key, value, new WriteOptions(1));
        }

        using EntryPin removed = PinEntry(store, "removed");
        using EntryPin replaced = PinEntry(store, "replaced");
        using EntryPin evicted = PinEntry(store, "evicted");
        store.Statistics.HeldBytes.ShouldBe(0);
        store.Delete("removed");
        store.Put("replaced", new string('x', length));
        for (int i = 0; i < 3000; i++) store.Put($"key{i}", new string('v', 5000 + i));

        (store.Get("evicted") is null).ShouldBeTrue();
        store.CheckConsistency().ShouldBeEmpty();
        store.Statistics.Bytes.ShouldBeLessThanOrEqualTo(Budget);
        store.Statistics.HeldBytes.ShouldBeGreaterThan(3 * length);
        EntryPin[] pins = [removed, replaced, evicted];
        foreach (EntryPin pin in pins) Join(pin).ShouldBe(value);

        Array.ForEach(pins, pin => pin.Dispose());
        store.Statistics.HeldBytes.ShouldBe(0);
        store.CheckConsistency().ShouldBeEmpty();
        Should.Throw<ObjectDisposedException>(() => removed.Bytes.FirstSpan[0]);
    }

    [Fact]
    public void Pins_over_an_eighth_of_the_budget_fail_until_others_are_released()
    {
        EntryStore store = Create(Budget);
        for (int i = 0; i < 20; i++) Publish(store, $"key{i}", BytesOf(100_000), default);
        List<EntryPin> pins = [];
        for (int i = 0; i < 20; i++)
        {
            if (store.TryPin(new EntryKey($"key{i}".Bytes()), 0, out EntryPin? pin)) pins.Add(pin);
        }

        pins.Count.ShouldBeInRange(2, (int)(Budget / 8 / 100_000));
        pins.ForEach(pin => pin.Dispose());
        PinEntry(store, "key19").Dispose();
    }

    [Fact]
    public void An_entry_pinned_many_times_is_charged_once_and_held_until_the_last_unpin()
    {
        EntryStore store = Create(Budget);
        byte[] value = BytesOf(300_000);
        Publish(store, "key", value, default);
        EntryPin[] pins = [.. Enumerable.Range(0, 10).Select(_ => PinEntry(store, "key"))];
        store.Delete("key");

        foreach (EntryPin pin in pins[1..]) pin.Dispose();
        Join(pins[0]).ShouldBe(value);
        store.Statistics.HeldBytes.ShouldBeGreaterThan(0);

        pins[0].Dispose();
        store.Statistics.HeldBytes.ShouldBe(0);
        store.Statistics.Hits.ShouldBe(10);
    }

    [Fact]
    public void Pinning_a_missing_key_fails_and_counts_as_a_miss()
    {
        EntryStore store = Create();

        store.TryPin(new EntryKey("key"u8), 0, out EntryPin? pin).ShouldBeFalse();

        pin.ShouldBeNull();
        store.Statistics.Misses.ShouldBe(1);
    }

    [Theory]
    [InlineData(0, 100)]
    [InlineData(65_000, 64 << 10)]
    [InlineData(299_999, 1)]
    public void TryReadRange_copies_the_requested_bytes_when_the_version_matches(int start, int length)
    {
        EntryStore store = Create(Budget);
        byte[] value = BytesOf(300_000);
        Publish(store, "key", value, new WriteOptions(7));
        byte[] part = new byte[length];

        store.TryReadRange(new EntryKey("key"u8), 7, start, part, 0).ShouldBeTrue();

        part.ShouldBe(value[start..(start + length)]);
        store.Statistics.Hits.ShouldBe(0);
    }

    [Fact]
    public void TryReadRange_fails_for_another_version_or_a_range_past_the_end()
    {
        EntryStore store = Create(Budget);
        Publish(store, "key", BytesOf(300_000), new WriteOptions(7));

        store.TryReadRange(new EntryKey("key"u8), 6, 0, new byte[10], 0).ShouldBeFalse();
        store.TryReadRange(new EntryKey("key"u8), 7, 299_991, new byte[10], 0).ShouldBeFalse();
        store.TryReadRange(new EntryKey("key"u8), 7, long.MaxValue, new byte[10], 0).ShouldBeFalse();
        store.TryReadRange(new EntryKey("other"u8), 0, 0, new byte[10], 0).ShouldBeFalse();
    }

    [Fact]
    public void Pinned_and_uncommitted_memory_stays_valid_after_the_store_is_disposed()
    {
        EntryStore store = Create();
        byte[] value = BytesOf(300_000);
        Publish(store, "key", value, default);
        EntryPin pin = PinEntry(store, "key");
        UncommittedEntry uncommitted = Begin(store, "other", 100_000);

        store.Dispose();

        Join(pin).ShouldBe(value);
        uncommitted.Append(value.AsSpan(0, 100_000));
        Should.Throw<ObjectDisposedException>(() => store.Write(uncommitted, default, 0));
        pin.Dispose();
        uncommitted.Dispose();
    }

    private static byte[] BytesOf(int length)
    {
        byte[] bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return bytes;
    }

    private static byte[] Join(EntryPin pin) => pin.Bytes.ToArray();

    private static UncommittedEntry Begin(EntryStore store, string key, long length)
    {
        store.BeginWrite(new EntryKey(key.Bytes()), length, 0, out UncommittedEntry? uncommitted)
            .ShouldBe(BeginWriteStatus.Started);
        return uncommitted!;
    }

    private static void Publish(EntryStore store, string key, byte[] value, WriteOptions options, long now = 0)
    {
        using UncommittedEntry uncommitted = Begin(store, key, value.Length);
        uncommitted.Append(value);
        store.Write(uncommitted, in options, now).Status.ShouldBe(WriteStatus.Stored);
    }

    private static EntryPin PinEntry(EntryStore store, string key)
    {
        store.TryPin(new EntryKey(key.Bytes()), 0, out EntryPin? pin).ShouldBeTrue();
        return pin!;
    }
}
