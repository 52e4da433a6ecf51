using Pinyon.Testing.InProcess;

namespace Pinyon.Tests;

public sealed class GroupMemoryTests
{
    private const long Budget = 64 << 20;

    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData(2, 10_000)]
    [InlineData(2, 3300)]
    [InlineData(16, 10_000)]
    public async Task The_only_busy_group_can_use_ninety_percent_of_the_node_budget(int groups, int valueBytes)
    {
        await using PinyonNode node = CreateNode(groups);

        await WriteAsync(node.GetGroup("g1"), Budget, valueBytes: valueBytes);

        node.GetGroup("g1").Statistics.UsedBytes.ShouldBeInRange(Budget * 90 / 100, Budget);
        node.GetGroup("g1").Statistics.BudgetBytes.ShouldBe(Budget / groups);
        node.GetGroup("g0").Statistics.UsedBytes.ShouldBe(0);
        node.Statistics.BudgetBytes.ShouldBe(Budget);
    }

    [Fact]
    public async Task A_group_reclaims_lent_memory_without_waiting_for_maintenance()
    {
        await using PinyonNode node = CreateNode(2);
        CacheGroup borrower = node.GetGroup("g0");
        CacheGroup owner = node.GetGroup("g1");
        await WriteAsync(borrower, Budget);

        await WriteAsync(owner, Budget * 42 / 100);

        owner.Statistics.Evictions.ShouldBe(0);
        (owner.Statistics.UsedBytes + borrower.Statistics.UsedBytes).ShouldBeInRange(Budget * 90 / 100, Budget);
    }

    [Fact]
    public async Task A_group_lends_its_memory_again_after_its_entries_expire()
    {
        await using PinyonNode node = CreateNode(2);
        await WriteAsync(node.GetGroup("g0"), Budget, TimeSpan.FromSeconds(1));

        _time.Advance(TimeSpan.FromSeconds(5));
        await WriteAsync(node.GetGroup("g1"), Budget);

        node.GetGroup("g1").Statistics.UsedBytes.ShouldBeGreaterThan(Budget * 90 / 100);
    }

    private static async Task WriteAsync(
        CacheGroup group, long bytes, TimeSpan? timeToLive = null, int valueBytes = 10_000)
    {
        var value = new CacheValue(new byte[valueBytes]) { TimeToLive = timeToLive };
        for (int i = 0; i < bytes / valueBytes; i++)
        {
            await group.SetAsync($"key-{i}", value, TestContext.Current.CancellationToken);
        }
    }

    private PinyonNode CreateNode(int groups) => new(new PinyonNodeOptions
    {
        Name = "alone",
        MemoryBytes = Budget,
        TimeProvider = _time,
        Groups = [.. Enumerable.Range(0, groups).Select(number => new GroupOptions { Name = $"g{number}" })],
    });
}
