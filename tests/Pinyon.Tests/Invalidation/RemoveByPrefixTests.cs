using System.Text;
using Pinyon.Configuration;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Loading;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Invalidation;

/// <summary>A removal by key prefix takes effect immediately on every member, and never lets an entry return.</summary>
public sealed class RemoveByPrefixTests
{
    private static readonly CacheKey Key = ChangingCluster.KeyInOrder("abc");

    [Fact]
    public void RemoveByPrefix_invalidates_exactly_the_earlier_entries_with_the_prefix() =>
        Run(replicas: 1, async cluster =>
        {
            string[] removed = ["user:1", "user:1:name", "user:12", "user:1é"];
            string[] retained = ["user:", "user:2", "User:1", "a user:1"];
            foreach (string key in removed.Concat(retained)) await cluster.SetAsync('a', key, "old");
            await cluster.On('a').SetAsync("user:1:large", new CacheValue(new byte[200_000]));

            await cluster.On('b').RemoveByPrefixAsync("user:1");
            await cluster.SetAsync('c', "user:1:later", "new");

            string[] expected = [.. retained, "user:1:later"];
            (await cluster.On('c').ScanAllAsync().Select(key => $"{key}").ToArrayAsync()).ShouldBe(expected, true);
            foreach (string key in removed) (await cluster.GetAsync('c', key)).ShouldBeNull();
            (await cluster.On('c').OpenReadAsync("user:1:large")).ShouldBeNull();
            await cluster.PassAsync(1000);
            "abc".Sum(node => cluster.On(node).Statistics.Store.Entries).ShouldBe(2 * expected.Length);
        });

    [Theory]
    [InlineData(0)]
    [InlineData(CacheGroup.MaxPrefixLength + 1)]
    public void An_empty_or_overlong_prefix_is_rejected(int length) => Run(replicas: 0, async cluster =>
    {
        CacheKey prefix = length == 0 ? default : new CacheKey(new byte[length]);

        await Assert.ThrowsAsync<ArgumentException>(
            () => cluster.On('a').RemoveByPrefixAsync(prefix, TestContext.Current.CancellationToken).AsTask());
    });

    [Theory]
    [InlineData("key-", null)]
    [InlineData("other", "loaded")]
    public void A_load_during_a_removal_is_stored_only_if_its_key_does_not_match(string prefix, string? expected)
    {
        var result = new TaskCompletionSource<LoadResult>();
        GroupOptions group = ChangingCluster.Group();
        group.LoadScheduler = new ImmediateScheduler();
        group.Loader = (_, _, _) => new(result.Task);
        ChangingCluster.Run("abc", group, async cluster =>
        {
            // Connect first. A removal that arrives as a missed watermark on a new connection discards all loads.
            await cluster['c'].PingAsync("a");
            Task load = cluster.On('b').GetAsync(Key).AsTask();
            await cluster.PassAsync(1);

            await cluster.On('c').RemoveByPrefixAsync(prefix);
            result.SetResult(ScriptedLoader.Text("loaded"));
            await load;

            (await cluster.GetAsync('b', Key)).ShouldBe(expected);
        });
    }

    [Theory]
    [InlineData('a')]
    [InlineData('b')]
    [Trait("Tier", "integration")]
    public void An_owner_or_replica_applies_a_missed_removal_when_it_reconnects(char missing) =>
        Run(replicas: 1, async cluster =>
        {
            string others = "abc".Replace($"{missing}", "", StringComparison.Ordinal);
            await cluster.SetAsync('c', Key, "old");
            await cluster.CutOffAsync(missing, others);
            await cluster.On('c').RemoveByPrefixAsync("key-", TestContext.Current.CancellationToken);
            await cluster.PassAsync(15 * 60_000); // Longer than a watermark is retained while all members are up.
            cluster.StoredAt(missing, Key).ShouldBe("old");

            cluster.SetLinks($"{missing}", others, InProcessLinkState.Up);
            await cluster.PassAsync(10_000);

            "abc".Select(node => cluster.StoredAt(node, Key)).ShouldAllBe(value => value == null);
        });

