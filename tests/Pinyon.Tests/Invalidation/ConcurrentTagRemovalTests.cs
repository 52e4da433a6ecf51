using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;
using Pinyon.Values;

namespace Pinyon.Tests.Invalidation;

/// <summary>Checks that concurrent tag removals share their messages, and keep their guarantees.</summary>
public sealed class ConcurrentTagRemovalTests
{
    [Theory]
    [InlineData(1, 1)]
    [InlineData(50, 2)]
    [InlineData(1000, 17)]
    public void Concurrent_removals_share_their_requests(int removals, int broadcasts) => Run(async cluster =>
    {
        const int RequestsPerBroadcast = 3 * 2; // Three steps for each of the two other members.
        await FillAsync(cluster, removals + 1);
        int requests = 0;
        cluster.Transport.BeforeDelivery = (_, request) =>
        {
            if (IsRemoval(request)) requests++;
            return new(cluster.PassAsync(IsRemoval(request) ? 1 : 0));
        };

        await RemoveAsync(cluster, removals);

        requests.ShouldBe(broadcasts * RequestsPerBroadcast);
        (await FindKeysAsync(cluster, 'b', removals + 1)).ShouldBe([removals]);
    });

    [Fact]
    public void A_removal_does_not_join_a_running_broadcast_of_the_same_tag() => Run(async cluster =>
    {
        CacheKey key = ChangingCluster.KeyInOrder("abc");
        var held = new TaskCompletionSource();
        cluster.Transport.BeforeDelivery = (member, request) =>
            member.Name is "c" && request.Items is [{ Detail: InvalidationRound { Watermark: > 0 } }]
                ? new(held.Task)
                : default;
        Task first = cluster.On('a').RemoveByTagAsync("tag").AsTask();
        await cluster.PassAsync(10);
        await cluster.SetAsync('a', key, "newer than the first watermark");

        Task second = cluster.On('a').RemoveByTagAsync("tag").AsTask();
        held.SetResult();
        await Task.WhenAll(first, second);

        (await cluster.GetAsync('b', key)).ShouldBeNull();
    });

    [Fact]
    public void A_cancelled_or_invalid_removal_does_not_affect_the_others() => Run(async cluster =>
    {
        await FillAsync(cluster, 5);
        DelayRemovals(cluster, 10);
        using var cancellation = new CancellationTokenSource(TimeSpan.FromMilliseconds(5), cluster.Time);
        CacheGroup group = cluster.On('a');

        Task running = group.RemoveByTagAsync("running", cancellation.Token).AsTask();
        Task waiting = group.RemoveByTagAsync("waiting", cancellation.Token).AsTask();
        Task early = group.RemoveByTagAsync("4", new CancellationToken(canceled: true)).AsTask();
        await Assert.ThrowsAsync<ArgumentException>(
            async () => await group.RemoveByTagAsync("", TestContext.Current.CancellationToken));
        await RemoveAsync(cluster, 4);

        new[] { running, waiting, early }.ShouldAllBe(removal => removal.IsCanceled);
        (await FindKeysAsync(cluster, 'b', 5)).ShouldBe([4]);
    });

