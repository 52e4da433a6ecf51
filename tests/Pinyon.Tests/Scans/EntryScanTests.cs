using Pinyon.Scans;
using static Pinyon.Tests.GroupCluster;

namespace Pinyon.Tests.Scans;

/// <summary>Tests <see cref="ClusterScanner.ExportAsync"/>.</summary>
public sealed class EntryScanTests
{
    private static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);

    [Theory]
    [InlineData(0, true)]
    [InlineData(100, true)]
    [InlineData(64 << 10, true)]
    [InlineData((64 << 10) + 1, false)]
    [InlineData(1 << 20, false)]
    [Trait("Tier", "integration")]
    public void A_scan_through_any_node_returns_all_entry_metadata(int length, bool hasValue) => Run(
        options => options.ReplicaCount = 1,
        async cluster =>
        {
            byte[] bytes = CreateBytes(length);
            var value = new CacheValue(bytes, flags: 7, timeToLive: 10 * Minute)
            {
                ContentType = "text/nut",
                Tags = ["pine", "松"],
                TimeToIdle = 5 * Minute,
            };
            SetResult stored = await cluster.GetGroups()[0].TrySetAsync("k", value, WriteCondition.Always);
            await cluster.AdvanceAsync(Minute);

            foreach (CacheGroup group in cluster.GetGroups())
            {
                ExportedEntry entry = (await ScanAsync(group)).ShouldHaveSingleItem();
                (entry.Key.ToString(), entry.Length, entry.HasValue).ShouldBe(("k", length, hasValue));
                entry.Value.Span.SequenceEqual(bytes.AsSpan(0, hasValue ? length : 0)).ShouldBeTrue();
                (entry.Version, entry.Flags, entry.ContentType).ShouldBe((stored.Version, 7u, "text/nut"));
                entry.Tags.ShouldBe(["pine", "松"]);
                entry.TimeToLive.ShouldNotBeNull().ShouldBe(9 * Minute, tolerance: TimeSpan.FromSeconds(1));
                entry.TimeToIdle.ShouldBe(5 * Minute);
            }
        });

    [Theory]
    [InlineData(150, 60_000)]
    [InlineData(10_000, 100)]
    [Trait("Tier", "integration")]
    public void A_scan_splits_large_results_into_pages_at_the_byte_limit(int count, int length) => Run(async cluster =>
    {
        CacheKey[] keys = CreateKeys(count);
        CacheGroup group = cluster.GetGroups()[0];
        var value = new CacheValue(new byte[length]);
        await group.SetManyAsync([.. keys.Select(key => new BatchWrite(key, value))]);

        List<ExportedEntry> entries = await ScanAsync(group);

        entries.Count.ShouldBe(count);
        entries.Select(entry => entry.Key).ToHashSet().SetEquals(keys).ShouldBeTrue();
        entries.ShouldAllBe(entry => entry.HasValue && entry.Tags.Count == 0);
    });

    [Fact]
    public void A_scan_skips_entries_that_are_gone_or_do_not_match() => Run(
        options =>
        {
            options.NotFoundTimeToLive = 10 * Minute;
            options.Loader = (_, _, _) => new(LoadResult.NotFound);
        },
        async cluster =>
        {
            CacheGroup group = cluster.GetGroups()[0];
            await group.SetManyAsync([new("nut", default), new("nut-removed", default), new("other", default)]);
            await group.SetAsync("nut-expired", new CacheValue { TimeToLive = Minute });
            await group.SetAsync("nut-tagged", new CacheValue { Tags = ["t"] });
            await group.GetAsync("nut-negative");
            await group.RemoveAsync("nut-removed");
            await cluster.AdvanceAsync(2 * Minute);
            await group.RemoveByTagAsync("t");

            List<ExportedEntry> entries = await ScanAsync(group, KeyPattern.StartingWith("nut"));

            entries.ShouldHaveSingleItem().Key.ToString().ShouldBe("nut");
        });

    [Theory]
    [InlineData(100)]
    [InlineData(100_000)]
    public void A_scan_neither_counts_as_a_read_nor_resets_the_time_to_idle(int length) => Run(async cluster =>
    {
        CacheGroup group = cluster.GetGroups()[0];
        await group.SetAsync("k", new CacheValue(new byte[length]) { TimeToIdle = 3 * Minute, Tags = ["t"] });
        await cluster.AdvanceAsync(2 * Minute);

        (await ScanAsync(group)).ShouldHaveSingleItem();

        cluster.GetGroups().Sum(each => each.Statistics.Hits + each.Statistics.Store.Gets).ShouldBe(0);
        await cluster.AdvanceAsync(2 * Minute);
        (await group.GetAsync("k")).ShouldBeNull();
    });

    /// <summary>Returns the entries of all pages, and checks the size of each page.</summary>
    private static async Task<List<ExportedEntry>> ScanAsync(CacheGroup group, KeyPattern pattern = default)
    {
        List<ExportedEntry> entries = [];
        var page = new EntryScanPage([], default);
        do
        {
            page = await group.Api.Scanner.ExportAsync(page.Next, 10_000, pattern);
            page.Entries.Sum(entry => entry.Key.Bytes.Length + entry.Value.Length)
                .ShouldBeLessThanOrEqualTo(EntryScanPage.MaxBytes);
            entries.AddRange(page.Entries);
        }
        while (!page.IsLast);

        return entries;
    }
}
