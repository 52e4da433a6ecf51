using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests;

public sealed class CacheGroupTests : IAsyncDisposable
{
    private readonly TestCluster _cluster =
        TestCluster.With(new GroupOptions { Name = "default", UseHashTags = true, ReplicaCount = 0 });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_value_set_through_any_node_is_readable_through_any_other_node()
    {
        for (int i = 0; i < 300; i++)
        {
            await On("abc"[i % 3]).SetAsync($"key-{i}", Text($"value {i}"), Cancellation);
        }

        for (int i = 0; i < 300; i++)
        {
            CacheEntry? entry = await On("abc"[(i + i / 3) % 3]).GetIfPresentAsync($"key-{i}", Cancellation);
            TextOf(entry.ShouldNotBeNull()).ShouldBe($"value {i}");
        }
    }

    [Fact]
    public async Task Set_stores_a_key_only_on_the_node_that_owns_the_key()
    {
        await On('a').SetAsync("pine", Text("nut"), Cancellation);
        string owner = _cluster["a"].GetOwner("pine").Name;

        foreach (string name in (string[])["a", "b", "c"])
        {
            _cluster[name].GetGroup("default").Statistics.Store.Entries.ShouldBe(name == owner ? 1 : 0);
        }
    }

    [Fact]
    public async Task Only_the_first_removal_of_a_key_returns_true()
    {
        await On('a').SetAsync("pine", new CacheValue(ReadOnlyMemory<byte>.Empty), Cancellation);

        (await On('b').RemoveAsync("pine", Cancellation)).ShouldBeTrue();
        (await On('c').RemoveAsync("pine", Cancellation)).ShouldBeFalse();
        (await On('a').GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
    }

    [Fact]
    public async Task Flags_and_the_time_to_live_are_preserved_between_nodes()
    {
        foreach (CacheKey key in OneKeyOfEach())
        {
            await On('a').SetAsync(key, new CacheValue("nut"u8.ToArray(), 7, TimeSpan.FromSeconds(10)), Cancellation);
        }

        _cluster.Time.Advance(TimeSpan.FromSeconds(4));
        foreach (CacheKey key in OneKeyOfEach())
        {
            CacheEntry entry = (await On('a').GetIfPresentAsync(key, Cancellation)).ShouldNotBeNull();
            entry.Flags.ShouldBe(7u);
            entry.TimeToLive.ShouldBe(TimeSpan.FromSeconds(6));
        }

        _cluster.Time.Advance(TimeSpan.FromSeconds(6));
        foreach (CacheKey key in OneKeyOfEach())
        {
            (await On('a').GetIfPresentAsync(key, Cancellation)).ShouldBeNull();
        }

        // The memory of the entries is freed without any request.
        _cluster.Time.Advance(TimeSpan.FromSeconds(1));
        "abc".Sum(node => On(node).Statistics.Store.Entries).ShouldBe(0);
    }

    [Fact]
    public async Task A_batch_of_a_thousand_keys_sends_one_request_to_each_remote_owner()
    {
        BatchWrite[] values =
            [.. Enumerable.Range(0, 1000).Select(i => new BatchWrite(new CacheKey($"key-{i}"), Text($"{i}")))];

        (await On('a').SetManyAsync(values, Cancellation)).ShouldAllBe(result => result.IsStored);
        CacheKey[] keys = [.. values.Select(pair => pair.Key)];
        IReadOnlyList<BatchGetResult> found = await On('a').GetManyAsync(keys, Cancellation);

        foreach (string other in (string[])["b", "c"])
        {
            Member member = TestCluster.MemberNamed(other);
            _cluster.Transport.GetRequestCount(member, PeerOperation.Set).ShouldBe(1);
            _cluster.Transport.GetRequestCount(member, PeerOperation.Load).ShouldBe(1);
        }

        IEnumerable<string> wanted = Enumerable.Range(0, 1000).Select(i => $"{i}");
        found.Select(result => TextOf(result.Entry.ShouldNotBeNull())).ShouldBe(wanted);
        _cluster["a"].Statistics.PeerCalls.ShouldBe(4);
    }

    [Fact]
    public async Task SetMany_keeps_the_later_value_of_a_repeated_key()
    {
        foreach (CacheKey key in OneKeyOfEach())
        {
            await On('a').SetManyAsync([new(key, Text("first")), new(key, Text("second"))], Cancellation);

            TextOf((await On('b').GetIfPresentAsync(key, Cancellation)).ShouldNotBeNull()).ShouldBe("second");
        }
    }

    [Fact]
    public async Task A_SetMany_split_into_several_requests_stores_all_values_in_order()
    {
        BatchWrite[] values = [.. Enumerable.Range(0, 60_000)
            .Select(i => new BatchWrite(new CacheKey($"{{t}}{i % 55_000}"), Text($"{i}")))];
        string owner = On('a').GetOwner("{t}").Name;
        CacheGroup other = On("abc".First(name => name.ToString() != owner));

        (await other.SetManyAsync(values, Cancellation)).ShouldAllBe(result => result.IsStored);

        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed(owner), PeerOperation.Set).ShouldBe(2);
        TextOf((await other.GetIfPresentAsync("{t}100", Cancellation)).ShouldNotBeNull()).ShouldBe("55100");
    }

