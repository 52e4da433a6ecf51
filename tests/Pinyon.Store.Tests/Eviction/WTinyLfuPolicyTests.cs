using Pinyon.HitRates.Caches;
using Pinyon.HitRates.Streams;
using Pinyon.HitRates.Traces;
using Pinyon.Store.Eviction;
using Pinyon.TestKit;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>
/// Tests the properties of the default policy: scan resistance, an adaptive window and bounded overhead.
/// </summary>
public sealed class WTinyLfuPolicyTests
{
    private const int Capacity = 1000;
    private const int LastHot = 20_000;

    [Fact]
    public void Hot_entries_survive_a_scan_of_one_time_keys()
    {
        using PolicyCache cache = Make();
        long now = 0;
        for (int round = 0; round < 20; round++)
        {
            for (uint key = 0; key < Capacity / 2; key++) cache.Access(key, now++);
        }

        for (uint key = 100_000; key < 104_000; key++) cache.Access(key, now++);

        int kept = Enumerable.Range(0, Capacity / 2).Count(key => cache.Access((uint)key, now++));
        kept.ShouldBeGreaterThan(Capacity / 2 * 9 / 10);
    }

    [Fact]
    public void The_window_grows_large_when_each_key_repeats_once_soon_afterwards()
    {
        // Every key is requested once, and once more 400 keys later: only LRU gets this right.
        using PolicyCache cache = Make();
        for (uint key = 400; key < 60_000; key++)
        {
            cache.Access(key, key);
            cache.Access(key - 400, key);
        }

        ((WTinyLfuPolicy)cache.Policy).WindowFraction.ShouldBeGreaterThan(0.65);
    }

    [Fact]
    public void An_oversized_loop_shrinks_the_window_and_makes_admission_strict()
    {
        using PolicyCache cache = Make();
        int hits = 0;
        for (int i = 0; i < 200_000; i++)
        {
            if (cache.Access((uint)(i % (Capacity * 2)), i)) hits++;
        }

        var policy = (WTinyLfuPolicy)cache.Policy;
        policy.WindowFraction.ShouldBe(0.005, 0.001);
        policy.IsStrict.ShouldBeTrue();
        hits.ShouldBeGreaterThan(200_000 * 46 / 100, "half would be the optimum; LRU has none");
    }

