using Pinyon.TestKit;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Diagnostics;

/// <summary>Tests how a node reports the entries that it drops in a migration or a merge.</summary>
public sealed class DroppedEntryTests
{
    [Fact]
    public void Health_reports_the_entries_dropped_after_an_outage_for_ten_minutes() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            foreach (int count in new[] { 70, 5 })
            {
                cluster['a'].Context.Counters.EntriesDroppedAfterOutage.Add(count);

                await cluster.PassAsync(595_000);
                cluster['a'].FindProblem("dropped_entries").ShouldNotBeNull().ShouldContain($"outage: {count}.");
                await cluster.PassAsync(10_000);
                cluster['a'].FindProblem("dropped_entries").ShouldBeNull();
            }
        });

    [Theory]
    [InlineData(0)]
    [InlineData(200)]
    public void Entries_that_a_migration_loses_are_counted_and_logged_once(int readsPerKey)
    {
        const int KeysPerNode = 35;
        GroupOptions group = ChangingCluster.Group();
        group.EvictionScope = EvictionScope.None;
        ChangingCluster.Run("a", group, async cluster =>
        {
            cluster.MemoryBytes = 2 << 20;
            cluster.Start("b", "ab");
            await cluster.ChangeAsync("ab");
            await cluster.PassAsync(4_000);
            CacheKey[] keys = [.. "ba".SelectMany(owner => ChangingCluster.KeysOf(("ab", owner)).Take(KeysPerNode))];
            foreach (CacheKey key in keys)
            {
                await cluster.On('a').SetAsync(key, new CacheValue(new byte[40_000]));
                for (int i = 0; i < readsPerKey; i++) await cluster.On('a').GetIfPresentAsync(key);
            }

            await cluster['a'].LeaveAsync();
            await cluster.PassAsync(65_000);

            long lost = keys.Length - cluster.On('b').Statistics.Entries;
            cluster.On('b').Statistics.UnstoredCopies.ShouldBe(lost);
            cluster['b'].FindProblem("unstored_copies").ShouldNotBeNull().ShouldContain($"evicted (count: {lost})");

            // The first entry is logged at once, and the others together a minute later.
            cluster.Log.Events.Count(name => name is "44 CopiesNotStored").ShouldBe(2);
        });
    }
}
