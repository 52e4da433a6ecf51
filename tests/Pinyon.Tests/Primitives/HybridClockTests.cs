using Microsoft.Extensions.Time.Testing;

namespace Pinyon.Tests.Primitives;

public sealed class HybridClockTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Next_exceeds_an_observed_version_from_the_same_millisecond()
    {
        ulong theirs = new HybridClock(_time).Next();
        var clock = new HybridClock(_time);

        clock.Observe(theirs);

        clock.Next().ShouldBeGreaterThan(theirs);
    }

    [Fact]
    public void Frequent_clock_exchanges_do_not_push_the_clock_ahead_of_wall_time()
    {
        var one = new HybridClock(_time);
        _time.Advance(TimeSpan.FromMicroseconds(500));
        var other = new HybridClock(_time);

        for (int i = 0; i < 10_000; i++)
        {
            _time.Advance(TimeSpan.FromMicroseconds(100));
            one.Observe(other.Now);
            other.Observe(one.Now);
        }

        HybridClock.Between(new HybridClock(_time).Now, one.Now).ShouldBe(TimeSpan.Zero);
    }

    [Fact]
    public void Next_increases_while_time_stands_still()
    {
        var clock = new HybridClock(_time);

        ulong first = clock.Next();

        clock.Next().ShouldBe(first + 1);
        clock.Now.ShouldBe(first + 1);
    }

    [Theory]
    [InlineData(1UL << 16, 3UL << 16)]
    [InlineData(ulong.MaxValue - (2UL << 16), ulong.MaxValue)]
    [InlineData(ulong.MaxValue - (1UL << 16), ulong.MaxValue)]
    public void Add_saturates_at_the_maximum_timestamp(ulong clock, ulong later) =>
        HybridClock.Add(clock, TimeSpan.FromMilliseconds(2)).ShouldBe(later);

    [Fact]
    public void A_counter_overflow_carries_into_the_milliseconds()
    {
        var clock = new HybridClock(_time);
        ulong first = clock.Next();
        clock.Observe(first | 0xFFFF);

        ulong next = clock.Next();

        (next >> 16).ShouldBe((first >> 16) + 1);
        (next & 0xFFFF).ShouldBe(0u);
    }

    [Fact]
    public void Now_tracks_the_milliseconds_since_the_Unix_epoch()
    {
        var clock = new HybridClock(_time);
        _time.Advance(TimeSpan.FromSeconds(5));

        (clock.Now >> 16).ShouldBe((ulong)_time.GetUtcNow().ToUnixTimeMilliseconds());
    }

    [Fact]
    public void The_clock_keeps_running_after_jumping_to_a_version_far_in_the_future()
    {
        // Write deadlines use this clock. If it stood still, it would accept writes however late they arrive.
        var clock = new HybridClock(_time);
        ulong ahead = HybridClock.Add(clock.Now, TimeSpan.FromDays(3));

        clock.Next(ahead).ShouldBe(ahead + 1);
        _time.Advance(TimeSpan.FromSeconds(4));

        clock.Next().ShouldBeGreaterThanOrEqualTo(HybridClock.Add(ahead, TimeSpan.FromSeconds(3.999)));
    }

    [Fact]
    public void The_clock_catches_up_with_an_observed_later_clock_and_keeps_running()
    {
        var clock = new HybridClock(_time);
        ulong ahead = HybridClock.Add(clock.Now, TimeSpan.FromSeconds(30));

        clock.Observe(ahead);

        clock.Next().ShouldBeGreaterThan(ahead);
        _time.Advance(TimeSpan.FromSeconds(1));
        clock.Now.ShouldBe(HybridClock.Add(ahead, TimeSpan.FromSeconds(1)) & ~0xFFFFul);
        clock.TimesAhead.ShouldBe(0);
    }

    [Fact]
    public void Observing_an_earlier_clock_changes_nothing()
    {
        var clock = new HybridClock(_time);
        ulong now = clock.Next();

        clock.Observe(now - 1);
        clock.Observe(0);

        clock.Now.ShouldBe(now);
    }

    [Fact]
    public void An_observed_clock_more_than_a_minute_ahead_is_counted()
    {
        var clock = new HybridClock(_time);

        clock.Observe(HybridClock.Add(clock.Now, TimeSpan.FromSeconds(61)));

        clock.TimesAhead.ShouldBe(1);
    }

    [Theory]
    [InlineData(ulong.MaxValue)]
    [InlineData(1UL << 63)]
    [InlineData((1UL << 63) - 1)]
    public void An_observed_clock_more_than_a_day_ahead_is_counted_but_not_followed(ulong seen)
    {
        var clock = new HybridClock(_time);
        ulong now = clock.Next();

        clock.Observe(seen);

        clock.Next().ShouldBe(now + 1);
        clock.TimesAhead.ShouldBe(1);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(50)]
    [InlineData(60_000)]
    public void An_observed_clock_just_over_a_day_ahead_advances_the_clock_by_one_day(int past)
    {
        var clock = new HybridClock(_time);
        ulong inADay = HybridClock.Add(clock.Now, TimeSpan.FromDays(1));

        clock.Observe(HybridClock.Add(inADay, TimeSpan.FromMilliseconds(past)));

        clock.Now.ShouldBe(inADay);
        _time.Advance(TimeSpan.FromSeconds(1));
        clock.Now.ShouldBe(HybridClock.Add(inADay, TimeSpan.FromSeconds(1)));
    }

    [Fact]
    public void Next_returns_a_version_above_the_given_version()
    {
        var clock = new HybridClock(_time);
        ulong version = HybridClock.Add(clock.Now, TimeSpan.FromDays(400));

        clock.Next(version).ShouldBe(version + 1);
        clock.Next().ShouldBe(version + 2);
    }

    [Theory]
    [InlineData(ulong.MaxValue)]
    [InlineData(ulong.MaxValue - 1)]
    public void Next_saturates_at_the_maximum_version(ulong above)
    {
        var clock = new HybridClock(_time);

        clock.Next(above).ShouldBe(ulong.MaxValue);
        _time.Advance(TimeSpan.FromSeconds(1));
        clock.Next(above).ShouldBe(ulong.MaxValue);
        clock.Now.ShouldBe(ulong.MaxValue);
    }

    [Fact]
    public void A_timestamp_is_plausible_up_to_a_day_and_a_minute_ahead_or_if_already_reached()
    {
        var clock = new HybridClock(_time);
        TimeSpan most = TimeSpan.FromDays(1) + TimeSpan.FromMinutes(1);
        ulong inADay = HybridClock.Add(clock.Now, most);
        ulong later = HybridClock.Add(clock.Now, most + TimeSpan.FromMilliseconds(1));

        clock.IsPlausible(inADay).ShouldBeTrue();
        clock.IsPlausible(later).ShouldBeFalse();
        clock.IsPlausible(ulong.MaxValue).ShouldBeFalse();
        clock.Next(later);
        clock.IsPlausible(later).ShouldBeTrue("this clock is there itself");
    }

    [Fact]
    public void Next_never_repeats_a_version_across_threads()
    {
        var clock = new HybridClock(TimeProvider.System);
        var issued = new ulong[4][];

        Parallel.For(0, issued.Length, thread =>
        {
            issued[thread] = new ulong[20_000];
            for (int i = 0; i < issued[thread].Length; i++)
            {
                issued[thread][i] = clock.Next();
            }
        });

        issued.ShouldAllBe(own => own.SequenceEqual(own.Order()));
        issued.SelectMany(own => own).Distinct().Count().ShouldBe(80_000);
    }
}
