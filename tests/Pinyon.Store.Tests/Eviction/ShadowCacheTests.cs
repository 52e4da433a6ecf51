using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class ShadowCacheTests
{
    private const int Capacity = 100;

    [Fact]
    public void Strict_admission_keeps_nearly_a_full_cache_of_hits_on_an_oversized_loop() =>
        HitsOfALastRound(new WTinyLfuParameters(0.01, IsStrict: true), 150).ShouldBeGreaterThan(90);

    [Fact]
    public void A_full_size_window_always_misses_on_an_oversized_loop_like_LRU() =>
        HitsOfALastRound(new WTinyLfuParameters(1, IsStrict: false), Capacity + 1).ShouldBe(0);

    [Fact]
    public void A_loop_that_fits_in_the_cache_always_hits() =>
        HitsOfALastRound(new WTinyLfuParameters(0.4, IsStrict: false), Capacity).ShouldBe(Capacity);

    [Fact]
    public void Reducing_the_capacity_evicts_entries_on_the_next_access()
    {
        var shadow = new ShadowCache(Capacity, new WTinyLfuParameters(0.4, IsStrict: false)) { Capacity = Capacity };
        for (uint print = 1; print <= Capacity; print++) shadow.Access(print, 1);

        shadow.Capacity = 30;
        shadow.Access(1000, 1);

        shadow.Count.ShouldBe(30);
    }

    private static int HitsOfALastRound(WTinyLfuParameters setting, int loop)
    {
        var shadow = new ShadowCache(Capacity, setting) { Capacity = Capacity };
        int hits = 0;
        for (int round = 1; round <= 20; round++)
        {
            hits = Enumerable.Range(1, loop).Count(print => shadow.Access((uint)print, Math.Min(round, 3)));
        }

        return hits;
    }
}
