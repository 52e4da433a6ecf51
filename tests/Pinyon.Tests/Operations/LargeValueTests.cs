using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Values;

namespace Pinyon.Tests.Operations;

/// <summary>Large values are read in place, and a reply copies only a bounded amount of small values.</summary>
[Collection(typeof(RunsAlone))]
public sealed class LargeValueTests : IAsyncDisposable
{
    private const int Megabyte = 1 << 20;

    /// <summary>The node's group has 64 MB, so about 7 MB may be read at once.</summary>
    private const int Large = 5 * Megabyte;

    private static readonly string[] Keys = ["one", "two"];

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly TestCluster _cluster = new() { TransportBudgetBytes = 4 * (8 << 20) };
    private readonly PinyonNode _node;

    public LargeValueTests() => _node = _cluster.Start("a", [TestCluster.MemberNamed("a")]);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private CacheGroup Group => _node.GetGroup(PinyonNodeOptions.DefaultGroup);

    private MemoryBudget Budget => _node.Budgets.RepliesSent;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task OpenRead_streams_a_large_value_in_chunks_without_a_full_copy()
    {
        byte[] value = await SetAsync("k", Large);
        byte[] chunk = new byte[100_000];
        long before = Allocations.OnThisThread();

        CacheEntry entry = (await Group.Api.OpenAsync("k", load: true, Token)).ShouldNotBeNull();
        await using Stream stream = entry.Stream.ShouldNotBeNull();
        (entry.Length, entry.Bytes.Length).ShouldBe((Large, 0));
        for (int at = 0, count; (count = await stream.ReadAsync(chunk, Token)) > 0; at += count)
        {
            chunk.AsSpan(0, count).SequenceEqual(value.AsSpan(at, count)).ShouldBeTrue();
        }

        stream.Position.ShouldBe(Large);
        (Allocations.OnThisThread() - before).ShouldBeLessThan(Megabyte);
    }

