using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests;

public sealed class CacheGroupTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = TestCluster.With(new GroupOptions { Name = "default", UseHashTags = true });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Set_ThroughAnyNode_IsReadThroughEveryNode()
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
    public async Task Set_OfAKey_StoresItOnlyOnItsOwner()
    {
        await On('a').SetAsync("pine", Text("nut"), Cancellation);
        string owner = _cluster["a"].GetOwner("pine").Name;

        foreach (string name in (string[])["a", "b", "c"])
        {
            _cluster[name].GetGroup("default").Statistics.Store.Entries.ShouldBe(name == owner ? 1 : 0);
        }
    }

    [Fact]
    public async Task Remove_OfAKey_ReturnsTrueOnlyOnce()
    {
        await On('a').SetAsync("pine", new CacheValue(ReadOnlyMemory<byte>.Empty), Cancellation);

        (await On('b').RemoveAsync("pine", Cancellation)).ShouldBeTrue();
        (await On('c').RemoveAsync("pine", Cancellation)).ShouldBeFalse();
        (await On('a').GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
    }

    [Fact]
    public async Task Entry_WithFlagsAndTimeToLive_PreservesBothBetweenNodes()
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
    public async Task SetMany_OfAThousandKeys_CallsEachOtherOwnerOnce()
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
    public async Task SetMany_OfOneKeyTwice_KeepsTheLaterValue()
    {
        foreach (CacheKey key in OneKeyOfEach())
        {
            await On('a').SetManyAsync([new(key, Text("first")), new(key, Text("second"))], Cancellation);

            TextOf((await On('b').GetIfPresentAsync(key, Cancellation)).ShouldNotBeNull()).ShouldBe("second");
        }
    }

    [Fact]
    public async Task SetMany_LargerThanOneRequest_StoresEverythingAndTheLaterValuesWin()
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
    public async Task GetMany_LargerThanOneReply_ReturnsAllValues()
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
    public async Task SetMany_WithRepeatedKeys_ReturnsOneResultForEachElementInOrder()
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
    public async Task SetMany_WithAnOwnerThatFails_NamesExactlyItsKeys()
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
        found.Count(result => result.Entry is not null).ShouldBe(2);
        found.Count(result => result.Error?.Failure is CacheFailure.InvalidReply).ShouldBe(1);
        _cluster["a"].Statistics.PeerErrors.ShouldBe(2);
    }

    [Fact]
    public async Task Get_FromAnOwnerThatHangs_TimesOutByTheDeadline()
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
    public async Task Get_CancelledByTheCaller_CompletesImmediately()
    {
        _cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Silent);
        using var leaving = new CancellationTokenSource();
        Task<CacheEntry?> asked = On('a').GetIfPresentAsync(KeyOf("b"), leaving.Token).AsTask();

        await leaving.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(asked);
    }

    [Fact]
    public async Task Set_OfMoreThanAStoreHolds_IsTooLarge()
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
    public async Task Set_WithZeroTimeToLive_Throws(double milliseconds) =>
        await Should.ThrowAsync<ArgumentOutOfRangeException>(async () => await On('a').SetAsync(
            "key", new CacheValue(default, 0, TimeSpan.FromMilliseconds(milliseconds)), Cancellation));

    [Fact]
    public async Task Key_EmptyOrTooLong_Throws()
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
