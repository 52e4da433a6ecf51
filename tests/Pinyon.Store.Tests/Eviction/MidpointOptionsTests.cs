using Pinyon.Store.Tests.Kit;

namespace Pinyon.Store.Tests.Eviction;

public sealed class MidpointOptionsTests
{
    [Theory]
    [InlineData(10)]
    [InlineData(80)]
    public void Hits_before_the_promotion_delay_count_each_old_entry_as_NotMadeYoung(int percent)
    {
        StoreStatistics counts = UseAll(percent, TimeSpan.FromHours(1));

        counts.MadeYoung.ShouldBe(0);
        counts.NotMadeYoung.ShouldBeInRange(percent - 3, percent + 3);
    }

    [Fact]
    public void Without_a_promotion_delay_hits_count_only_as_MadeYoung()
    {
        StoreStatistics counts = UseAll(37, TimeSpan.Zero);

        counts.MadeYoung.ShouldBeGreaterThan(30);
        counts.NotMadeYoung.ShouldBe(0);
    }

    private static StoreStatistics UseAll(int percent, TimeSpan time)
    {
        using var store = new EntryStore(new StoreOptions
        {
            BudgetBytes = 1 << 20,
            MaxEntries = 100,
            Eviction = EvictionPolicyKind.MidpointLru,
            MidpointOldPercent = percent,
            MidpointOldTime = time,
        });
        for (int i = 0; i <= 100; i++) store.Put($"key{i}", "value");
        for (int i = 0; i <= 100; i++) store.Get($"key{i}");
        store.Put("last", "value"); // the policy processes buffered reads before it evicts
        return store.Statistics;
    }
}
