using Pinyon.Entries;
using Pinyon.NearCaching;
using Pinyon.Placement;

namespace Pinyon.Tests.NearCaching;

/// <summary>
/// Tests the owner's tracking: which lease holders a write must invalidate, and which gets may be near-cached.
/// </summary>
public sealed class TrackingTableTests
{
    private const ulong Key = 0xABCD;
    private const ulong B = 1;
    private const ulong C = 2;

    private static readonly KeyLockTable Locks = new(new MonotonicTime(TimeProvider.System));

    private readonly TrackingTable _table = new(bytes: 1 << 20, Locks);

    [Fact]
    public void Extended_grants_leave_a_quarter_of_the_table_to_keys_that_become_hot_later()
    {
        const long Hour = ExpirationPolicy.MaxL1Lifetime;
        var table = new TrackingTable(bytes: 20 * TrackingTable.BytesPerRecord, Locks);

        int extended = Enumerable.Range(0, 100).Count(key => table.TryGrant((ulong)key, slot: 0, B, isHot: true, now: 0)
            && table.ExtendGrant((ulong)key, B, Hour, now: 0) == Hour);

        extended.ShouldBe(15);
        table.TryGrant(keyHash: 100, slot: 0, B, isHot: true, now: 20_000).ShouldBeTrue();
        table.TryGrant(keyHash: 0, slot: 0, B, isHot: true, now: 20_000).ShouldBeTrue();
        table.GetHolders(keyHash: 0, now: Hour).ShouldBe(B);
    }

    [Fact]
    public void BeginWrite_returns_all_lease_holders_of_the_key()
    {
        Grant(B, now: 100).ShouldBeTrue();
        Grant(C, now: 200).ShouldBeTrue();
        Grant(C, now: 200, key: Key + 1).ShouldBeTrue();

        _table.BeginWrite(Key, now: 300).ShouldBe(B | C);
        _table.BeginWrite(Key + 1, now: 300).ShouldBe(C);
        _table.BeginWrite(Key + 2, now: 300).ShouldBe(0ul);
    }

    [Fact]
    public void A_write_in_progress_blocks_all_grants_for_its_key()
    {
        Grant(B, now: 100);
        ulong first = _table.BeginWrite(Key, now: 200);
        ulong second = _table.BeginWrite(Key, now: 200);
        second.ShouldBe(first, "no lease holder was invalidated yet");

        GrantOften(B).ShouldBeFalse();
        _table.EndWrite(Key, first);
        GrantOften(B).ShouldBeFalse("the second write is under way");
        _table.EndWrite(Key, second);

        _table.GetHolders(Key, now: 300).ShouldBe(0ul);
        GrantOften(B).ShouldBeTrue();
    }

    [Fact]
    public void An_abandoned_write_leaves_the_lease_holders_unchanged()
    {
        Grant(B, now: 100);
        _table.BeginWrite(Key, now: 200);

        _table.EndWrite(Key, invalidatedHolders: 0);

        _table.GetHolders(Key, now: 300).ShouldBe(B);
    }

    [Theory]
    [InlineData(100 + ExpirationPolicy.MaxNearCacheLifetime + TrackingRecord.RetentionMilliseconds - 1, B)]
    [InlineData(100 + ExpirationPolicy.MaxNearCacheLifetime + TrackingRecord.RetentionMilliseconds, 0)]
    public void A_key_has_no_lease_holders_after_its_grants_expire(long now, ulong holders)
    {
        Grant(B, now: 100);

        _table.GetHolders(Key, now).ShouldBe(holders);
        _table.BeginWrite(Key, now).ShouldBe(holders);
    }

    [Fact]
    public void A_cold_key_is_granted_only_to_a_recent_lease_holder()
    {
        Grant(B, now: 100, isHot: false).ShouldBeFalse();
        _table.Count.ShouldBe(0);
        Grant(B, now: 100).ShouldBeTrue();

        Grant(C, now: 10_500, isHot: false).ShouldBeFalse();
        Grant(B, now: 10_500, isHot: false).ShouldBeTrue("near-cache hits are not counted in the owner's read rates");
        Grant(B, now: 30_000, isHot: false).ShouldBeFalse("it has not read for long");
    }

    [Fact]
    public void A_key_is_not_granted_while_it_is_written_more_often_than_read()
    {
        Grant(B, now: 0).ShouldBeTrue();
        for (int now = 1; now < 1000; now++)
        {
            Write(now);
            Write(now);
            Grant(B, now).ShouldBeFalse($"round {now}");
        }
    }

    [Fact]
    public void Grants_resume_once_reads_outweigh_the_invalidation_cost_of_a_write()
    {
        Grant(B, now: 0);
        Grant(C, now: 0);
        Write(now: 1);

        bool[] granted = [.. Enumerable.Range(2, 4).Select(now => Grant(B, now))];

        // Two reads precede the write, which costs one read plus one per lease holder. Two more make the balance
        // positive.
        granted.ShouldBe([false, true, true, true]);
    }

    [Fact]
    public void A_full_table_rejects_new_keys_until_records_expire()
    {
        var table = new TrackingTable(bytes: 10 * TrackingTable.BytesPerRecord, Locks);
        for (ulong key = 0; key < 10; key++)
        {
            table.TryGrant(key, slot: 0, B, isHot: true, now: 5000).ShouldBeTrue();
        }

        table.TryGrant(10, slot: 0, B, isHot: true, now: 5000).ShouldBeFalse();
        table.TryGrant(9, slot: 0, C, isHot: true, now: 5000).ShouldBeTrue("tracked keys can have more lease holders");
        table.BeginWrite(10, now: 5000).ShouldBe(0ul);
        table.EndWrite(10, invalidatedHolders: 0);
        table.TryGrant(10, slot: 0, B, isHot: true, now: 16_000).ShouldBeTrue();
        table.Count.ShouldBe(1);
    }

    [Fact]
    public void BeginSlotWrite_returns_every_lease_holder_and_blocks_all_grants()
    {
        Grant(B, now: 100, key: 1);
        Grant(C, now: 100, key: 2);

        ulong holders = _table.BeginSlotWrite(SlotSet.All, now: 200, out SlotSet copied);

        holders.ShouldBe(B | C);
        GrantOften(B, key: 3).ShouldBeFalse();
        _table.EndSlotWrite(copied, holders);
        _table.GetHolders(1, now: 300).ShouldBe(0ul);
        _table.GetHolders(2, now: 300).ShouldBe(0ul);
        GrantOften(B, key: 3).ShouldBeTrue();
    }

    [Fact]
    public void A_full_sweep_removes_all_expired_records()
    {
        for (ulong key = 0; key < 1000; key++)
        {
            Grant(B, now: 0, key: key);
        }

        for (int i = 0; i < 256; i++)
        {
            _table.Sweep(now: 20_000);
        }

        _table.Count.ShouldBe(0);
    }

    private bool Grant(ulong holder, long now, bool isHot = true, ulong key = Key) =>
        _table.TryGrant(key, slot: 0, holder, isHot, now);

    private bool GrantOften(ulong holder, ulong key = Key) =>
        Enumerable.Range(0, 10).Any(_ => Grant(holder, now: 250, key: key));

    private void Write(long now) => _table.EndWrite(Key, _table.BeginWrite(Key, now));
}
