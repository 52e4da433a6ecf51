using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests;

/// <summary>Tests compare-and-set through any node, and its unknown outcome when no reply arrives.</summary>
public sealed class GroupConditionTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = TestCluster.Of("a", "b", "c");

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Concurrent_writers_that_use_TrySet_with_a_version_lose_no_update()
    {
        await On('a').SetAsync("count", Number(0), Cancellation);
        await Task.WhenAll("abcabcabc".Select(node => Task.Run(() => AddAsync(On(node), times: 100), Cancellation)));

        CacheEntry last = (await On('b').GetIfPresentAsync("count", Cancellation)).ShouldNotBeNull();
        BitConverter.ToInt32(last.Bytes.Span).ShouldBe(900);
    }

    [Fact]
    public async Task A_failed_TrySet_returns_the_conflicting_version()
    {
        await On('a').SetAsync("pine", Number(1), Cancellation);
        ulong version = (await On('b').GetIfPresentAsync("pine", Cancellation))!.Value.Version;

        SetResult result = await On('c').TrySetAsync("pine", Number(2), WriteCondition.IfAbsent, Cancellation);

        result.ShouldBe(new SetResult { IsStored = false, Version = version });
    }

    [Fact]
    public async Task A_removal_by_version_does_not_remove_a_newer_entry()
    {
        SetResult first = await On('a').TrySetAsync("pine", Number(1), WriteCondition.IfAbsent, Cancellation);
        await On('b').SetAsync("pine", Number(2), Cancellation);

        (await On('c').RemoveAsync("pine", first.Version, Cancellation)).ShouldBeFalse();
        ulong second = (await On('c').GetIfPresentAsync("pine", Cancellation)).ShouldNotBeNull().Version;
        (await On('c').RemoveAsync("pine", second, Cancellation)).ShouldBeTrue();
    }

    [Fact]
    public async Task An_unanswered_TrySet_reports_an_unknown_outcome_and_is_not_retried()
    {
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First();
        _cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Silent);
        Task<SetResult> asked = On('a').TrySetAsync(key, Number(1), WriteCondition.IfAbsent, Cancellation).AsTask();

        _cluster.Time.Advance(TimeSpan.FromSeconds(3.1));

        (await Should.ThrowAsync<CacheException>(asked)).Failure.ShouldBe(CacheFailure.OutcomeUnknown);
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed("b"), PeerOperation.Set).ShouldBe(1);
    }

    [Fact]
    public async Task A_TrySet_that_was_never_sent_goes_to_the_fallback_node()
    {
        CacheKey key = TestCluster.KeysOf(_cluster["a"], "b").First();
        _cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Refused);

        (await On('a').TrySetAsync(key, Number(1), WriteCondition.IfAbsent, Cancellation)).IsStored.ShouldBeTrue();
        (await On('c').TrySetAsync(key, Number(2), WriteCondition.IfAbsent, Cancellation)).IsStored.ShouldBeFalse();
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static CacheValue Number(int number) => new(BitConverter.GetBytes(number));

    private static async Task AddAsync(CacheGroup group, int times)
    {
        while (times > 0)
        {
            CacheEntry entry = (await group.GetIfPresentAsync("count", Cancellation)).ShouldNotBeNull();
            SetResult result = await group.TrySetAsync(
                "count",
                Number(BitConverter.ToInt32(entry.Bytes.Span) + 1),
                WriteCondition.IfVersion(entry.Version),
                Cancellation);
            times -= result.IsStored ? 1 : 0;
        }
    }

    private CacheGroup On(char node) => _cluster[$"{node}"].GetGroup("default");
}