    [Fact]
    public void A_new_loop_displaces_the_once_popular_keys_of_an_earlier_loop()
    {
        // Strict admission retains entries that were once popular. Aging by the clock hand removes that advantage.
        using PolicyCache cache = Make();
        const int Loop = Capacity * 3 / 2;
        for (int i = 0; i < 100_000; i++) cache.Access((uint)(i % Loop), i);
        int hits = 0;
        for (int i = 0; i < 100_000; i++)
        {
            if (cache.Access((uint)(Loop + (i % Loop)), i) && i >= 50_000) hits++;
        }

        hits.ShouldBeGreaterThan(50_000 * 55 / 100, "two thirds would be the optimum");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void A_window_that_grew_to_the_whole_store_shrinks_during_a_scan()
    {
        // A full shard reports most hits between a write and its eviction, so the window must be able to shrink then
        // too. LRU evicts each hot key before it is requested again. The keys that the shadow caches sample depend on
        // the hash, which differs per process. A shard of this size is sampled completely, so the test must pass for
        // every key set.
        int[] hits = [.. Enumerable.Range(0, Tier.Size(usual: 2, full: 20)).Select(HitsAfterAScan)];

        hits.ShouldAllBe(count => count > LastHot / 2, string.Join(", ", hits));
    }

    [Fact]
    public void The_same_seed_produces_the_same_number_of_hits()
    {
        Trace trace = StreamKinds.Create("phase-mixed", 300, seed: 5);

        Hits(trace).ShouldBe(Hits(trace));

        static int Hits(Trace trace)
        {
            using PolicyCache cache = new(
                300, trace.Unique, seed: 5, entries => new WTinyLfuPolicy(entries, 300, 300));
            return trace.Keys.Index().Count(request => cache.Access(request.Item, request.Index));
        }
    }

    [Fact]
    public void Frequently_requested_keys_keep_hitting_across_repeated_scans()
    {
        // All of main was requested three times. New keys leave at once; a key that was in main comes back and stays.
        using PolicyCache cache = Make();
        long now = 0;
        for (int round = 0; round < 3; round++)
        {
            for (uint key = 0; key < Capacity * 9 / 10; key++) cache.Access(key, now++);
        }

        for (uint key = 10_000; key < 12_000; key++) cache.Access(key, now++);
        int kept = Enumerable.Range(0, Capacity * 9 / 10).Count(key => cache.Access((uint)key, now++));
        for (uint key = 20_000; key < 22_000; key++) cache.Access(key, now++);
        int again = Enumerable.Range(0, Capacity * 9 / 10).Count(key => cache.Access((uint)key, now++));

        again.ShouldBeGreaterThan(kept * 9 / 10);
    }

    [Fact]
    public void A_hit_in_a_mostly_empty_cache_is_counted_but_moves_no_entry()
    {
        using var entries = new FakeEntries(4);
        var policy = new WTinyLfuPolicy(entries.Entries, 100, 100);
        for (int number = 1; number <= 3; number++)
        {
            policy.Add(entries.Write(number, (ulong)number, 1), (ulong)number, 0);
        }

        uint[] before = [.. policy.CheckConsistency([])];

        policy.RecordHit(FakeEntries.Reference(1), 1, 0);

        policy.CheckConsistency([]).ShouldBe(before);
        entries.Entries.GetBits(FakeEntries.Reference(1)).ShouldBe(2, "in the window, requested twice");
    }

    [Fact]
    public void Making_room_for_a_large_value_evicts_unread_entries_before_hot_ones()
    {
        const int HotCount = Capacity * 8 / 10;
        using var entries = new FakeEntries(Capacity);
        var policy = new WTinyLfuPolicy(entries.Entries, Capacity, Capacity);
        for (int number = 1; number <= Capacity; number++)
        {
            uint entry = entries.Write(number, (ulong)number, 1);
            policy.AddCopy(entry, (ulong)number);
            if (number <= HotCount) policy.Promote(entry, AccessFrequency.Repeatedly);
        }

        int[] evicted = [.. Enumerable.Range(0, Capacity / 20).Select(_ => FakeEntries.Number(policy.Evict(now: 0)))];

        evicted.ShouldAllBe(number => number > HotCount);
    }

    [Fact]
    public void The_policy_overhead_is_less_than_four_bytes_per_entry()
    {
        using var entries = new FakeEntries(1);
        var policy = new WTinyLfuPolicy(entries.Entries, 1_000_000, 1_000_000);

        ((double)policy.OverheadBytes / 1_000_000).ShouldBeInRange(3.5, 3.7);
    }

    private static PolicyCache Make() =>
        new(Capacity, unique: 120_000, seed: 3, entries => new WTinyLfuPolicy(entries, Capacity, Capacity));

    /// <summary>Returns the hits among the last requests for hot keys during a scan.</summary>
    private static int HitsAfterAScan(int keySet)
    {
        const int Hot = Capacity / 2;
        uint from = (uint)keySet * 1_000_000;
        List<uint> keys = [];
        for (uint key = from + 400; key < from + 30_000; key++) keys.AddRange([key, key - 400]);
        for (uint i = 0; i < 300_000; i++) keys.Add(from + (i % 5 == 0 ? 30_000 + i / 5 % Hot : 40_000 + i));
        var trace = new Trace("recency, then a scan", [.. keys], (int)from + 340_000);
        using var cache = new StoreCache(
            StoreCache.WithinEntries(Capacity) with { Eviction = EvictionPolicyKind.WTinyLfu }, trace, seed: 3,
            shards: 1);
        return keys.Index().Count(request =>
            cache.Access(request.Item, request.Index) && request.Index >= keys.Count - (5 * LastHot));
    }
}
