using Pinyon.Store.Tests.Kit;

namespace Pinyon.Store.Tests;

/// <summary>Checks that a store never exceeds its maximum entry count, for any limit and number of shards.</summary>
public sealed class MaxEntriesTests
{
    public static TheoryData<EvictionPolicyKind> Policies => [.. Enum.GetValues<EvictionPolicyKind>()];

    [Theory]
    [MemberData(nameof(Policies))]
    [Trait("Tier", "integration")]
    public void Write_ManyMoreThanMaxEntries_HoldsAtMostThat(EvictionPolicyKind policy)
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
    public void Write_MaxEntriesFarAboveWhatFits_UsesTheBudget(EvictionPolicyKind policy)
    {
        using var store = new EntryStore(
            new StoreOptions { BudgetBytes = 1 << 20, Eviction = policy, MaxEntries = int.MaxValue });
        for (int i = 0; i < 100_000; i++) store.Put($"key{i}", "value").Status.ShouldBe(WriteStatus.Stored);

        store.Statistics.Bytes.ShouldBeLessThanOrEqualTo(1 << 20);
        store.Statistics.Entries.ShouldBeGreaterThan(8_000);
    }

    [Fact]
    public void Write_TheCaseThatWasReported_HoldsNoMore()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 64 << 20, MaxEntries = 8647 }, shardCount: 2);
        for (int i = 0; i < 20_000; i++) store.Put($"key{i}", "value");

        store.Statistics.Entries.ShouldBeInRange(8600, 8647);
    }
}
