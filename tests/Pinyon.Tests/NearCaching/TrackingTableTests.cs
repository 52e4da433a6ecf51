using Pinyon.Configuration;
using Pinyon.Entries;
using Pinyon.NearCaching;
using Pinyon.Placement;
using Pinyon.Values;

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

    private readonly MemoryBudget _memory = new(1 << 20);
    private readonly TrackingTable _table;

    public TrackingTableTests() => _table = CreateTable();

    [Fact]
    public void Each_priority_leaves_a_part_of_the_shared_budget_to_the_higher_ones()
    {
        const long Hour = ExpirationPolicy.MaxL1Lifetime;
        TrackingTable objects = CreateTable();
        TrackingTable hot = CreateTable();

        int repeated = Fill(_table, GrantReason.RepeatedRead);
        GetUsedShare().ShouldBe(0.5, tolerance: 0.01);

        for (ulong key = 0; objects.TryGrant(key, slot: 0, B, GrantReason.L1, now: 0); key++)
        {
            if (key == 0) objects.Sweep(now: 0);
            (objects.ExtendGrant(key, B, Hour, now: 0) == Hour).ShouldBe(GetUsedShare() <= 0.75);
        }

        GetUsedShare().ShouldBe(0.875, tolerance: 0.01);
        Fill(hot, GrantReason.HotKey).ShouldBeGreaterThan(1500);
        GetUsedShare().ShouldBeInRange(0.99, 1);
        _table.Count.ShouldBe(repeated, "no record with a holder is dropped");
        (_table.Refusals, objects.Refusals, hot.Refusals).ShouldBe((1, 1, 1));
        objects.GetHolders(keyHash: 1, now: Hour).ShouldBe(B);
    }

    [Fact]
    public void Hot_keys_get_records_while_requests_have_borrowed_all_memory()
    {
        var parent = new MemoryBudget(1 << 20);
        var memory = new MemoryBudget(256 << 10, parent: parent);
        var requests = new MemoryBudget(1 << 20, parent: parent);
        var table = new TrackingTable(memory, Locks, static () => 100_000);
        requests.TryReserve(requests.FreeBytes).ShouldBeTrue();
        int repeated = Fill(table, GrantReason.RepeatedRead);

        Fill(table, GrantReason.HotKey);

        table.Count.ShouldBeGreaterThan(repeated + 2000);
        memory.UsedBytes.ShouldBeLessThanOrEqualTo(memory.MaxBytes);
    }

    [Fact]
    public void A_group_has_about_one_record_for_each_entry()
    {
        int entries = 0;
        var table = new TrackingTable(_memory, Locks, () => entries);
        int surplus = Fill(table, GrantReason.HotKey);
        GetUsedShare().ShouldBeLessThan(0.1);

        entries = 5000;
        table.Sweep(now: 0);
        Fill(table, GrantReason.HotKey);

        table.Count.ShouldBe(5000 + surplus);
    }

    [Fact]
    public void Disposing_a_table_returns_its_memory_but_keeps_its_holders()
    {
        Fill(_table, GrantReason.HotKey);

        _table.Dispose();
        _table.Dispose();

        Grant(B, now: 20_000, key: ulong.MaxValue).ShouldBeFalse();
        _memory.UsedBytes.ShouldBe(0);
        _table.GetHolders(keyHash: 1, now: 0).ShouldBe(B);
    }

    [Fact]
    public void The_copy_of_a_repeated_read_is_not_renewed_unless_its_holder_asks()
    {
        _table.TryGrant(Key, slot: 0, B, GrantReason.RepeatedRead, now: 100).ShouldBeTrue();

        Grant(B, now: 10_200, isHot: false).ShouldBeFalse();
        _table.TryGrant(Key, slot: 0, B, GrantReason.RepeatedRead, now: 10_200).ShouldBeTrue();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void The_full_table_of_an_application_is_scanned_and_swept_completely()
    {
        var memory = new MemoryBudget(MemoryPlan.Largest.GetTrackingBytes(entryBytes: 256 << 20));
        var table = new TrackingTable(memory, Locks, countEntries: () => long.MaxValue / 2);
        var random = new Random(1);
        while (table.TryGrant((ulong)random.NextInt64(), random.Next(KeySlot.Count), B, GrantReason.HotKey, now: 0))
        {
            if (table.Count == 1) table.Sweep(now: 0);
        }

        int count = table.Count;

        ulong holders = table.BeginSlotWrite(SlotSet.Of([.. Enumerable.Range(0, 4096)]), now: 0, out SlotSet copied);
        table.EndSlotWrite(copied, holders);
        for (int i = 0; i < TrackingTable.SweepsPerCycle; i++) table.Sweep(now: 20_000);

        count.ShouldBeGreaterThan(500_000);
        (holders, copied.Count).ShouldBe((B, 4096));
        (table.Count, memory.UsedBytes).ShouldBe((0, 0));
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
        ulong refused = (ulong)Fill(_table, GrantReason.HotKey);

        Grant(B, now: 5000, key: refused).ShouldBeFalse();
        Grant(C, now: 5000, key: 9).ShouldBeTrue("tracked keys can have more lease holders");
        _table.BeginWrite(refused, now: 5000).ShouldBe(0ul);
        _table.EndWrite(refused, invalidatedHolders: 0);
        Grant(B, now: 16_000, key: refused).ShouldBeTrue();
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

        for (int i = 0; i < TrackingTable.SweepsPerCycle; i++)
        {
            _table.Sweep(now: 20_000);
        }

        (_table.Count, _memory.UsedBytes).ShouldBe((0, 0));
    }

    // Grants new keys until the first refusal, and returns their number.
    private static int Fill(TrackingTable table, GrantReason reason)
    {
        int before = table.Count;
        while (table.TryGrant((ulong)table.Count, slot: 0, B, reason, now: 0))
        {
            if (table.Count == 1) table.Sweep(now: 0); // The table learns the number of entries.
        }

        return table.Count - before;
    }

    private TrackingTable CreateTable() => new(_memory, Locks, countEntries: () => 1_000_000);

    private double GetUsedShare() => (double)_memory.UsedBytes / _memory.MaxBytes;

    private bool Grant(ulong holder, long now, bool isHot = true, ulong key = Key) =>
        _table.TryGrant(key, slot: 0, holder, isHot ? GrantReason.HotKey : GrantReason.None, now);

    private bool GrantOften(ulong holder, ulong key = Key) =>
        Enumerable.Range(0, 10).Any(_ => Grant(holder, now: 250, key: key));

    private void Write(long now) => _table.EndWrite(Key, _table.BeginWrite(Key, now));
}