    [Fact]
    public void Entries_removed_during_migration_do_not_reappear() => Run(replicas: 0, async cluster =>
    {
        CacheKey[] keys = [.. ChangingCluster.KeysOf(("abc", 'a'), ("abcd", 'd')).Take(40)];
        foreach (CacheKey key in keys) await cluster.SetAsync('b', key, "old");
        var held = new TaskCompletionSource();
        cluster.Transport.BeforeReply = (_, request) =>
            new ValueTask(request.Operation is PeerOperation.Replicate ? held.Task : Task.CompletedTask);
        cluster.Start("d", "abcd");
        Task join = cluster.ChangeAsync("abcd");
        await cluster.PassAsync(200);
        cluster['a'].Statistics.Migration.SlotsMigrating.ShouldBePositive();

        await cluster.On('b').RemoveByPrefixAsync("key-1");
        held.SetResult();
        await join;
        await cluster.PassAsync(11 * 60_000);

        cluster.On('d').Statistics.PrefixWatermarks.ShouldBe(0);
        foreach (CacheKey key in keys)
        {
            (await cluster.GetAsync('b', key)).ShouldBe(key.Bytes.Span.StartsWith("key-1"u8) ? null : "old");
        }
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void Ten_thousand_prefix_removals_in_an_hour_merge_no_watermarks() =>
        ChangingCluster.Run("a", ChangingCluster.Group(), async cluster =>
        {
            long smallestLimit = MemoryPlan.ForServer(128 << 20, entryBytes: 64 << 20).WatermarkBytes;
            await cluster.SetAsync('a', "user:0:name", "retained");
            for (int i = 1; i <= 10_000; i++)
            {
                await cluster.On('a').RemoveByPrefixAsync($"user:{i}:");
                await cluster.PassAsync(360);
            }

            GroupStatistics statistics = cluster.On('a').Statistics;
            statistics.PrefixWatermarks.ShouldBeInRange(10_000 / 6, smallestLimit / 400);
            statistics.PrefixWatermarksMerged.ShouldBe(0);
            (await cluster.GetAsync('a', "user:0:name")).ShouldBe("retained");
        });

    [Theory]
    [InlineData('b', null)]
    [InlineData('B', "old")]
    public void Servers_send_merged_prefix_watermarks_to_peers_but_clients_do_not(char sender, string? expected) =>
        ChangingCluster.Run($"a{sender}", ChangingCluster.Group(), async cluster =>
        {
            CacheKey similar = Enumerable.Range(100, 100).Select(i => new CacheKey($"user:{i}-never-removed"))
                .First(key => cluster['a'].GetOwner(key).Name == "a");
            await cluster.SetAsync('a', similar, "old");
            ulong version = (await cluster.On('a').GetAsync(similar))!.Value.Version;
            KeyValuePair<byte[], ulong>[] prefixes = [.. Enumerable.Range(0, 7000).Select(i => KeyValuePair.Create(
                Encoding.ASCII.GetBytes($"user:{i}:".PadRight(CacheGroup.MaxPrefixLength)), version + (ulong)i))];
            cluster[sender].Handler.OnWatermarksReceived(
                new GroupWatermarks("default", 0, 0, []) { Prefixes = prefixes });
            cluster.On(sender).Statistics.PrefixWatermarksMerged.ShouldBePositive();

            await cluster.CutOffAsync(sender, sender is 'B' ? "a" : ""); // A client is connected already.
            cluster.SetLinks($"{sender}", "a", InProcessLinkState.Up);
            await cluster[sender].PingAsync("a");

            (cluster.On('a').Statistics.PrefixWatermarks > 0).ShouldBe(expected is null);
            cluster.StoredAt('a', similar).ShouldBe(expected);
        });

    [Fact]
    public void A_prefix_watermark_more_than_a_day_in_the_future_is_ignored() => Run(replicas: 0, async cluster =>
    {
        cluster['a'].Handler.OnWatermarksReceived(
            new GroupWatermarks("default", 0, 0, []) { Prefixes = [new("key-"u8.ToArray(), ulong.MaxValue)] });

        await cluster.SetAsync('b', Key, "new");

        (await cluster.GetAsync('b', Key)).ShouldBe("new");
    });

    private static void Run(int replicas, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas), test);
}