    [Fact]
    public void A_failed_broadcast_fails_all_of_its_callers_and_no_later_one() => Run(async cluster =>
    {
        DelayRemovals(cluster, 60_000);
        Task[] removals = [.. "xyz".Select(tag => cluster.On('a').RemoveByTagAsync($"{tag}").AsTask())];

        foreach (Task removal in removals) await Assert.ThrowsAsync<CacheException>(() => removal);

        DelayRemovals(cluster, 0);
        await RemoveAsync(cluster, 3);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_slow_or_frozen_member_fails_no_removal_of_a_burst(bool isFrozen) => Run(async cluster =>
    {
        // With the slow member, a broadcast takes 4.2 s. Four groups of 64 can then start within the 15-second wait.
        const int Removals = 4 * 64;
        await FillAsync(cluster, Removals);
        if (isFrozen) cluster.Freeze('c');
        else DelayRemovals(cluster, 1400);

        await RemoveAsync(cluster, Removals);

        (await FindKeysAsync(cluster, 'b', Removals)).ShouldBeEmpty();
    });

    [Fact]
    public void Removals_beyond_the_limit_fail_as_busy_and_remove_nothing() => Run(async cluster =>
    {
        int[] tags = [.. Enumerable.Range(0, 300)];
        await FillAsync(cluster, tags.Length);
        DelayRemovals(cluster, 1400);

        Task[] removals = [.. tags.Select(tag => cluster.On('a').RemoveByTagAsync($"{tag}").AsTask())];
        CacheException error = await Assert.ThrowsAsync<CacheException>(() => Task.WhenAll(removals));

        error.Failure.ShouldBe(CacheFailure.Busy);
        (await FindKeysAsync(cluster, 'b', tags.Length)).ShouldBe(tags.Where(tag => removals[tag].IsFaulted));
    });

    [Fact]
    public void All_tags_are_relayed_to_a_member_that_only_the_caller_cannot_reach() => Run(async cluster =>
    {
        cluster.SetLinks("a", "c", InProcessLinkState.Silent);

        await RemoveAsync(cluster, 20);

        cluster.On('c').Statistics.TagWatermarks.ShouldBe(20);
    });

    [Fact]
    public void A_slow_relay_does_not_remove_a_write_that_follows_the_removal() => Run(async cluster =>
    {
        CacheKey key = ChangingCluster.KeyInOrder("cba");
        cluster.SetLinks("a", "c", InProcessLinkState.Refused);
        int deliveries = 0;
        cluster.Transport.BeforeDelivery = (member, request) =>
        {
            bool isToC = member.Name is "c" && request.Operation is PeerOperation.RemoveTag;
            if (!isToC) return new(cluster.PassAsync(request.Operation is PeerOperation.RemoveTag ? 300 : 0));
            return new(cluster.PassAsync(++deliveries == 1 ? 60_000 : 0));
        };

        await cluster.On('a').RemoveByTagAsync("tag");
        await cluster.On('c').SetAsync(key, new CacheValue("later"u8.ToArray()) { Tags = ["tag"] });
        await cluster.PassAsync(2000);

        (await cluster.GetAsync('c', key)).ShouldBe("later");
    });

    [Fact]
    public void A_removal_returns_only_after_its_request_to_a_frozen_member_has_expired() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            await cluster.PassAsync(3_000);
            ulong? notAfter = null;
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                if (request.Operation is not PeerOperation.RemoveTag || notAfter is not null) return;
                notAfter = request.Header.NotAfter;
                cluster.Freeze('b');
                await cluster['a'].PingAsync("b");
                await cluster.PassAsync(60_000);
            };

            await cluster.On('a').RemoveByTagAsync("tag");

            new HybridClock(cluster.Time).Now.ShouldBeGreaterThan(notAfter!.Value);
        });

    [Theory]
    [InlineData('b')]
    [InlineData('X')]
    public void Near_caches_lose_exactly_the_entries_of_the_removed_tags(char reader) => Run(async cluster =>
    {
        cluster.Start("X", "abc", isReady: false);
        await cluster['X'].JoinAsync();
        await FillAsync(cluster, 40);
        for (int i = 0; i < 2; i++) await FindKeysAsync(cluster, reader, 40);
        DelayRemovals(cluster, 1);

        await RemoveAsync(cluster, 20);

        long calls = cluster[reader].Statistics.PeerCalls;
        for (int key = 20; key < 40; key++) (await cluster.GetAsync(reader, $"{key}")).ShouldNotBeNull();
        cluster[reader].Statistics.PeerCalls.ShouldBe(calls);
        (await FindKeysAsync(cluster, reader, 20)).ShouldBeEmpty();
    });

    [Fact]
    public void Near_caches_reflect_every_tag_as_soon_as_the_owner_removes_it() => Run(async cluster =>
    {
        CacheKey key = ChangingCluster.KeyInOrder("bac");
        await cluster.SetAsync('a', key, "old");
        for (int i = 0; i < 2; i++) await cluster.GetAsync('c', key);
        DelayRemovals(cluster, 10);

        var removals = Task.WhenAll(RemoveAsync(cluster, 5), cluster.On('a').RemoveByTagAsync("tag").AsTask());
        while (cluster.StoredAt('b', key) is not null) await cluster.PassAsync(1);

        (await cluster.GetAsync('c', key)).ShouldBeNull();
        await removals;
    });

    [Fact]
    public void Expiring_all_entries_does_not_share_a_broadcast_because_it_is_not_announced() => Run(async cluster =>
    {
        int unannounced = 0;
        cluster.Transport.BeforeDelivery = (_, request) =>
        {
            if (request.Items is [{ Detail: InvalidationRound { Announcement: null } }]) unannounced++;
            return new(cluster.PassAsync(1));
        };

        await Task.WhenAll(RemoveAsync(cluster, 5), cluster.On('a').RemoveByTagAsync(TagList.Expired).AsTask());

        unannounced.ShouldBe(4);
    });

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1, hotReads: 0), test);

    private static bool IsRemoval(PeerRequest request) =>
        request.Operation is PeerOperation.AnnounceRemoval or PeerOperation.RemoveTag;

    private static void DelayRemovals(ChangingCluster cluster, int milliseconds) =>
        cluster.Transport.BeforeDelivery = (member, request) =>
            member.Name is "c" && IsRemoval(request) ? new(cluster.PassAsync(milliseconds)) : default;

    // Stores numbered keys, each with its number as its tag.
    private static async Task FillAsync(ChangingCluster cluster, int count)
    {
        for (int i = 0; i < count; i++)
        {
            await cluster.On('a').SetAsync($"{i}", new CacheValue("old"u8.ToArray()) { Tags = [$"{i}"] });
        }
    }

    private static Task RemoveAsync(ChangingCluster cluster, int count) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(tag => cluster.On('a').RemoveByTagAsync($"{tag}").AsTask()));

    private static async Task<List<int>> FindKeysAsync(ChangingCluster cluster, char reader, int count)
    {
        List<int> found = [];
        for (int key = 0; key < count; key++)
        {
            if (await cluster.GetAsync(reader, $"{key}") is not null) found.Add(key);
        }

        return found;
    }
}
