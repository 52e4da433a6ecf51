using Pinyon.Store.Tests.Kit;

namespace Pinyon.Store.Tests;

/// <summary>Checks that a store never exceeds its maximum entry count, for any limit and number of shards.</summary>
public sealed class MaxEntriesTests
{
    public static TheoryData<EvictionPolicyKind> Policies => [.. Enum.GetValues<EvictionPolicyKind>()];

    [Theory]
    [MemberData(nameof(Policies))]
    [Trait("Tier", "integration")]
    public void The_entry_count_never_exceeds_MaxEntries_with_any_number_of_shards(EvictionPolicyKind policy)
    {
        foreach (int shards in new[] { 1, 2, 4, 8 })
        {
            foreach (int most in new[] { 1, 2, 3, 7, 8, 9, 100, 1001, 2047 })
            {
                var options = new StoreOptions { BudgetBytes = 8 << 20, Eviction = policy, MaxEntries = most };
                using var store = new EntryStore(options, shards);
                string where = $"{policy}, {shards} shards, {most} entries";
                long greatest = 0;
                for (int i = 0; i < 3 * most + 100; i++)
                {
                    store.Put($"key{i}", "value").Status.ShouldBe(WriteStatus.Stored, where);
                    greatest = Math.Max(greatest, store.Statistics.Entries);
                }

                greatest.ShouldBeLessThanOrEqualTo(most, where);
                greatest.ShouldBeGreaterThan(most * 9 / 10 - 1, where);
            }
        }
    }

    [Theory]
    [MemberData(nameof(Policies))]
    [Trait("Tier", "integration")]
    public void The_memory_budget_limits_the_store_when_MaxEntries_is_very_large(EvictionPolicyKind policy)
    {
        using var store = new EntryStore(
            new StoreOptions { BudgetBytes = 1 << 20, Eviction = policy, MaxEntries = int.MaxValue });
        for (int i = 0; i < 100_000; i++) store.Put($"key{i}", "value").Status.ShouldBe(WriteStatus.Stored);

        store.Statistics.Bytes.ShouldBeLessThanOrEqualTo(1 << 20);
        store.Statistics.Entries.ShouldBeGreaterThan(8_000);
    }

    [Fact]
    public void An_odd_MaxEntries_split_over_two_shards_is_not_exceeded()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 64 << 20, MaxEntries = 8647 }, shardCount: 2);
        for (int i = 0; i < 20_000; i++) store.Put($"key{i}", "value");

        store.Statistics.Entries.ShouldBeInRange(8600, 8647);
    }
}
