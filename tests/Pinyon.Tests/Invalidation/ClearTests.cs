using Microsoft.Extensions.Time.Testing;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Loading;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Invalidation;

/// <summary>A clear or a removal by tag takes effect immediately on every member. The memory is freed later.</summary>
public sealed class ClearTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = TestCluster.Of("a", "b", "c");

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Clear_invalidates_the_entries_on_all_nodes_and_frees_their_memory()
    {
        await SetAsync(300, _ => []);

        await On('b').ClearAsync(Cancellation);

        (await On('a').GetManyAsync(Keys(300), Cancellation)).ShouldAllBe(result => result.Entry == null);
        _cluster.Time.Advance(TimeSpan.FromSeconds(1));
        "abc".Sum(node => On(node).Statistics.Store.Entries).ShouldBe(0);
    }

    [Fact]
    public async Task Entries_written_after_a_clear_are_kept()
    {
        await SetAsync(30, _ => []);
        await On('b').ClearAsync(Cancellation);
        await SetAsync(30, _ => []);

        _cluster.Time.Advance(TimeSpan.FromSeconds(1));

        (await On('a').GetManyAsync(Keys(30), Cancellation)).ShouldAllBe(result => result.Entry != null);
    }

    [Fact]
    public async Task Clearing_one_group_does_not_affect_other_groups()
    {
        await using var cluster = new TestCluster
        {
            Groups = [new GroupOptions { Name = "first" }, new GroupOptions { Name = "second" }],
        };
        PinyonNode node = cluster.Start("a", [TestCluster.MemberNamed("a")]);
        await node.GetGroup("first").SetAsync("pine", Nut, Cancellation);
        await node.GetGroup("second").SetAsync("pine", Nut, Cancellation);

        await node.GetGroup("first").ClearAsync(Cancellation);

        (await node.GetGroup("first").GetIfPresentAsync("pine", Cancellation)).ShouldBeNull();
        (await node.GetGroup("second").GetIfPresentAsync("pine", Cancellation)).ShouldNotBeNull();
    }

    [Fact]
    public async Task RemoveByTag_invalidates_exactly_the_entries_with_the_tag()
    {
        string[] tags = ["even", "third", "every"];
        await SetAsync(60, i => [.. tags.Where(tag => tag == "every" || i % (tag == "even" ? 2 : 3) == 0)]);
        await On('a').SetAsync("untagged", Nut, Cancellation);

        await On('c').RemoveByTagAsync("third", Cancellation);
        await On('a').RemoveByTagAsync("nobody", Cancellation);

        IReadOnlyList<BatchGetResult> found = await On('b').GetManyAsync(Keys(60), Cancellation);
        for (int i = 0; i < 60; i++)
        {
            (found[i].Entry is null).ShouldBe(i % 3 == 0);
        }

        ScriptedLoader.TextOf(found[1].Entry).ShouldBe("nut");
        (await On('b').GetIfPresentAsync("untagged", Cancellation)).ShouldNotBeNull();
        _cluster.Time.Advance(TimeSpan.FromSeconds(1));
        "abc".Sum(node => On(node).Statistics.Store.Entries).ShouldBe(41);
    }

    [Fact]
    public async Task Conditional_writes_and_removals_treat_a_cleared_entry_as_missing()
    {
        await On('a').SetAsync("pine", Nut, Cancellation);
        ulong version = (await On('a').GetIfPresentAsync("pine", Cancellation))!.Value.Version;
        await On('b').ClearAsync(Cancellation);

        (await On('a').RemoveAsync("pine", version, Cancellation)).ShouldBeFalse();
        (await On('a').TrySetAsync("pine", Nut, WriteCondition.IfVersion(version), Cancellation))
            .ShouldBe(new SetResult { IsStored = false, Version = 0 });
        (await On('a').TrySetAsync("pine", Nut, WriteCondition.IfPresent, Cancellation)).IsStored.ShouldBeFalse();
        (await On('a').TrySetAsync("pine", Nut, WriteCondition.IfAbsent, Cancellation)).IsStored.ShouldBeTrue();
        await On('b').ClearAsync(Cancellation);
        (await On('c').RemoveAsync("pine", Cancellation)).ShouldBeFalse();
    }

    [Fact]
    public async Task Clear_still_clears_the_other_members_when_one_is_unreachable()
    {
        await SetAsync(30, _ => []);
        _cluster.Transport.SetLink(TestCluster.MemberNamed("c"), InProcessLinkState.Refused);

        await On('a').ClearAsync(Cancellation);

        (await On('b').GetManyAsync(Keys(30), Cancellation)).ShouldAllBe(result => result.Entry == null);
    }

    [Fact]
    public async Task Clear_invalidates_earlier_writes_on_a_member_whose_clock_is_ahead()
    {
        var ahead = new FakeTimeProvider(_cluster.Time.GetUtcNow());
        ahead.Advance(TimeSpan.FromSeconds(30));
        _cluster.Start("d", [TestCluster.MemberNamed("d"), TestCluster.MemberNamed("e")], ahead);
        _cluster.Start("e", [TestCluster.MemberNamed("d"), TestCluster.MemberNamed("e")]);
        CacheKey key = TestCluster.KeysOf(_cluster["d"], "d").First();
        await On('d').SetAsync(key, Nut, Cancellation);

        await On('e').ClearAsync(Cancellation);

        (await On('d').GetIfPresentAsync(key, Cancellation)).ShouldBeNull();
    }

    [Theory]
    [InlineData("")]
    [InlineData(null)]
    public async Task A_null_or_empty_tag_throws_ArgumentException(string? tag)
    {
        await Should.ThrowAsync<ArgumentException>(async () => await On('a').RemoveByTagAsync(tag!, Cancellation));
        await Should.ThrowAsync<ArgumentException>(
            async () => await On('a').SetAsync("pine", Nut with { Tags = [tag!] }, Cancellation));
    }

    [Theory]
    [InlineData(0xD83D)]
    [InlineData(0xDE00)]
    public async Task A_tag_with_a_lone_surrogate_is_rejected_and_invalidates_nothing(int half)
    {
        await On('a').SetAsync("pine", Nut with { Tags = ["user:\ufffd"] }, Cancellation);

        ArgumentException fault = await Should.ThrowAsync<ArgumentException>(
            async () => await On('a').RemoveByTagAsync($"user:{(char)half}", Cancellation));
        await Should.ThrowAsync<ArgumentException>(
            async () => await On('a').SetAsync("fir", Nut with { Tags = [$"user:{(char)half}"] }, Cancellation));

        fault.Message.ShouldContain($"U+{half:X4}, at position 5");
        (await On('b').GetIfPresentAsync("pine", Cancellation)).ShouldNotBeNull();
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static CacheValue Nut => new("nut"u8.ToArray());

    private static CacheKey[] Keys(int count) => [.. Enumerable.Range(0, count).Select(i => new CacheKey($"key-{i}"))];

    private async Task SetAsync(int count, Func<int, string[]> tags)
    {
        CacheKey[] keys = Keys(count);
        BatchWrite[] values =
            [.. keys.Select((key, i) => new BatchWrite(key, Nut with { Tags = tags(i) }))];
        (await On('a').SetManyAsync(values, Cancellation)).ShouldAllBe(result => result.IsStored);
    }

    private CacheGroup On(char node) => _cluster[$"{node}"].GetGroup("default");
}
