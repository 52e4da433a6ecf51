using Pinyon.Configuration;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Invalidation;

/// <summary>Checks that a removal by tag or prefix affects exactly its own entries, however many there are.</summary>
public sealed class PreciseInvalidationTests
{
    private static readonly CacheKey[] Retained = [.. Enumerable.Range(0, 60).Select(i => new CacheKey($"user:{i}."))];
    private static readonly CacheKey[] Removed = [.. Enumerable.Range(0, 60).Select(i => new CacheKey($"gone:{i}"))];

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Tier", "integration")]
    public void Many_removals_during_a_rolling_restart_neither_lose_nor_resurrect_entries(bool byTag) =>
        Run(async cluster =>
        {
            await FillAsync(cluster);
            await RemoveAsync(cluster.On('a'), "gone:", byTag);

            Task removals = RemoveOthersAsync(cluster, byTag, intervalMilliseconds: 10);
            foreach (char name in "bc")
            {
                await cluster[name].LeaveAsync();
                await cluster.StopAsync(name);
                await cluster.PassAsync(12_000);
                cluster.Start($"{name}", "abc");
                await cluster.PassAsync(3000);
            }

            await removals;
            await ShouldHaveAsync(cluster, Retained, "old");
            await ShouldHaveAsync(cluster, Removed, null);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Tier", "integration")]
    public void A_flood_of_removals_loses_no_unrelated_entry(bool byTag) => Run(async cluster =>
    {
        await FillAsync(cluster);

        await RemoveOthersAsync(cluster, byTag, intervalMilliseconds: 0);

        await ShouldHaveAsync(cluster, Retained, "old");
    });

    [Fact]
    public void Many_concurrent_tag_removals_lose_no_unrelated_entry() => Run(async cluster =>
    {
        await FillAsync(cluster);
        cluster.Transport.BeforeDelivery = (_, _) => new(cluster.PassAsync(1));

        await Task.WhenAll(Enumerable.Range(0, 1300).Select(i => cluster.On('a').RemoveByTagAsync($"{i}").AsTask()));

        await ShouldHaveAsync(cluster, Retained, "old");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void Many_removals_lose_no_unrelated_entry_while_a_member_is_still_starting() => Run(async cluster =>
    {
        await FillAsync(cluster);
        cluster.Start("d", "abcd", isReady: false);
        cluster.Set("abcd");

        await RemoveOthersAsync(cluster, byTag: true, intervalMilliseconds: 10);

        await ShouldHaveAsync(cluster, Retained, "old");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void Many_removals_resurrect_no_entry_while_a_leaving_member_is_partitioned() => Run(async cluster =>
    {
        await FillAsync(cluster);
        cluster.Transport.BeforeDelivery = (_, request) =>
            new(cluster.PassAsync(request.Operation is PeerOperation.Replicate ? 500 : 0));
        Task leave = cluster['c'].LeaveAsync();
        await cluster.PassAsync(100);
        await cluster.CutOffAsync('c', "ab");
        await RemoveAsync(cluster.On('a'), "gone:", byTag: true);
        await RemoveOthersAsync(cluster, byTag: true, intervalMilliseconds: 5);

        cluster.SetLinks("c", "ab", InProcessLinkState.Up);
        await Task.WhenAll(leave, cluster.PassAsync(10_000));

        await ShouldHaveAsync(cluster, Removed, null);
    });

    [Fact]
    public void A_removal_that_is_cancelled_after_being_announced_still_takes_effect() => Run(async cluster =>
    {
        await FillAsync(cluster);
        cluster.Transport.BeforeDelivery = (_, _) => new(cluster.PassAsync(10));
        using var cancellation = new CancellationTokenSource(TimeSpan.FromMilliseconds(5), cluster.Time);

        Task removal = cluster.On('a').RemoveByTagAsync("gone:", cancellation.Token).AsTask();
        await cluster.PassAsync(100);

        removal.IsCanceled.ShouldBeTrue();
        await ShouldHaveAsync(cluster, Removed, null);
    });

    [Theory]
    [InlineData(true, "abc")]
    [InlineData(true, "ab")]
    [InlineData(false, "ab")]
    [Trait("Tier", "integration")]
    public void Many_removals_resurrect_no_entry_while_a_member_is_partitioned(bool byTag, string listed) =>
        Run(async cluster =>
        {
            await FillAsync(cluster);
            await cluster.CutOffAsync('c', "ab");
            foreach (char name in "ab") cluster.SetAt(name, listed);
            await cluster.PassAsync(5000);
            await RemoveAsync(cluster.On('a'), "gone:", byTag);
            await RemoveOthersAsync(cluster, byTag, intervalMilliseconds: 10);

            cluster.SetLinks("c", "ab", InProcessLinkState.Up);
            cluster.Set("abc");
            await cluster.PassAsync(10_000);

            await ShouldHaveAsync(cluster, Removed, null);
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Tier", "integration")]
    public void A_load_that_outlasts_many_removals_is_stored_unless_one_matches(bool byTag) => Run(async cluster =>
    {
        CacheGroup group = cluster.On('a');
        GetOrLeaseResult removed = await group.GetOrLeaseAsync(Removed[0], TimeSpan.FromMinutes(1));
        GetOrLeaseResult unrelated = await group.GetOrLeaseAsync(Retained[0], TimeSpan.FromMinutes(1));
        await RemoveAsync(group, "gone:", byTag);
        await RemoveOthersAsync(cluster, byTag, intervalMilliseconds: 0);

        await group.TrySetAsync(Removed[0], Tagged("gone:"), WriteCondition.IfLeased(removed.Lease!.Value));
        await group.TrySetAsync(Retained[0], Tagged("retained"), WriteCondition.IfLeased(unrelated.Lease!.Value));

        (await cluster.GetAsync('b', Removed[0])).ShouldBeNull();
        (await cluster.GetAsync('b', Retained[0])).ShouldBe("old");
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_removal_leaves_unrelated_entries_in_near_caches(bool byTag) => Run(async cluster =>
    {
        await FillAsync(cluster);
        for (int i = 0; i < 2; i++) await ShouldHaveAsync(cluster, [.. Retained, .. Removed], "old");

        await RemoveAsync(cluster.On('c'), "gone:", byTag);

        long calls = cluster['b'].Statistics.PeerCalls;
        await ShouldHaveAsync(cluster, Retained, "old");
        cluster['b'].Statistics.PeerCalls.ShouldBe(calls);
        await ShouldHaveAsync(cluster, Removed, null);
    });

    [Fact]
    public void Near_caches_reflect_a_removal_as_soon_as_the_owner_applies_it() => Run(async cluster =>
    {
        CacheKey key = ChangingCluster.KeyOf(("abc", 'c'));
        await cluster.SetAsync('a', key, "old");
        for (int i = 0; i < 2; i++) await cluster.GetAsync('b', key);
        var held = new TaskCompletionSource();
        cluster.Transport.BeforeDelivery = (member, request) =>
            member.Name == "b" && request.Operation is PeerOperation.RemoveTag ? new(held.Task) : default;

        Task removal = cluster.On('a').RemoveByTagAsync("tag").AsTask();
        while (cluster.StoredAt('c', key) is not null) await cluster.PassAsync(1);

        cluster.On('b').Statistics.TagWatermarks.ShouldBe(0);
        (await cluster.GetAsync('b', key)).ShouldBeNull();
        held.SetResult();
        await removal;
    });

    [Fact]
    public void Removal_announcements_beyond_the_limit_are_refused_until_older_ones_expire() => Run(async cluster =>
    {
        await FillAsync(cluster);
        for (int i = 0; i < 2; i++) await ShouldHaveAsync(cluster, Removed, "old");
        var invalidator = cluster['b'].GetLocalGroup(PinyonNodeOptions.DefaultGroup).Invalidator;
        var abandoned = new PeerItem("other") { Detail = new UpcomingRemoval(Id: 0, IsPrefix: false) };
        for (ulong id = 1; id <= RemovalFilter.MaxAnnounced; id++)
        {
            invalidator.Announce(abandoned with { Detail = new UpcomingRemoval(id, IsPrefix: false) }, sentAt: 0);
        }

        invalidator.Announce(abandoned, sentAt: 0).ShouldBe(PeerStatus.NotFound);

        await cluster.On('a').RemoveByTagAsync("gone:");

        await ShouldHaveAsync(cluster, Removed, null);
        await cluster.PassAsync(41_000);
        invalidator.Announce(abandoned, sentAt: 0).ShouldBe(PeerStatus.Ok);
    });

    [Theory]
    [InlineData(0, 0.02)]
    [InlineData(300, 0)]
    [Trait("Tier", "integration")]
    public void A_full_cache_reclaims_invalidated_entries_before_evicting_live_ones(
        int pauseMilliseconds, double maxLostShare) =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            const int NewEntries = 50_000;
            CacheGroup group = cluster.On('a');
            var value = new CacheValue(new byte[100]);
            for (int i = 0; i < 120_000; i++) await group.SetAsync($"old:{i}", value);
            await group.RemoveByPrefixAsync("old:");
            await cluster.PassAsync(pauseMilliseconds);

            for (int i = 0; i < NewEntries; i++) await group.SetAsync($"new:{i}", value);

            (await group.CountAsync()).ShouldBeGreaterThanOrEqualTo((long)(NewEntries * (1 - maxLostShare)));
        });

    // Runs a test on three nodes whose tables hold about 1,000 removed tags, or 400 removed prefixes.
    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("", ChangingCluster.Group(replicas: 1, hotReads: 0), cluster =>
        {
            cluster.MemoryBytes = 2 << 20;
            cluster.MemoryPlan = MemoryPlan.Largest with { WorkingBytes = 1 << 20 };
            foreach (char name in "abc") cluster.Start($"{name}", "abc", joins: false);
            return test(cluster);
        });

    private static CacheValue Tagged(string tag) => new("old"u8.ToArray()) { Tags = [tag] };

    private static async Task FillAsync(ChangingCluster cluster)
    {
        foreach (CacheKey key in Retained) await cluster.On('a').SetAsync(key, Tagged("retained"));
        foreach (CacheKey key in Removed) await cluster.On('a').SetAsync(key, Tagged("gone:"));
    }

    private static ValueTask RemoveAsync(CacheGroup group, string name, bool byTag) =>
        byTag ? group.RemoveByTagAsync(name) : group.RemoveByPrefixAsync(name);

    private static async Task RemoveOthersAsync(ChangingCluster cluster, bool byTag, int intervalMilliseconds)
    {
        for (int i = 0; i < (byTag ? 3000 : 1500); i++)
        {
            await RemoveAsync(cluster.On('a'), $"user:{i}:", byTag);
            await cluster.PassAsync(intervalMilliseconds);
        }
    }

    private static async Task ShouldHaveAsync(ChangingCluster cluster, CacheKey[] keys, string? expected)
    {
        foreach (CacheKey key in keys) (await cluster.GetAsync('b', key)).ShouldBe(expected, $"{key}");
    }
}
