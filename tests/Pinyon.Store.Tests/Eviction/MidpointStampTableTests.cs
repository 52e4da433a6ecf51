using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class MidpointStampTableTests
{
    private const int Wait = 1000;
    private const int Drift = 10;

    private readonly MidpointStampTable _stamps = new(16, new MidpointSettings { PromotionMilliseconds = Wait });

    [Fact]
    public void An_entry_can_be_promoted_only_after_the_promotion_delay()
    {
        _stamps.RecordAdded(1, now: 5);

        _stamps.CanPromote(1, 5 + Wait - 1).ShouldBeFalse();
        _stamps.CanPromote(1, 5 + Wait).ShouldBeTrue();
    }

    [Fact]
    public void The_promotion_delay_works_when_the_clock_wraps_at_31_bits()
    {
        const long Late = (1L << 31) - 1;
        _stamps.RecordAdded(1, Late);

        _stamps.CanPromote(1, Late + Wait - 1).ShouldBeFalse();
        _stamps.CanPromote(1, Late + Wait).ShouldBeTrue();
    }

    [Fact]
    public void An_entry_that_was_already_moved_can_be_promoted_without_delay()
    {
        _stamps.RecordAdded(1, now: 5);
        _stamps.RecordMoved(1, evictions: 5);

        _stamps.CanPromote(1, 5).ShouldBeTrue();
    }

    [Fact]
    public void EvictionsSince_counts_all_evictions_for_an_entry_that_never_moved()
    {
        _stamps.RecordAdded(1, now: 5);

        _stamps.EvictionsSince(1, 70).ShouldBe(70);
        _stamps.EvictionsSince(2, 70).ShouldBe(70);
    }

    [Fact]
    public void EvictionsSince_counts_from_the_last_move_of_the_entry()
    {
        _stamps.RecordMoved(1, evictions: 60);

        _stamps.EvictionsSince(1, 70).ShouldBe(10);
    }

    [Fact]
    public void A_relocated_entry_keeps_the_record_of_its_last_move()
    {
        _stamps.RecordMoved(1, evictions: 60);
        _stamps.OnRelocated(1, 2);

        _stamps.EvictionsSince(1, 70).ShouldBe(70);
        _stamps.EvictionsSince(2, 70).ShouldBe(10);
    }

    [Fact]
    public void A_sweep_removes_only_the_expired_records()
    {
        _stamps.RecordAdded(1, now: 0);
        _stamps.RecordAdded(2, now: 1);
        _stamps.RecordMoved(3, evictions: 0);
        _stamps.RecordMoved(4, evictions: 1);
        for (int i = 0; i < 16; i++) _stamps.Sweep(now: Wait, evictions: Drift + 1, Drift);
        List<string> faults = [];
        _stamps.CheckConsistency(new HashSet<uint> { 2, 4 }, faults);

        faults.ShouldBeEmpty();
        _stamps.CanPromote(2, Wait).ShouldBeFalse();
        _stamps.EvictionsSince(4, Drift + 1).ShouldBe(Drift);
    }

    [Fact]
    public void Sweeping_keeps_the_table_small_while_entries_are_continuously_added()
    {
        for (uint i = 1; i < 100_000; i++)
        {
            _stamps.Sweep(now: i, evictions: i, Drift);
            _stamps.RecordAdded(i, now: i);
        }

        _stamps.Bytes.ShouldBeLessThan(4 * Wait * sizeof(ulong));
    }
}
