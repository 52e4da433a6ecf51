using Pinyon.Messages;
using Pinyon.Scans;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Cluster;

/// <summary>Invalidations, scans and counts succeed while a member is down but still in the member list.</summary>
public sealed class DownMemberTests
{
    private static readonly CacheKey Key = ChangingCluster.KeyInOrder("bac");

    private static readonly string[] Keys = [.. Enumerable.Range(0, 600).Select(i => $"nut-{i}")];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(InProcessLinkState.Refused)]
    [InlineData(InProcessLinkState.Silent)]
    internal void A_clear_removes_replicas_and_near_cache_entries_while_the_owner_is_down(InProcessLinkState link) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1, hotReads: 0), async cluster =>
        {
            await cluster.SetAsync('a', Key, "old");
            for (int i = 0; i < 3; i++) (await cluster.GetAsync('c', Key)).ShouldBe("old");
            cluster.SetLinks("b", "ac", link);

            await cluster.On('a').ClearAsync();

            foreach (char name in "ca") (await cluster.GetAsync(name, Key)).ShouldBeNull();
            await cluster.SetAsync('a', Key, "new");
            cluster.SetLinks("b", "ac", InProcessLinkState.Up);
            await cluster.PassAsync(5_000);
            foreach (char name in "abc") (await cluster.GetAsync(name, Key)).ShouldBe("new");
        });

    [Theory]
    [InlineData(InProcessLinkState.Refused)]
    [InlineData(InProcessLinkState.Silent)]
    internal void A_clear_is_relayed_if_only_its_sender_cannot_reach_the_owner(InProcessLinkState link) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('b', Key, "old");
            cluster.SetLinks("a", "b", link);

            await cluster.On('a').ClearAsync();

            foreach (char name in "bc") (await cluster.GetAsync(name, Key)).ShouldBeNull();
        });

    [Fact]
    public void A_clear_fails_if_the_relay_cannot_deliver_to_a_reachable_member() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            cluster.SetLinks("a", "b", InProcessLinkState.Refused);
            cluster.Transport.BeforeDelivery = async (member, request) =>
            {
                if (member.Name == "b" && request.Operation is PeerOperation.Clear) await cluster.PassAsync(60_000);
            };

            CacheException error =
                await Assert.ThrowsAsync<CacheException>(() => cluster.On('a').ClearAsync(Cancellation).AsTask());

            error.Message.ShouldStartWith("The operation failed on b;");
        });

    [Theory]
    [InlineData("a", 1, InProcessLinkState.Refused)]
    [InlineData("c", 1, InProcessLinkState.Silent)]
    [InlineData("c", 0, InProcessLinkState.Refused)]
    [InlineData("ae", 2, InProcessLinkState.Refused)]
    [InlineData("ce", 1, InProcessLinkState.Silent)]
    internal void Scan_and_count_find_each_readable_key_once_while_members_are_down(
        string down, int replicas, InProcessLinkState link) =>
        ChangingCluster.Run("abcde", ChangingCluster.Group(replicas), async cluster =>
        {
            await FillAsync(cluster);
            cluster.SetLinks(down, string.Concat("abcde".Except(down)), link);

            List<string> listed = await ScanAsync(cluster.On('b'), default);
            long count = await cluster.On('d').CountAsync();

            List<string> readable = [];
            foreach (string key in Keys)
            {
                if (await cluster.GetAsync('b', key) is not null) readable.Add(key);
            }

            if (replicas >= down.Length) readable.Count.ShouldBe(Keys.Length);
            listed.ShouldBe(readable, ignoreOrder: true);
            count.ShouldBe(readable.Count);
        });

    [Fact]
    public void A_count_uses_the_next_fallback_node_when_the_first_fallback_fails() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 2), async cluster =>
        {
            await FillAsync(cluster);
            cluster.SetLinks("b", "ac", InProcessLinkState.Refused);
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                if (request.Header.FallbackRank == 0) return;
                cluster.SetLinks("c", "a", InProcessLinkState.Silent);
                await cluster.PassAsync(60_000);
            };

            (await cluster.On('a').CountAsync()).ShouldBe(Keys.Length);
        });

    [Fact]
    public void A_scan_fails_if_only_the_scanning_node_cannot_reach_an_owner() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster.CutOffAsync('a', "b");

            CacheException error = await Assert.ThrowsAsync<CacheException>(() => ScanAsync(cluster.On('a'), default));

            error.Failure.ShouldBe(CacheFailure.OwnerUnreachable);
        });

    [Fact]
    public void A_scan_lists_every_key_even_if_a_member_is_killed_midway() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            await FillAsync(cluster);
            ScanPage first = await cluster.On('b').Api.Scanner.ListAsync(default, count: 1);
            char owner = cluster['b'].GetOwner(first.Keys[0]).Name[0];
            await cluster.StopAsync(owner);

            List<string> rest = await ScanAsync(cluster.On("cab".First(name => name != owner)), first.Next);

            rest.Union(first.Keys.Select(key => key.ToString())).ShouldBe(Keys, ignoreOrder: true);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_entry_scan_flags_fallback_pages_unless_the_down_member_left_gracefully(bool hasLeft) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            await FillAsync(cluster);
            if (hasLeft) await cluster['b'].LeaveAsync();
            await cluster.StopAsync('b');

            List<EntryScanPage> pages = [await cluster.On('a').Api.Scanner.ExportAsync(default, count: 1_000)];
            while (!pages[^1].IsLast)
            {
                pages.Add(await cluster.On('a').Api.Scanner.ExportAsync(pages[^1].Next, count: 1_000));
            }

            pages.Sum(page => page.Entries.Count).ShouldBe(Keys.Length);
            pages.Count(page => page.IsFromFallback).ShouldBe(hasLeft ? 0 : 2);
        });

    [Fact]
    public void Scan_and_count_fail_on_a_client_that_reaches_no_owner() =>
        ChangingCluster.Run("Cab", ChangingCluster.Group(), async cluster =>
        {
            await cluster.CutOffAsync('C', "ab");

            await Assert.ThrowsAsync<CacheException>(() => ScanAsync(cluster.On('C'), default));
            await Assert.ThrowsAsync<CacheException>(() => cluster.On('C').CountAsync(Cancellation).AsTask());
        });

    [Fact]
    public void Slots_that_wait_for_their_stopped_owner_do_not_count_as_migrating() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), async cluster =>
        {
            await cluster['b'].LeaveAsync();
            await cluster.StopAsync('b');
            await cluster.PassAsync(5_000);

            "ac".Select(name => cluster[name].Statistics.Migration.SlotsMigrating).ShouldBe([0, 0]);
        });

    private static async Task FillAsync(ChangingCluster cluster)
    {
        foreach (string key in Keys) await cluster.SetAsync('b', key, "value");
    }

    /// <summary>Scans to the end, and passes each cursor through its text, as a client does.</summary>
    private static async Task<List<string>> ScanAsync(CacheGroup group, ScanCursor cursor)
    {
        List<string> keys = [];
        do
        {
            ScanPage page = await group.Api.Scanner.ListAsync(cursor, count: 10);
            keys.AddRange(page.Keys.Select(key => key.ToString()));
            ScanCursor.TryParse(page.Next.ToString(), out cursor).ShouldBeTrue();
        }
        while (cursor != default);

        return keys;
    }
}