    [Fact]
    public async Task A_GetMany_split_into_several_replies_returns_all_values()
    {
        CacheKey[] keys = [.. TestCluster.KeysOf(_cluster["a"], "b").Take(12)];
        foreach (CacheKey key in keys)
        {
            await On('a').SetAsync(key, new CacheValue(new byte[1 << 20]), Cancellation);
        }

        IReadOnlyList<BatchGetResult> found = await On('a').GetManyAsync(keys, Cancellation);

        found.Select(result => result.Key).ShouldBe(keys);
        found.ShouldAllBe(result => result.Entry!.Value.Bytes.Length == 1 << 20);
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed("b"), PeerOperation.Load).ShouldBe(3);
    }

    [Fact]
    public async Task SetMany_returns_one_result_per_write_in_order_even_for_repeated_keys()
    {
        _cluster.Transport.BeforeDelivery = (member, _) =>
            member.Name == "c" ? throw new IOException("no answer") : ValueTask.CompletedTask;
        CacheKey[] keys = [.. OneKeyOfEach(), .. OneKeyOfEach().Reverse()];

        IReadOnlyList<BatchSetResult> results =
            await On('a').SetManyAsync([.. keys.Select(key => new BatchWrite(key, Text("x")))], Cancellation);

        results.Select(result => result.Key).ShouldBe(keys);
        results.Select(result => result.IsStored).ShouldBe(keys.Select(key => _cluster["a"].GetOwner(key).Name != "c"));
    }

    [Fact]
    public async Task A_batch_reports_errors_only_for_the_keys_of_the_failing_owner()
    {
        _cluster.Transport.BeforeDelivery = (member, _) =>
            member.Name == "c" ? throw new IOException("no answer") : ValueTask.CompletedTask;
        CacheKey[] keys = [.. OneKeyOfEach()];

        BatchWrite[] values = [.. keys.Select(key => new BatchWrite(key, Text("x")))];
        IReadOnlyList<BatchSetResult> results = await On('a').SetManyAsync(values, Cancellation);
        IReadOnlyList<BatchGetResult> found = await On('a').GetManyAsync(keys, Cancellation);

        results.Select(result => result.Key).ShouldBe(keys);
        BatchSetResult only = results.Where(result => !result.IsStored).ShouldHaveSingleItem();
        _cluster["a"].GetOwner(only.Key).Name.ShouldBe("c");
        only.Error!.Failure.ShouldBe(CacheFailure.InvalidReply);
        only.Error.Message.ShouldContain("c (c.test:7946)");
        found.Count(result => result.Error is null && result.Entry is not null).ShouldBe(2);
        found.Count(result => result.Error?.Failure is CacheFailure.InvalidReply).ShouldBe(1);
        _cluster["a"].Statistics.PeerErrors.ShouldBe(2);
    }

    [Fact]
    public async Task A_read_from_an_unresponsive_owner_times_out_at_the_deadline()
    {
        var never = new TaskCompletionSource();
        _cluster.Transport.BeforeDelivery = (_, _) => new ValueTask(never.Task);
        int timers = _cluster.Time.PendingTimers;
        Task<CacheEntry?> asked = On('a').GetIfPresentAsync(KeyOf("b"), Cancellation).AsTask();
        await _cluster.Time.WhenTimersAsync(timers + 1).WaitAsync(Cancellation);

        _cluster.Time.Advance(TimeSpan.FromSeconds(2.9));
        asked.IsCompleted.ShouldBeFalse();
        _cluster.Time.Advance(TimeSpan.FromSeconds(0.2));

        (await Should.ThrowAsync<CacheException>(asked)).Failure.ShouldBe(CacheFailure.TimedOut);
    }

    [Fact]
    public async Task A_read_that_the_caller_cancels_ends_immediately()
    {
        _cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Silent);
        using var leaving = new CancellationTokenSource();
        Task<CacheEntry?> asked = On('a').GetIfPresentAsync(KeyOf("b"), leaving.Token).AsTask();

        await leaving.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(asked);
    }

    [Fact]
    public async Task Setting_a_value_larger_than_the_store_fails_with_TooLarge()
    {
        foreach (CacheKey key in OneKeyOfEach())
        {
            CacheException error = await Should.ThrowAsync<CacheException>(async () =>
                await On('a').SetAsync(key, new CacheValue(new byte[20 << 20]), Cancellation));
            error.Failure.ShouldBe(CacheFailure.TooLarge);
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(-0.5)]
    [InlineData(-1)]
    public async Task Set_throws_unless_the_time_to_live_is_positive(double milliseconds) =>
        await Should.ThrowAsync<ArgumentOutOfRangeException>(async () => await On('a').SetAsync(
            "key", new CacheValue(default, 0, TimeSpan.FromMilliseconds(milliseconds)), Cancellation));

    [Fact]
    public async Task An_empty_or_overlong_key_throws_ArgumentException()
    {
        await Should.ThrowAsync<ArgumentException>(async () => await On('a').GetIfPresentAsync(default, Cancellation));
        Should.Throw<ArgumentException>(() => new CacheKey(""));
        Should.Throw<ArgumentException>(() => new CacheKey(new string('k', 65_536)));
        new CacheKey(new string('k', 65_535)).Bytes.Length.ShouldBe(CacheKey.MaxLength);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static CacheValue Text(string text) => new(System.Text.Encoding.UTF8.GetBytes(text));

    private static string TextOf(CacheEntry entry) => System.Text.Encoding.UTF8.GetString(entry.Bytes.Span);

    private CacheGroup On(char node) => _cluster[node.ToString()].GetGroup("default");

    private CacheKey KeyOf(string owner) => TestCluster.KeysOf(_cluster["a"], owner).First();

    private IEnumerable<CacheKey> OneKeyOfEach() => ((string[])["a", "b", "c"]).Select(KeyOf);
}
