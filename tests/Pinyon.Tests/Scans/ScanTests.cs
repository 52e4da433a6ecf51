using System.Text;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Scans;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;
using Pinyon.Values;

namespace Pinyon.Tests.Scans;

/// <summary>Tests scans of a cluster's keys, which return each key at least once through any node.</summary>
public sealed class ScanTests : IAsyncDisposable
{
    private TestCluster _cluster = TestCluster.Of("a", "b", "c");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(1)]
    [InlineData(10)]
    [InlineData(int.MaxValue)]
    public async Task A_paged_scan_lists_every_key_exactly_once(int count)
    {
        string[] keys = await FillAsync(500);
        List<string> seen = [];
        ScanCursor cursor = default;
        do
        {
            ScanPage page = await On("b").Api.Scanner.ListAsync(cursor, count, cancellationToken: Cancellation);
            seen.AddRange(page.Keys.Select(key => key.ToString()));
            ScanCursor.TryParse(page.Next.ToString(), out cursor).ShouldBeTrue();
            cursor.ShouldBe(page.Next);
        }
        while (cursor != default);

        seen.Distinct().ShouldBe(keys, ignoreOrder: true);
        seen.Count.ShouldBe(500, "nothing was written meanwhile");
    }

    [Fact]
    public async Task ScanAll_lists_only_the_keys_that_match_the_pattern()
    {
        await FillAsync(100);

        string[] seen = [.. (await ToListAsync(On("a").ScanAllAsync(KeyPattern.StartingWith("nut-1"), Cancellation)))];

        seen.ShouldBe(["nut-1", .. Enumerable.Range(10, 10).Select(i => $"nut-{i}")], ignoreOrder: true);
    }

    [Fact]
    public async Task A_scan_lists_every_stable_key_while_others_are_added_and_removed()
    {
        string[] keys = await FillAsync(300);
        List<string> seen = [];
        ScanCursor cursor = default;
        for (int i = 0; i == 0 || cursor != default; i++)
        {
            ScanPage page = await On("a").Api.Scanner.ListAsync(cursor, 5, cancellationToken: Cancellation);
            seen.AddRange(page.Keys.Select(key => key.ToString()));
            cursor = page.Next;
            foreach (int other in Enumerable.Range(i * 50, 50)) await SetAsync($"other-{other}");
            if (i > 0) await On("c").RemoveAsync($"other-{i}", Cancellation);
        }

        keys.Except(seen).ShouldBeEmpty();
    }

    [Fact]
    public async Task Scan_and_count_skip_expired_and_invalidated_entries()
    {
        await FillAsync(40);
        var brief = new CacheValue("x"u8.ToArray(), timeToLive: TimeSpan.FromSeconds(1));
        await On("a").SetAsync("brief", brief, Cancellation);
        await On("a").SetAsync("tagged", new CacheValue("x"u8.ToArray()) { Tags = ["tree"] }, Cancellation);
        (await On("b").CountAsync(Cancellation)).ShouldBe(42);

        _cluster.Time.Advance(TimeSpan.FromSeconds(2));
        await On("a").RemoveByTagAsync("tree", Cancellation);
        (await On("b").CountAsync(Cancellation)).ShouldBe(40);

        await On("a").ClearAsync(Cancellation);
        (await On("b").CountAsync(Cancellation)).ShouldBe(0);
        (await ToListAsync(On("c").ScanAllAsync(cancellationToken: Cancellation))).ShouldBeEmpty();
    }

    [Fact]
    public async Task Scan_and_count_see_each_replicated_key_once()
    {
        await _cluster.DisposeAsync();
        _cluster = TestCluster.With(new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = 2 });
        string[] keys = await FillAsync(100);

        (await On("b").CountAsync(Cancellation)).ShouldBe(100);
        (await ToListAsync(On("b").ScanAllAsync(cancellationToken: Cancellation))).ShouldBe(keys, ignoreOrder: true);
    }

    [Fact]
    public async Task Scan_and_count_skip_negative_cache_entries()
    {
        await _cluster.DisposeAsync();
        _cluster = TestCluster.With(new GroupOptions
        {
            Name = PinyonNodeOptions.DefaultGroup,
            Loader = (key, _, _) => ValueTask.FromResult(
                key.ToString().StartsWith("nut", StringComparison.Ordinal)
                    ? LoadResult.Found("x"u8.ToArray())
                    : LoadResult.NotFound),
            NotFoundTimeToLive = TimeSpan.FromMinutes(1),
        });
        CacheKey[] keys = ["nut-1", "nut-2", "cone-1", "cone-2"];
        await On("a").GetManyAsync(keys, Cancellation);

        (await On("b").CountAsync(Cancellation)).ShouldBe(2);
        (await ToListAsync(On("b").ScanAllAsync(cancellationToken: Cancellation)))
            .ShouldBe(["nut-1", "nut-2"], ignoreOrder: true);
    }

    [Fact]
    public async Task A_cursor_that_no_node_knows_restarts_the_scan()
    {
        await FillAsync(100);
        ScanPage first = await On("a").Api.Scanner.ListAsync(default, 1, cancellationToken: Cancellation);

        ScanPage page = await On("a").Api.Scanner.ListAsync(new ScanCursor(1, 1UL << 63), 1, default, Cancellation);

        page.Keys.ShouldBe(first.Keys);
        page.Next.ShouldBe(first.Next);
    }

    [Fact]
    public void A_full_scan_pass_cache_evicts_the_oldest_pass()
    {
        var cache = new ScanPassCache();

        uint[] ids =
            [.. Enumerable.Range(0, ScanPassCache.Capacity + 1).Select(i => cache.Add(new ScanPass(SlotSet.Of([i]))))];

        ids.Where(id => cache.Find(id) is null).ShouldBe([ids[0]]);
    }

    [Fact]
    public void The_routing_key_created_for_a_slot_hashes_to_the_same_slot() => SlotSet.All
        .Where(slot => KeySlot.Of(KeySlot.CreateKey(slot), useHashTags: true) != slot).Count.ShouldBe(0);

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("a")]
    [InlineData(".a")]
    [InlineData("xyz.a")]
    [InlineData("0.")]
    [InlineData("-1.a")]
    [InlineData("1.2.3")]
    [InlineData("11112222333344445.a")]
    public void TryParse_rejects_an_invalid_cursor(string? text) => ScanCursor.TryParse(text, out _).ShouldBeFalse();

    [Theory]
    [InlineData(1, 1, false)] // the cursor does not advance
    [InlineData(1, 2, true)]
    [InlineData(1, 0, true)]
    [InlineData(ulong.MaxValue, 1, false)]
    public async Task A_scan_fails_with_InvalidReply_if_a_member_moves_the_cursor_backward(
        ulong position, ulong next, bool isGood)
    {
        ulong returned = position;
        AnswerB(() => new PeerScanPage(returned, 0, []));
        ScanCursor cursor = default;
        while (cursor.Position == 0)
        {
            cursor = (await On("a").Api.Scanner.ListAsync(cursor, int.MaxValue, cancellationToken: Cancellation)).Next;
        }

        returned = next;

        Task<ScanPage> scan = On("a").Api.Scanner.ListAsync(cursor, 1, cancellationToken: Cancellation).AsTask();

        if (isGood) (await scan).Keys.ShouldBeEmpty();
        else (await Should.ThrowAsync<CacheException>(scan)).Failure.ShouldBe(CacheFailure.InvalidReply);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_scan_reply_with_no_page_or_no_slots_fails_with_InvalidReply(bool hasPage)
    {
        AnswerB(() => hasPage ? new PeerScanPage(0, 0, []) { SkippedSlots = SlotSet.All } : null);

        (await Should.ThrowAsync<CacheException>(On("a").CountAsync(Cancellation).AsTask())).Failure
            .ShouldBe(CacheFailure.InvalidReply);
    }

    [Theory]
    [InlineData(0UL)]
    [InlineData(1UL)]
    [InlineData(0x8000_0000_0000_0001UL)]
    [InlineData(ulong.MaxValue)]
    public async Task A_scan_with_the_maximum_count_terminates_from_any_position(ulong position)
    {
        await FillAsync(100);
        var header = new PeerHeader(_cluster["b"].RingChecksum, Clock: 0, IsRedirected: false, NotAfter: 0);
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First();
        var item = new PeerItem(key) { Scan = new PeerScan(position, int.MaxValue) };
        var request = new PeerRequest(PeerOperation.Scan, PinyonNodeOptions.DefaultGroup, header, [item]);

        PeerReply reply = await _cluster["b"].Handler.HandleAsync(request, Cancellation);

        reply.Results[0].Page.ShouldNotBeNull().NextCursor.ShouldBe(0UL);
    }

    [Fact]
    public async Task A_page_of_long_keys_ends_at_the_byte_limit()
    {
        foreach (int i in Enumerable.Range(0, 1_000)) await SetAsync($"{i}{new string('x', 4_000)}");

        ScanPage page = await On("a").Api.Scanner.ListAsync(default, int.MaxValue, cancellationToken: Cancellation);

        page.Keys.Count.ShouldBeInRange(65, 65 + 96, "a page ends with the bucket group in which it reaches 256 KB");
        (await On("a").CountAsync(Cancellation)).ShouldBe(1_000);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_count_includes_all_keys_of_a_peer_that_needs_several_batches()
    {
        const int Count = 101_000;
        CacheKey[] keys = [.. Enumerable.Range(0, 4 * Count).Select(i => new CacheKey($"{i}"))
            .Where(key => _cluster["a"].GetOwner(key).Name == "b").Take(Count)];
        keys.Length.ShouldBe(Count);
        var header = new PeerHeader(_cluster["b"].RingChecksum, 0, IsRedirected: false, NotAfter: ulong.MaxValue);
        await _cluster["b"].GetLocalGroup("default").Executor.ExecuteAsync(new PeerRequest(
            PeerOperation.Set, "default", header, [.. keys.Select(key => new PeerItem(key))]), Cancellation);

        (await On("a").CountAsync(Cancellation)).ShouldBe(Count);
    }

    [Theory]
    [InlineData(100_095)] // the last entries of a step are returned in whole bucket groups
    [InlineData(int.MaxValue)]
    public async Task A_count_is_the_sum_of_the_counts_that_members_report(int said)
    {
        AnswerB(() => new PeerScanPage(0, said, []));

        (await On("a").CountAsync(Cancellation)).ShouldBe(said);
    }

    [Fact]
    public async Task An_impossibly_large_count_fails_with_InvalidReply()
    {
        AnswerB(() => new PeerScanPage(0, long.MaxValue, []));

        (await Should.ThrowAsync<CacheException>(On("a").CountAsync(Cancellation).AsTask())).Failure
            .ShouldBe(CacheFailure.InvalidReply);
    }

    [Fact]
    public void A_scan_rejects_a_page_size_of_zero() => Should.Throw<ArgumentOutOfRangeException>(
        () => On("a").Api.Scanner.ListAsync(default, 0, cancellationToken: Cancellation).AsTask());

    private void AnswerB(Func<PeerScanPage?> page) => _cluster.Transport.Listen(
        TestCluster.MemberNamed("b"),
        new ScriptedPeer(request => new PeerReply(
            request.Header.RingChecksum, request.Header.Clock, [new PeerResult(PeerStatus.Ok) { Page = page() }])));

    private async Task<string[]> FillAsync(int count)
    {
        string[] keys = [.. Enumerable.Range(0, count).Select(i => $"nut-{i}")];
        foreach (string key in keys) await SetAsync(key);
        return keys;
    }

    private Task SetAsync(string key) =>
        On("a").SetAsync(key, new CacheValue(Encoding.ASCII.GetBytes(key)), Cancellation).AsTask();

    private static async Task<List<string>> ToListAsync(IAsyncEnumerable<CacheKey> keys)
    {
        List<string> list = [];
        await foreach (CacheKey key in keys) list.Add(key.ToString());
        return list;
    }

    private CacheGroup On(string node) => _cluster[node].GetGroup("default");
}
