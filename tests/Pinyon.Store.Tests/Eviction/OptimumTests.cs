using Pinyon.HitRates.Caches;
using Pinyon.HitRates.Runs;
using Pinyon.HitRates.Traces;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>
/// Checks that the offline optimum has as many misses as independent implementations, for entries of equal size.
/// </summary>
public sealed class OptimumTests
{
    [Theory]
    [InlineData("web12", 1376, 19082)]
    [InlineData("oltp", 1000, 423990)]
    [InlineData("scarab", 2584, 580849)]
    [Trait("Tier", "full")]
    public void With_equal_entry_sizes_the_miss_count_matches_the_Belady_algorithm(string trace, int size, int misses)
    {
        Trace requests = TraceFolder.Trace(trace) with { Sizes = null };

        Optimum.Misses(requests, EntryCharge.Budget(requests, size)).ShouldBe(misses);
    }

    [Fact]
    public void The_optimum_bypasses_a_large_entry_to_keep_two_small_entries()
    {
        // Capacity for two small entries. The large one never fits beside them and is bypassed.
        var trace = new Trace("by hand", [0, 1, 2, 0, 1, 2], 3, [10, 10, 200, 10, 10, 200]);
        long budget = EntryCharge.Of(trace, 0) * 2;

        Optimum.Misses(trace, budget).ShouldBe(4);
    }
}
