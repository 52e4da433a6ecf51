using System.Text;
using Pinyon.Messages;

namespace Pinyon.Tests.Operations;

/// <summary>Updates as callers see them: at the owner, and over one hop through the real codec.</summary>
public sealed class GroupUpdateTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = TestCluster.Of("a", "b", "c");
    private readonly CacheKey _key;

    public GroupUpdateTests() => _key = TestCluster.KeysOf(_cluster["a"], "b").First();

    public static TheoryData<string> Nodes => ["a", "b"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [MemberData(nameof(Nodes))]
    public async Task Increments_through_different_nodes_accumulate(string node)
    {
        (await On(node).IncrementAsync(_key, cancellationToken: Cancellation)).ShouldBe(1);
        (await On("b").IncrementAsync(_key, -3, cancellationToken: Cancellation)).ShouldBe(-2);
        (await On(node).IncrementAsync(_key, long.MaxValue, cancellationToken: Cancellation))
            .ShouldBe(long.MaxValue - 2);

        (await TextAsync("c")).ShouldBe($"{long.MaxValue - 2}");
    }

    [Theory]
    [MemberData(nameof(Nodes))]
    public async Task Incrementing_a_missing_key_starts_from_the_initial_value(string node)
    {
        var created = new CacheValue("100"u8.ToArray(), flags: 7, TimeSpan.FromSeconds(5));

        (await On(node).IncrementAsync(_key, 1, created, Cancellation)).ShouldBe(101);
        (await On(node).IncrementAsync(_key, 1, created, Cancellation)).ShouldBe(102);

        CacheEntryInfo entry = (await On(node).TouchAsync(_key, Cancellation)).ShouldNotBeNull();
        (entry.Flags, entry.TimeToLive, entry.Length).ShouldBe((7U, TimeSpan.FromSeconds(5), 3));
    }

    [Theory]
    [InlineData("a", "nut", CacheFailure.NotANumber)]
    [InlineData("b", "nut", CacheFailure.NotANumber)]
    [InlineData("a", "9223372036854775807", CacheFailure.Overflow)]
    [InlineData("b", "9223372036854775807", CacheFailure.Overflow)]
    public async Task Incrementing_an_invalid_number_fails_with_a_typed_error(
        string node, string value, CacheFailure expected)
    {
        await SetAsync(value);

        CacheException error = await Should.ThrowAsync<CacheException>(
            On(node).IncrementAsync(_key, cancellationToken: Cancellation).AsTask());

        error.Failure.ShouldBe(expected);
        (await TextAsync("c")).ShouldBe(value);
    }

    [Theory]
    [MemberData(nameof(Nodes))]
    public async Task The_expiration_of_an_entry_can_be_set_and_removed(string node)
    {
        (await On(node).ExpireAsync(_key, TimeSpan.FromSeconds(5), Cancellation)).ShouldBeFalse();
        await SetAsync("nut");

        (await On(node).ExpireAsync(_key, TimeSpan.FromSeconds(5), Cancellation)).ShouldBeTrue();
        (await On("c").GetIfPresentAsync(_key, Cancellation)).ShouldNotBeNull()
            .TimeToLive.ShouldBe(TimeSpan.FromSeconds(5));
        (await On(node).ExpireAsync(_key, ExpirationChange.Never, Cancellation)).ShouldBeTrue();
        (await On("c").GetIfPresentAsync(_key, Cancellation)).ShouldNotBeNull().TimeToLive.ShouldBeNull();

        var idle = new ExpirationChange { TimeToIdle = TimeSpan.FromSeconds(3) };
        (await On(node).ChangeExpirationAsync(_key, idle, default, Cancellation)).IsStored.ShouldBeTrue();
        (await On(node).TouchAsync(_key, Cancellation)).ShouldNotBeNull().TimeToIdle.ShouldBe(TimeSpan.FromSeconds(3));
        _cluster.Time.Advance(TimeSpan.FromSeconds(4));
        (await TextAsync("c")).ShouldBeNull();
    }

    [Theory]
    [MemberData(nameof(Nodes))]
    public async Task Touch_renews_the_time_to_idle(string node)
    {
        (await On(node).TouchAsync(_key, Cancellation)).ShouldBeNull();
        await On("b").SetAsync(_key, Value("nut") with { TimeToIdle = TimeSpan.FromSeconds(3) }, Cancellation);

        for (int i = 0; i < 4; i++)
        {
            _cluster.Time.Advance(TimeSpan.FromSeconds(2));
            (await On(node).TouchAsync(_key, Cancellation)).ShouldNotBeNull();
        }

        _cluster.Time.Advance(TimeSpan.FromSeconds(4));
        (await On(node).TouchAsync(_key, Cancellation)).ShouldBeNull();
    }

    [Theory]
    [MemberData(nameof(Nodes))]
    public async Task Touch_returns_the_value_length_without_the_tags(string node)
    {
        await On("b").SetAsync(_key, Value("nut") with { Tags = ["tree"] }, Cancellation);

        (await On(node).TouchAsync(_key, Cancellation)).ShouldNotBeNull().Length.ShouldBe(3);
    }

    [Fact]
    public async Task A_redirected_update_is_applied_once_at_the_owner()
    {
        // d knows only b, so d considers b the owner of a key that belongs to c.
        Member[] members = [.. "bd".Select(name => TestCluster.MemberNamed($"{name}"))];
        PinyonNode behind = _cluster.Start("d", members);
        CacheKey key = TestCluster.KeysOf(behind, "b").First(one => _cluster["b"].GetOwner(one).Name == "c");

        (await behind.GetGroup("default").IncrementAsync(key, 5, cancellationToken: Cancellation)).ShouldBe(5);

        (await _cluster.StoredAtAsync("c", key)).Value.ToArray().ShouldBe("5"u8.ToArray());
        (await _cluster.StoredAtAsync("b", key)).Status.ShouldBe(PeerStatus.NotFound);
    }

    [Theory]
    [InlineData(PeerStatus.Updated)]
    [InlineData(PeerStatus.Stored)]
    [InlineData(PeerStatus.TimedOut)]
    internal async Task A_reply_without_the_expected_data_is_invalid_and_leaves_an_update_in_doubt(PeerStatus status)
    {
        _cluster.Transport.Listen(TestCluster.MemberNamed("b"), new ScriptedPeer(request => new PeerReply(
            request.Header.RingChecksum, request.Header.Clock, [new PeerResult(status, "x"u8.ToArray())])));

        const CacheFailure Unknown = CacheFailure.OutcomeUnknown;
        foreach ((Func<ValueTask> send, CacheFailure failure) in ((Func<ValueTask>, CacheFailure)[])
        [
            (async () => await On("a").IncrementAsync(_key, 1, cancellationToken: Cancellation), Unknown),
            (async () => await On("a").TouchAsync(_key, Cancellation), CacheFailure.InvalidReply),
        ])
        {
            (await Should.ThrowAsync<CacheException>(send().AsTask())).Failure.ShouldBe(failure);
        }
    }

    [Fact]
    public async Task RemoveMany_removes_keys_across_owners_and_reports_each_result()
    {
        CacheKey[] keys = [.. Enumerable.Range(0, 60).Select(i => new CacheKey($"nut-{i}"))];
        foreach (CacheKey key in keys.Take(40)) await On("a").SetAsync(key, Value("x"), Cancellation);

        IReadOnlyList<BatchRemoveResult> removed = await On("b").RemoveManyAsync([.. keys, keys[0]], Cancellation);

        removed.Select(result => result.Key).ShouldBe([.. keys, keys[0]]);
        removed.ShouldAllBe(result => result.Error == null);
        removed.Count(result => result.IsRemoved).ShouldBe(40);
        (await On("c").GetManyAsync(keys, Cancellation)).ShouldAllBe(result => result.Entry == null);
    }

    [Fact]
    public async Task RemoveMany_fails_only_for_the_keys_of_a_failing_owner()
    {
        CacheKey[] keys = [.. Enumerable.Range(0, 60).Select(i => new CacheKey($"nut-{i}"))];
        _cluster.Transport.BeforeDelivery = (member, _) =>
            member.Name == "b" ? throw new IOException("no answer") : ValueTask.CompletedTask;

        IReadOnlyList<BatchRemoveResult> removed = await On("a").RemoveManyAsync(keys, Cancellation);

        removed.ShouldAllBe(result => (result.Error == null) == (_cluster["a"].GetOwner(result.Key).Name != "b"));
    }

    [Fact]
    public void Invalid_update_arguments_are_rejected()
    {
        Should.Throw<ArgumentOutOfRangeException>(
            () => On("a").ExpireAsync(_key, TimeSpan.Zero, Cancellation).AsTask());
        var negative = new ExpirationChange { TimeToIdle = TimeSpan.FromTicks(-1) };
        Should.Throw<ArgumentOutOfRangeException>(
            () => On("a").ChangeExpirationAsync(_key, negative, default, Cancellation).AsTask());
        Should.Throw<ArgumentException>(
            () => On("a").IncrementAsync(default, cancellationToken: Cancellation).AsTask());
    }

    private static CacheValue Value(string text) => new(Encoding.ASCII.GetBytes(text));

    private static string Text(in CacheEntry entry) => Encoding.ASCII.GetString(entry.Bytes.Span);

    private Task SetAsync(string text) => On("b").SetAsync(_key, Value(text), Cancellation).AsTask();

    private async Task<string?> TextAsync(string node) =>
        await On(node).GetIfPresentAsync(_key, Cancellation) is { } entry ? Text(entry) : null;

    private CacheGroup On(string node) => _cluster[node].GetGroup("default");
}