    [Fact]
    public async Task OpenRead_returns_a_tagged_value_without_its_metadata_prefix()
    {
        byte[] value = RandomBytes(200_000);
        await Group.SetAsync("k", new CacheValue(value) { Tags = ["one", "two"] }, Token);

        (await ReadAsync((await Group.Api.OpenAsync("k", load: true, Token)).ShouldNotBeNull())).ShouldBe(value);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task An_open_stream_still_reads_the_old_value_after_a_replacement()
    {
        byte[] value = await SetAsync("k", Large);
        CacheEntry entry = (await Group.Api.OpenAsync("k", load: true, Token)).ShouldNotBeNull();

        await SetAsync("k", 100);
        await Group.RemoveAsync("k", Token);

        (await ReadAsync(entry)).ShouldBe(value);
    }

    [Fact]
    public async Task OpenRead_returns_a_small_value_in_memory_instead_of_as_a_stream()
    {
        byte[] value = await SetAsync("k", PeerResult.MaxInlineValueLength);

        CacheEntry entry = (await Group.Api.OpenAsync("k", load: true, Token)).ShouldNotBeNull();

        entry.Stream.ShouldBeNull();
        entry.Bytes.ToArray().ShouldBe(value);
    }

    [Fact]
    public async Task A_reply_that_starts_with_a_large_value_carries_no_other_value()
    {
        await SetAsync("long", Large);
        await SetAsync("short", 10);

        using PeerReply reply = await SendAsync(Get("long", "short"));

        reply.Results.Select(result => (result.Status, result.Length)).ShouldBe(
            [(PeerStatus.Found, Large), (PeerStatus.NotSent, 0)]);
    }

    [Fact]
    public async Task A_large_value_later_in_a_batch_is_left_for_the_next_reply()
    {
        await SetAsync("long", Large);
        await SetAsync("short", 10);

        using PeerReply reply = await SendAsync(Get("short", "long", "short"));

        reply.Results.Select(result => result.Status).ShouldBe(
            [PeerStatus.Found, PeerStatus.NotSent, PeerStatus.Found]);
    }

    [Fact]
    public async Task At_the_pin_limit_a_prompt_reader_can_still_finish_a_replaced_value()
    {
        byte[][] values = [.. await Task.WhenAll(Keys.Select(key => SetAsync(key, Large)))];
        CacheEntry first = (await Group.Api.OpenAsync(Keys[0], load: true, Token)).ShouldNotBeNull();

        ValueTask<CacheEntry?> second = Group.Api.OpenAsync(Keys[1], load: true, Token);
        await SetAsync(Keys[0], 100);

        (await ReadAsync(first)).AsSpan().SequenceEqual(values[0]).ShouldBeTrue();
        (await ReadAsync((await second).ShouldNotBeNull())).AsSpan().SequenceEqual(values[1]).ShouldBeTrue();
    }

    [Fact]
    public async Task At_the_pin_limit_OpenRead_does_not_wait_for_a_slow_reader()
    {
        byte[][] values = [.. await Task.WhenAll(Keys.Select(key => SetAsync(key, Large)))];

        CacheEntry first = (await Group.Api.OpenAsync(Keys[0], load: true, Token)).ShouldNotBeNull();
        _cluster.Time.Advance(Second);
        CacheEntry[] slow = [first, (await Group.Api.OpenAsync(Keys[1], load: true, Token)).ShouldNotBeNull()];

        for (int i = 0; i < Keys.Length; i++)
        {
            (await ReadAsync(slow[i])).AsSpan().SequenceEqual(values[i]).ShouldBeTrue();
        }
    }

    [Fact]
    public async Task A_stream_fails_if_its_value_is_replaced_after_losing_its_pin()
    {
        foreach (string key in Keys) await SetAsync(key, Large);
        CacheEntry slow = (await Group.Api.OpenAsync(Keys[0], load: true, Token)).ShouldNotBeNull();
        await using Stream stream = slow.Stream.ShouldNotBeNull();
        await stream.ReadExactlyAsync(new byte[100_000], Token);
        _cluster.Time.Advance(Second);
        CacheEntry other = (await Group.Api.OpenAsync(Keys[1], load: true, Token)).ShouldNotBeNull();
        await using Stream last = other.Stream.ShouldNotBeNull();
        await stream.ReadExactlyAsync(new byte[100_000], Token);

        foreach (string key in Keys) await SetAsync(key, 100);

        await Should.ThrowAsync<IOException>(stream.ReadExactlyAsync(new byte[100_000], Token).AsTask());
        await last.ReadExactlyAsync(new byte[Large], Token);
    }

    [Fact]
    public async Task Small_values_fill_a_reply_and_hold_message_budget_until_it_is_disposed()
    {
        await SetAsync("k", 60_000);

        PeerReply reply = await SendAsync(Get([.. Enumerable.Repeat("k", 100)]));

        int found = reply.Results.Count(result => result.Status is PeerStatus.Found);
        found.ShouldBe((Caller.MaxPeerReplyBytes / 60_000) + 1);
        Budget.Statistics.Bytes.ShouldBeInRange(Caller.MaxPeerReplyBytes, Caller.MaxPeerReplyBytes + 60_000);
        reply.Dispose();
        Budget.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    public async Task A_reply_omits_the_remaining_values_when_the_message_budget_runs_out()
    {
        await SetAsync("k", 60_000);
        using BudgetReservation all = Budget.ReserveNow(8 << 20).ShouldNotBeNull();
        Task<PeerReply> asked = SendAsync(Get("k", "k", "k"));

        _cluster.Time.Advance(Second);

        (await asked).Results.Select(result => result.Status).ShouldBe(
            [PeerStatus.Found, PeerStatus.Found, PeerStatus.NotSent]);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_chunked_large_value_is_received_directly_into_the_store()
    {
        byte[] value = RandomBytes(Large);
        await SendAsync(Set("warm", new ChunkedValueStream(RandomBytes(Large), 60_000)));
        PeerRequest request = Set("k", new ChunkedValueStream(value, 60_000));
        long before = Allocations.OnThisThread();

        using PeerReply reply = await SendAsync(request);

        (Allocations.OnThisThread() - before).ShouldBeLessThan(Megabyte);
        reply.Results.Single().Status.ShouldBe(PeerStatus.Stored);
        (await Group.GetAsync("k", Token)).ShouldNotBeNull().Bytes.ToArray().ShouldBe(value);
        await Group.RemoveByTagAsync("tag", Token);
        (await Group.GetAsync("k", Token)).ShouldBeNull();
    }

    [Fact]
    public async Task An_interrupted_upload_changes_nothing_and_leaks_no_space()
    {
        await SetAsync("k", 10);

        for (int i = 0; i < 3; i++)
        {
            ValueStream broken = new ChunkedValueStream(RandomBytes(Large), 60_000) { BreaksAt = Large / 2 };
            await Should.ThrowAsync<IOException>(SendAsync(Set("k", broken)));
        }

        (await Group.GetAsync("k", Token)).ShouldNotBeNull().Length.ShouldBe(10);
    }

    [Fact]
    public async Task A_set_waits_for_its_turn_at_the_receive_limit()
    {
        var slow = new ChunkedValueStream(RandomBytes(Large), 60_000) { Next = new TaskCompletionSource() };
        Task<PeerReply> first = SendAsync(Set("one", slow));
        Task<PeerReply> second = SendAsync(Set("two", new ChunkedValueStream(RandomBytes(Large), 60_000)));
        Task<PeerReply> third = SendAsync(Set("three", new ChunkedValueStream(RandomBytes(Large), 60_000)));
        (second.IsCompleted, third.IsCompleted).ShouldBe((false, false));

        slow.Next.SetResult();

        foreach (PeerReply reply in await Task.WhenAll(first, second, third))
        {
            reply.Results.Single().Status.ShouldBe(PeerStatus.Stored);
        }
    }

    [Fact]
    public async Task A_set_fails_as_busy_if_it_waits_too_long_at_the_receive_limit()
    {
        var slow = new ChunkedValueStream(RandomBytes(Large), 60_000) { Next = new TaskCompletionSource() };
        Task<PeerReply> first = SendAsync(Set("one", slow));
        Task<PeerReply> second = SendAsync(Set("two", new ChunkedValueStream(RandomBytes(Large), 60_000)));

        _cluster.Time.Advance(Second);

        (await second).Results.Single().Status.ShouldBe(PeerStatus.Busy);
        slow.Next.SetResult();
        await first;
    }

    [Fact]
    public async Task A_set_preempts_a_stalled_upload_that_holds_the_receive_space()
    {
        var silent = new ChunkedValueStream(RandomBytes(Large), 60_000) { Next = new TaskCompletionSource() };
        Task<PeerReply> first = SendAsync(Set("one", silent));
        PeerRequest withLongTimeout = Set("two", new ChunkedValueStream(RandomBytes(Large), 60_000)) with
        {
            BudgetTimeout = 3 * Second,
        };
        Task<PeerReply> second = SendAsync(withLongTimeout);

        _cluster.Time.Advance(1.5 * Second);

        (await first).Results.Single().Status.ShouldBe(PeerStatus.Busy);
        (await second).Results.Single().Status.ShouldBe(PeerStatus.Stored);
    }

    private static PeerRequest Set(string key, ValueStream value) => Get(key) with
    {
        Operation = PeerOperation.Set,
        Header = new PeerHeader(0, 0, IsRedirected: true, NotAfter: ulong.MaxValue),
        Items = [new PeerItem(new CacheKey(key)) { Stream = value, Tags = ["tag"u8.ToArray()] }],
    };

    private static byte[] RandomBytes(int length)
    {
        byte[] bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return bytes;
    }

    private static async Task<byte[]> ReadAsync(CacheEntry entry)
    {
        await using Stream stream = entry.Stream.ShouldNotBeNull();
        byte[] bytes = new byte[entry.Length];
        await stream.ReadExactlyAsync(bytes, Token);
        return bytes;
    }

    private static PeerRequest Get(params string[] keys) => new(
        PeerOperation.Get,
        PinyonNodeOptions.DefaultGroup,
        new PeerHeader(0, 0, IsRedirected: true, NotAfter: 0),
        [.. keys.Select(key => new PeerItem(new CacheKey(key)))])
    {
        BudgetTimeout = Second,
    };

    private Task<PeerReply> SendAsync(PeerRequest request) => _node.Handler.HandleAsync(request, Token).AsTask();

    private async Task<byte[]> SetAsync(string key, int length)
    {
        byte[] value = RandomBytes(length);
        await Group.SetAsync(key, new CacheValue(value), Token);
        return value;
    }
}
