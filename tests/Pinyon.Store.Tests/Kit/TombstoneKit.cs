using Pinyon.TestKit;

namespace Pinyon.Store.Tests.Kit;

/// <summary>Tests the tombstones that removals leave, and the watermark that rises when there are too many.</summary>
public abstract class TombstoneKit(StoreSetup setup) : StoreKit(setup)
{
    private const long End = 1000;
    private const long Budget = 2 << 20;

    private static readonly WriteOptions Removal = new(10, ExpiresAt: End);

    [Theory]
    [InlineData(true, WriteStatus.Removed)]
    [InlineData(false, WriteStatus.NotFound)]
    internal void A_versioned_removal_leaves_a_tombstone_that_readers_do_not_see(bool isThere, WriteStatus expected)
    {
        EntryStore store = Create();
        long empty = store.Statistics.Bytes;
        if (isThere) store.Put("key", "value", new WriteOptions(9));

        store.Delete("key", Removal).ShouldBe(new WriteResult(expected, 0));

        store.Get("key").ShouldBeNull();
        store.ScanAll().Seen.ShouldBeEmpty();
        store.Delete("key").ShouldBe(new WriteResult(WriteStatus.NotFound, 0));
        store.Renew("key", new WriteOptions(20)).ShouldBe(new WriteResult(WriteStatus.NotFound, 0));
        store.Statistics.Entries.ShouldBe(0);
        store.Statistics.Misses.ShouldBe(1);
        store.Statistics.Tombstones.ShouldBe(1);
        store.Statistics.Bytes.ShouldBeGreaterThan(empty);
    }

    [Theory]
    [InlineData(0, End, 0)]
    [InlineData(10, 0, 0)]
    [InlineData(10, 5, 5)]
    public void A_removal_without_a_version_or_future_expiration_leaves_no_tombstone(
        ulong version, long expiresAt, long now)
    {
        EntryStore store = Create();
        store.Put("key", "value");

        store.Delete("key", new WriteOptions(version, ExpiresAt: expiresAt), now).Status.ShouldBe(WriteStatus.Removed);

        store.Statistics.Tombstones.ShouldBe(0);
    }

