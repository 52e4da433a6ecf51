using Pinyon.HitRates.Caches;
using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>
/// Tests InnoDB's midpoint insertion by example. The capacity is sixteen entries: six old and ten young, plus or minus
/// one.
/// </summary>
public sealed class MidpointLruPolicyTests : IDisposable
{
    private const int Capacity = 16;
    private const int Wait = 1000;

    private readonly FakeEntries _entries = new(200);
    private readonly MidpointLruPolicy _policy;
    private long _now;

    public MidpointLruPolicyTests() => _policy =
        new MidpointLruPolicy(
            _entries.Entries, Capacity, Capacity, new MidpointSettings { PromotionMilliseconds = Wait });

    public void Dispose() => _entries.Dispose();

    [Fact]
    public void The_old_sublist_holds_about_three_eighths_of_a_full_cache()
    {
        Add(1, Capacity);

        _policy.OldCount.ShouldBeInRange(5, 7);
    }

    [Fact]
    public void A_hit_before_the_first_eviction_promotes_nothing()
    {
        Add(1, Capacity);
        _now += Wait;
        Hit(LastIn());

        _policy.MadeYoung.ShouldBe(0);
        _policy.NotMadeYoung.ShouldBe(0);
    }

    [Fact]
    public void With_MovesWhileFilling_a_hit_promotes_an_entry_before_the_cache_is_full()
    {
        var settings = new MidpointSettings { PromotionMilliseconds = 0, MovesWhileFilling = true };
        var policy = new MidpointLruPolicy(_entries.Entries, Capacity, Capacity, settings);
        for (int number = 1; number <= 3; number++) policy.Add(_entries.Write(number, 0, 1), 0, _now);
        policy.RecordHit(FakeEntries.Reference(1), 0, _now);

        policy.MadeYoung.ShouldBe(1);
        policy.CheckConsistency([]).First().ShouldBe(FakeEntries.Reference(1));
    }

    [Fact]
    public void Eviction_takes_older_entries_before_a_newly_inserted_entry()
    {
        // New entries start at the head of the old part, behind the former young ones: 17 is not the next victim.
        Add(1, Capacity + 1);
        int[] victims = [.. Enumerable.Range(0, 5).Select(_ => FakeEntries.Number(_policy.Evict(_now)))];

        victims.ShouldNotContain(Capacity + 1);
    }

    [Fact]
    public void A_hit_before_the_promotion_delay_is_counted_but_does_not_promote()
    {
        Add(1, Capacity + 1);
        _now += Wait - 1;
        Hit(LastIn());

        _policy.NotMadeYoung.ShouldBe(1);
        _policy.MadeYoung.ShouldBe(0);
    }

    [Fact]
    public void A_hit_after_the_promotion_delay_promotes_an_old_entry()
    {
        Add(1, Capacity + 1);
        _now += Wait;
        Hit(LastIn());

        _policy.MadeYoung.ShouldBe(1);
        _policy.NotMadeYoung.ShouldBe(0);
    }

    [Fact]
    public void A_long_scan_does_not_evict_an_entry_in_the_young_sublist()
    {
        Add(1, Capacity + 1);
        _now += Wait;
        int kept = LastIn();
        Hit(kept);
        Add(Capacity + 2, 150);

        _policy.CheckConsistency([]).ShouldContain(FakeEntries.Reference(kept));
    }

    [Fact]
    public void A_hit_in_the_first_quarter_of_the_young_sublist_moves_nothing()
    {
        Add(1, Capacity + 1);
        _now += Wait;
        Hit(Capacity + 1);
        Hit(LastIn());
        (int Made, string Order) before = ((int)_policy.MadeYoung, Order());
        Hit(Capacity + 1);

        Order().ShouldBe(before.Order);
        _policy.MadeYoung.ShouldBe(before.Made);
    }

    [Fact]
    public void A_hit_moves_a_young_entry_that_has_drifted_back_to_the_front()
    {
        Add(1, Capacity + 1);
        _now += Wait;
        Hit(Capacity + 1);
        Hit(LastIn());
        Order().ShouldStartWith($"{LastIn()} {Capacity + 1} ");
        Add(Capacity + 2, Capacity + 5);
        Hit(Capacity + 1);

        Order().ShouldStartWith($"{Capacity + 1} {LastIn()} ");
    }

    [Theory]
    [InlineData(37, 1024, 384)]
    [InlineData(5, 1000, 50)]
    [InlineData(95, 1000, 949)]
    [InlineData(50, 1000, 500)]
    public void The_target_size_of_the_old_sublist_approximates_OldPercent(int percent, int entries, int old) =>
        new MidpointSettings { OldPercent = percent }.GetTargetOldCount(entries).ShouldBe(old);

    private void Add(int first, int last)
    {
        for (int number = first; number <= last; number++)
        {
            _policy.Add(_entries.Write(number, (ulong)number, 1), (ulong)number, _now);
            if (_policy.TotalCharge > Capacity) _policy.Evict(_now);
        }
    }

    // Returns the newest old entry. The entry after it moved to the young list to keep the midpoint in position.
    private static int LastIn() => Capacity - 1;

    private void Hit(int number) => _policy.RecordHit(FakeEntries.Reference(number), (ulong)number, _now);

    // The consistency check walks from front to back, so it returns the entries in list order.
    private string Order() => string.Join(' ', _policy.CheckConsistency([]).Select(FakeEntries.Number));
}
