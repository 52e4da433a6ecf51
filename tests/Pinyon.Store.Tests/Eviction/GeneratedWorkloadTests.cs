using Pinyon.HitRates.Caches;
using Pinyon.HitRates.Runs;
using Pinyon.HitRates.Streams;
using Pinyon.HitRates.Traces;
using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>
/// Checks the policies on generated requests, so that they are protected without the recorded traces of
/// <see cref="GoldenMissesTests"/>. <see cref="Streams.StreamsTests"/> does the same for the default policy.
/// </summary>
public sealed class GeneratedWorkloadTests
{
    private const int Capacity = 200;

    public static TheoryData<string> Workloads => ["phase-popular", "phase-mixed", "scan-twice", "scan-bursts"];

    [Theory]
    [MemberData(nameof(Workloads))]
    public void LRU_misses_exactly_as_often_as_a_simple_list_implementation(string workload)
    {
        Trace trace = Generate(workload);
        List<uint> oldestFirst = [];
        int expected = 0;
        foreach (uint key in trace.Keys)
        {
            if (!oldestFirst.Remove(key)) expected++;
            oldestFirst.Add(key);
            if (oldestFirst.Count > Capacity) oldestFirst.RemoveAt(0);
        }

        CountMisses(trace, entries => new LruPolicy(entries) { Capacity = Capacity }).ShouldBe(expected);
    }

    // These counts were recorded from a revision that matched the independent results on all recorded traces.
    [Theory]
    [InlineData("phase-popular", 0, 27717)]
    [InlineData("phase-popular", 100, 28671)]
    [InlineData("phase-popular", 1000, 45541)]
    [InlineData("scan-bursts", 0, 7266)]
    [InlineData("scan-bursts", 100, 7264)]
    [InlineData("scan-twice", 100, 6639)]
    public void Midpoint_LRU_matches_its_recorded_miss_counts(string workload, int promotionDelay, int expected)
    {
        var settings = new MidpointSettings { PromotionMilliseconds = promotionDelay, MovesWhileFilling = true };

        CountMisses(Generate(workload), entries => new MidpointLruPolicy(entries, Capacity, Capacity, settings))
            .ShouldBe(expected);
    }

    [Theory]
    [InlineData("phase-mixed")]
    [InlineData("scan-bursts")]
    public void WTinyLfu_narrows_the_gap_between_LRU_and_the_optimum_on_skewed_workloads(string workload)
    {
        Trace trace = Generate(workload);
        long optimum = Optimum.Misses(trace, EntryCharge.Budget(trace, Capacity));
        int lru = CountMisses(trace, entries => new LruPolicy(entries) { Capacity = Capacity });

        int misses = CountMisses(trace, entries => new WTinyLfuPolicy(entries, Capacity, Capacity));

        ((double)(lru - misses) / (lru - optimum)).ShouldBeInRange(0.3, 1);
    }

    private static Trace Generate(string workload) => StreamKinds.Create(workload, Capacity, seed: 1);

    private static int CountMisses(Trace trace, Func<PolicyEntryAccessor, IEvictionPolicy> createPolicy)
    {
        using var cache = new PolicyCache(Capacity, trace.Unique, seed: 0, createPolicy);
        return trace.Keys.Index().Count(request => !cache.Access(request.Item, request.Index));
    }
}