    [Theory]
    [InlineData(Condition.Always, 5, true, 5)]
    [InlineData(Condition.IfAbsent, 5, true, 5)]
    [InlineData(Condition.IfPresent, 20, false, 0)]
    [InlineData(Condition.IfVersion, 20, false, 0)]
    [InlineData(Condition.IfNewer, 9, false, 10)]
    [InlineData(Condition.IfNewer, 10, false, 10)]
    [InlineData(Condition.IfNewer, 11, true, 11)]
    internal void Only_an_IfNewer_write_is_compared_with_the_version_of_a_tombstone(
        Condition when, ulong version, bool holds, ulong current)
    {
        EntryStore store = Create();
        store.Delete("key", Removal);

        store.Put("key", "value", new WriteOptions(version, When: when, ExpectedVersion: 10))
            .ShouldBe(new WriteResult(holds ? WriteStatus.Stored : WriteStatus.ConditionFailed, current));

        store.Get("key").ShouldBe(holds ? "value" : null);
        store.Statistics.Tombstones.ShouldBe(holds ? 0 : 1);
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void The_watermark_rejects_a_stale_write_after_the_tombstone_expires()
    {
        EntryStore store = Create();
        long empty = store.Statistics.Bytes;
        store.Delete("one", Removal);
        store.Delete("two", Removal);

        store.Put("one", "value", new WriteOptions(1, When: Condition.IfNewer), End - 1).Status
            .ShouldBe(WriteStatus.ConditionFailed);
        store.Put("one", "value", new WriteOptions(10, When: Condition.IfNewer), End)
            .ShouldBe(new WriteResult(WriteStatus.ConditionFailed, 10));
        store.Put("one", "value", new WriteOptions(11, When: Condition.IfNewer), End).Status
            .ShouldBe(WriteStatus.Stored);
        store.Delete("one", now: End);
        store.RemoveExpired(End, int.MaxValue);

        store.Statistics.Tombstones.ShouldBe(0);
        store.Statistics.Bytes.ShouldBe(empty);
        store.Statistics.Expired.ShouldBe(0);
        store.Statistics.TombstonesDroppedEarly.ShouldBe(0);
    }

    [Fact]
    public void A_scan_raises_the_watermark_to_the_version_of_an_expired_tombstone()
    {
        EntryStore store = Create();
        store.Delete("removed", Removal);

        store.ScanAll(now: End - 1, withTombstones: true);
        store.GetWatermark(0).ShouldBe(0UL);

        store.ScanAll(now: End, withTombstones: true);
        store.GetWatermark(0).ShouldBe(10UL);
    }

    [Fact]
    public void RemoveExpired_raises_the_watermark_to_the_version_of_a_dropped_tombstone()
    {
        EntryStore store = Create();
        store.Delete("removed", Removal);
        store.Delete("replaced", Removal with { Version = 20 });
        store.Put("replaced", "value", new WriteOptions(30, ExpiresAt: End));

        store.RemoveExpired(End - 1, int.MaxValue);
        store.GetWatermark(0).ShouldBe(0UL);

        store.RemoveExpired(End, int.MaxValue);
        store.GetWatermark(0).ShouldBe(10UL);
        store.Statistics.Tombstones.ShouldBe(0);
    }

    [Theory]
    [InlineData(9, WriteStatus.ConditionFailed, 10, 10)]
    [InlineData(10, WriteStatus.NotFound, 10, 10)]
    [InlineData(11, WriteStatus.NotFound, 0, 11)]
    internal void Removing_a_key_that_has_a_tombstone_keeps_the_higher_version(
        ulong version, WriteStatus status, ulong current, ulong stays)
    {
        EntryStore store = Create();
        store.Delete("key", Removal);
        var second = new WriteOptions(version, ExpiresAt: 2 * End, When: Condition.IfNewer);

        store.Delete("key", second).ShouldBe(new WriteResult(status, current));

        EntryInfo left = store.ScanAll(withTombstones: true).Seen.ShouldHaveSingleItem().Info;
        left.Version.ShouldBe(stays);
        left.ExpiresAt.ShouldBe(version < 10 ? End : 2 * End);
    }

    [Fact]
    public void A_repeated_removal_extends_a_tombstone_even_below_the_watermark()
    {
        EntryStore store = Create();
        store.Delete("key", Removal);
        store.RaiseWatermark(0, 20);

        store.Delete("key", Removal with { ExpiresAt = 2 * End });

        store.ScanAll(withTombstones: true).Seen.ShouldHaveSingleItem().Info.ExpiresAt.ShouldBe(2 * End);
    }

    [Fact]
    public void A_scan_that_includes_tombstones_flags_them_as_tombstones()
    {
        EntryStore store = Create();
        store.Put("here", "value", new WriteOptions(3));
        store.Delete("gone", Removal with { Flags = 7, TimeToIdle = 5, IsMarked = true });

        store.ScanAll(withTombstones: true).Seen.ShouldBe(
            [
                ("here", new EntryInfo(5, 3, 0, 0, 0)),
                ("gone", new EntryInfo(0, 10, 7, End, 0) { IsMarked = true, IsTombstone = true }),
            ],
            ignoreOrder: true);
    }

    [Fact]
    public void Tombstones_over_the_limit_are_dropped_early_and_raise_the_watermark()
    {
        EntryStore store = Create(Budget);
        const int Count = 5000;
        for (int i = 1; i <= Count; i++) store.Delete($"key{i}", new WriteOptions((ulong)i, ExpiresAt: End));

        StoreStatistics s = store.Statistics;
        s.TombstonesDroppedEarly.ShouldBeGreaterThan(0);
        (s.Tombstones + s.TombstonesDroppedEarly).ShouldBe(Count);
        store.CheckConsistency().ShouldBeEmpty();
        ulong watermark = store.GetWatermark(0);
        watermark.ShouldBeInRange(1UL, (ulong)Count - 1);
        var newer = new WriteOptions(watermark, When: Condition.IfNewer);
        store.Put("other", "value", newer).ShouldBe(new WriteResult(WriteStatus.ConditionFailed, watermark));
        store.Put("other", "value", newer with { Version = watermark + 1 }).Status.ShouldBe(WriteStatus.Stored);
        store.Put("another", "value", new WriteOptions(1)).Status.ShouldBe(WriteStatus.Stored);
    }

    [Fact]
    public void Removing_a_key_too_long_for_a_tombstone_raises_the_watermark_at_once()
    {
        EntryStore store = Create(Budget);
        for (int i = 0; i < 100; i++) store.Put($"key{i}", "value");

        store.Delete(new string('k', EntryKey.MaxLength), Removal);

        store.Statistics.Entries.ShouldBe(100);
        store.Statistics.Tombstones.ShouldBe(0);
        store.Statistics.TombstonesDroppedEarly.ShouldBe(1);
        store.GetWatermark(0).ShouldBe(10UL);
    }

    [Fact]
    public void Ever_larger_values_can_be_written_to_a_store_full_of_tombstones()
    {
        EntryStore store = Create(Budget);
        for (int i = 1; i <= 5000; i++) store.Delete($"key{i}", new WriteOptions((ulong)i, ExpiresAt: End));
        int length = 8;
        string? last = null;
        while (store.Put("large", new string('v', length)).Status == WriteStatus.Stored)
        {
            last = store.Get("large");
            last.ShouldNotBeNull();
            length += length / 8;
        }

        last.ShouldNotBeNull().Length.ShouldBeGreaterThan(1000);
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void RaiseWatermark_never_lowers_the_watermark()
    {
        EntryStore store = Create();
        store.RaiseWatermark(0, 7);
        store.RaiseWatermark(0, 5);

        store.GetWatermark(0).ShouldBe(7UL);
        Should.Throw<ArgumentOutOfRangeException>(() => store.RaiseWatermark(1, 7));
        Should.Throw<ArgumentOutOfRangeException>(() => store.GetWatermark(-1));
    }

    [Fact]
    public void Entries_below_the_watermark_remain_and_can_be_replaced_or_removed()
    {
        EntryStore store = Create();
        store.Put("key", "value", new WriteOptions(5));
        store.RaiseWatermark(0, 7);
        var newer = new WriteOptions(6, ExpiresAt: End, When: Condition.IfNewer);

        store.Get("key").ShouldBe("value");
        store.Put("key", "other", newer).ShouldBe(new WriteResult(WriteStatus.Stored, 6));
        store.Renew("key", newer).ShouldBe(new WriteResult(WriteStatus.ConditionFailed, 6));
        store.Delete("key", newer).ShouldBe(new WriteResult(WriteStatus.Removed, 0));
        store.Statistics.Tombstones.ShouldBe(1); // some writers may bypass the watermark
    }

    [Theory]
    [InlineData(7, WriteStatus.ConditionFailed)]
    [InlineData(8, WriteStatus.Stored)]
    internal void A_write_below_the_watermark_succeeds_if_its_writer_knows_all_removals(ulong known, WriteStatus status)
    {
        EntryStore store = Create();
        store.RaiseWatermark(0, 7);

        store.Put("key", "value", new WriteOptions(5, When: Condition.IfNewer, ExpectedVersion: known))
            .Status.ShouldBe(status);
    }

    [Fact]
    public void A_dropped_tombstone_raises_only_the_watermark_selected_for_its_key()
    {
        EntryStore store = Create(new StoreOptions
        {
            BudgetBytes = Budget,
            WatermarkCount = 3,
            WatermarkSelector = key => key[0] - 'a',
        });
        for (int i = 1; i <= 5000; i++) store.Delete($"b{i}", new WriteOptions((ulong)i, ExpiresAt: End));

        store.GetWatermark(0).ShouldBe(0UL);
        store.GetWatermark(1).ShouldBeGreaterThan(0UL);
        store.GetWatermark(2).ShouldBe(0UL);
        var newer = new WriteOptions(1, When: Condition.IfNewer);
        store.Put("a", "value", newer).Status.ShouldBe(WriteStatus.Stored);
        store.Put("b", "value", newer).ShouldBe(new WriteResult(WriteStatus.ConditionFailed, store.GetWatermark(1)));
    }
}
