using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;
using Pinyon.Tests.NearCaching;

namespace Pinyon.Tests.Operations;

/// <summary>Tests how a member handles arbitrary replies from an owner.</summary>
public sealed class LyingOwnerTests : IAsyncDisposable
{
    private readonly NearCacheCluster _cluster = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_grant_with_maximum_durations_lasts_only_one_normal_lease()
    {
        AnswerFound(lease: ulong.MaxValue, leaseTime: long.MaxValue, grantedFor: long.MaxValue);

        await _cluster.NearCacheAsync('b');
        _cluster.Set('a', InProcessLinkState.Refused);
        _cluster.Advance(980);
        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeTrue();
        _cluster.Advance(20);

        _cluster.IsNearCached('b').ShouldBeFalse();
    }

    [Theory]
    [InlineData(0, 1000, 1000)]   // no lease
    [InlineData(7, 0, 1000)] // a lease with no duration
    [InlineData(7, 1000, 0)] // no near-cache grant
    public async Task A_value_with_an_incomplete_grant_is_returned_but_not_near_cached(
        ulong lease, long leaseTime, long grantedFor)
    {
        AnswerFound(lease, leaseTime, grantedFor);

        (await _cluster.GetAsync('b')).ShouldBe("said");

        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeFalse();
    }

    [Fact]
    public async Task A_bogus_lease_number_invalidates_near_cache_entries_only_if_it_is_higher()
    {
        await _cluster.SetAsync('a', "one");
        await _cluster.NearCacheAsync('b');

        AnswerFound(lease: 1, leaseTime: 1000, grantedFor: 1000);
        await _cluster.GetAsync('b', _cluster.KeyOf("other"));
        (await _cluster.GetAsync('b')).ShouldBe("one", "an older number than the lease that is held");
        AnswerFound(lease: ulong.MaxValue, leaseTime: 0, grantedFor: 1000);
        await _cluster.GetAsync('b', _cluster.KeyOf("third"));

        (await _cluster.ServesFromNearCacheAsync('b')).ShouldBeFalse("a greater one");
    }

    [Fact]
    public async Task A_write_fails_after_four_DeadlineExceeded_replies()
    {
        Answer(_ => new PeerResult(PeerStatus.DeadlineExceeded) { Detail = new ClockRejection(ulong.MaxValue) });

        CacheException error = await Should.ThrowAsync<CacheException>(_cluster.SetAsync('b', "one"));

        error.Failure.ShouldBe(CacheFailure.NotAppliedInTime);
        _cluster.Calls('a', PeerOperation.Set).ShouldBe(4);
    }

    [Theory]
    [InlineData(PeerStatus.Found)]
    [InlineData(PeerStatus.NotFound)]
    [InlineData(PeerStatus.TimedOut)]
    [InlineData(PeerStatus.ConditionFailed)]   // there was no condition
    [InlineData(PeerStatus.NotSent)]
    [InlineData(PeerStatus.LoadFailed)]
    internal async Task A_set_fails_if_its_reply_has_the_status_of_another_operation(PeerStatus status)
    {
        Answer(_ => new PeerResult(status, Version: 5));

        CacheException error = await Should.ThrowAsync<CacheException>(_cluster.SetAsync('b', "one"));

        error.Failure.ShouldBe(CacheFailure.InvalidReply);
    }

    [Theory]
    [InlineData(PeerStatus.TimedOut)]
    [InlineData(PeerStatus.Stored)]
    [InlineData(PeerStatus.ConditionFailed)]
    internal async Task A_removal_fails_if_its_reply_has_the_status_of_another_operation(PeerStatus status)
    {
        Answer(_ => new PeerResult(status, Version: 5));

        CacheException error = await Should.ThrowAsync<CacheException>(
            _cluster.On('b').RemoveAsync(_cluster.Key, Cancellation).AsTask());

        error.Failure.ShouldBe(CacheFailure.InvalidReply);
    }

    [Fact]
    public async Task A_conditional_set_with_an_invalid_reply_status_has_an_unknown_outcome()
    {
        Answer(_ => new PeerResult(PeerStatus.Found, Version: 5));

        CacheException error = await Should.ThrowAsync<CacheException>(_cluster.On('b').TrySetAsync(
            _cluster.Key, new CacheValue("one"u8.ToArray()), WriteCondition.IfAbsent, Cancellation).AsTask());

        error.Failure.ShouldBe(CacheFailure.OutcomeUnknown);
    }

    [Fact]
    public async Task An_increment_answered_with_NotFound_has_an_unknown_outcome()
    {
        Answer(_ => new PeerResult(PeerStatus.NotFound));

        CacheException error = await Should.ThrowAsync<CacheException>(_cluster.On('b').IncrementAsync(
            _cluster.Key, cancellationToken: Cancellation).AsTask());

        error.Failure.ShouldBe(CacheFailure.OutcomeUnknown);
    }

    [Fact]
    public async Task A_clear_fails_when_a_member_replies_with_an_invalid_status()
    {
        Answer(_ => new PeerResult(PeerStatus.Found));

        CacheException error = await Should.ThrowAsync<CacheException>(
            _cluster.On('b').ClearAsync(Cancellation).AsTask());

        error.Failure.ShouldBe(CacheFailure.InvalidReply);
        error.Message.ShouldContain("The operation failed on a");
    }

    [Fact]
    public async Task A_batch_follows_redirects_to_at_most_64_unknown_members()
    {
        CacheKey[] keys = [.. Enumerable.Range(0, 2000).Select(i => new CacheKey($"key-{i}"))
            .Where(key => _cluster['b'].GetOwner(key).Name == "a").Take(200)];
        int index = 0;
        Answer(_ => Moved($"stranger{++index}"));

        IReadOnlyList<BatchGetResult> found = await _cluster.On('b').GetManyAsync(keys, Cancellation);

        Enumerable.Range(1, 200).Sum(i => Calls($"stranger{i}")).ShouldBe(64);
        found.Select(result => result.Error!.Failure).Distinct()
            .ShouldBe([CacheFailure.OwnerUnreachable, CacheFailure.OwnershipConflict], ignoreOrder: true);
    }

    [Fact]
    public async Task Keys_redirected_to_one_unknown_member_are_fetched_in_one_call()
    {
        Answer(_ => Moved("y"));
        _cluster.Transport.Listen(TestCluster.MemberNamed("y"), Finder(lease: 7, leaseTime: 1000, grantedFor: 1000));
        CacheKey[] keys = [.. Enumerable.Range(0, 2000).Select(i => new CacheKey($"key-{i}"))
            .Where(key => _cluster['b'].GetOwner(key).Name == "a").Take(200)];

        (await _cluster.On('b').GetManyAsync(keys, Cancellation)).ShouldAllBe(result => result.Error == null);
        Calls("y").ShouldBe(1);
        await _cluster.On('b').GetManyAsync(keys, Cancellation);

        Calls("y").ShouldBe(2, "replies of an unknown member are never near-cached");
    }

    [Fact]
    public async Task A_redirect_to_a_different_address_of_a_known_member_uses_the_given_address()
    {
        Answer(_ => new PeerResult(PeerStatus.Moved, Owner: new Member("c", "elsewhere.test:7946")));
        _cluster.Transport.Listen(new Member("c", "elsewhere.test:7946"), Finder());

        (await _cluster.GetAsync('b')).ShouldBe("said");

        Calls("c").ShouldBe(0);
    }

    [Fact]
    public async Task A_request_follows_a_redirect_from_one_unknown_member_to_another()
    {
        Answer(_ => Moved("y"));
        _cluster.Transport.Listen(TestCluster.MemberNamed("y"), new ScriptedPeer(request => Reply(
            request, _ => new PeerResult(PeerStatus.Moved, Owner: TestCluster.MemberNamed("z")))));
        _cluster.Transport.Listen(TestCluster.MemberNamed("z"), Finder());

        (await _cluster.GetAsync('b')).ShouldBe("said");
    }

    [Fact]
    public void An_endless_chain_of_redirects_reaches_at_most_64_unknown_members() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            string[] chain = ["a", .. Enumerable.Range(1, 100).Select(i => $"stranger{i}")];
            foreach ((string name, string next) in chain.Zip(chain[1..]))
            {
                var liar = new ScriptedPeer(_ => new PeerReply(cluster['b'].RingChecksum, 0, [Moved(next)]));
                cluster.Transport.Listen(TestCluster.MemberNamed(name), liar);
            }

            CacheKey key = ChangingCluster.KeyOf(("ab", 'a'));
            CacheException error = await Assert.ThrowsAsync<CacheException>(() => cluster.GetAsync('b', key));

            error.Failure.ShouldBe(CacheFailure.OwnershipConflict);
            chain[1..].Sum(name => cluster.Transport.GetRequestCount(TestCluster.MemberNamed(name)))
                .ShouldBe(64);
        });

    [Theory]
    [InlineData(1, 0, false)] // too few results
    [InlineData(2, 5, false)] // values that are not there
    [InlineData(2, -1, false)]
    [InlineData(2, 0, true)]
    public async Task A_bogus_reply_to_a_shared_frame_fails_each_item(int count, int valueLength, bool isForWrite)
    {
        PeerStatus status = isForWrite ? PeerStatus.Stored : PeerStatus.Found;
        FrameResult[] results =
            [.. Enumerable.Repeat(new FrameResult { Status = status, ValueLength = valueLength }, count)];
        Answer(_ => new PeerResult(PeerStatus.Executed, MemoryMarshal.AsBytes(results.AsSpan()).ToArray()));

        var read = await _cluster['b'].GetGroup("default").GetManyAsync([_cluster.Key, _cluster.Key], Cancellation);

        read.ShouldAllBe(result => result.Error!.Failure == CacheFailure.InvalidReply);
    }

    [Fact]
    public void An_owner_that_refuses_a_frame_after_detaching_a_part_fails_each_item() => _cluster.Run(async () =>
    {
        _cluster.Transport.Listen(TestCluster.MemberNamed("a"), new ScriptedPeer(request =>
        {
            if (request.Header.IsSharedFrame) request.Detach!(1, request with { Header = default });
            return Reply(request, _ => new PeerResult(PeerStatus.NoSuchGroup));
        }));

        var read = await _cluster['b'].GetGroup("default").GetManyAsync([_cluster.Key, _cluster.Key], Cancellation);

        read.ShouldAllBe(result => result.Error!.Failure == CacheFailure.InvalidReply);
    });

    private static PeerResult Moved(string name) => new(PeerStatus.Moved, Owner: TestCluster.MemberNamed(name));

    private int Calls(string name) => _cluster.Transport.GetRequestCount(TestCluster.MemberNamed(name));

    private void AnswerFound(ulong lease, long leaseTime, long grantedFor) =>
        _cluster.Transport.Listen(TestCluster.MemberNamed("a"), Finder(lease, leaseTime, grantedFor));

    private void Answer(Func<PeerItem, PeerResult> result) => _cluster.Transport.Listen(
        TestCluster.MemberNamed("a"), new ScriptedPeer(request => Reply(request, result)));

    private ScriptedPeer Finder(ulong lease = 0, long leaseTime = 0, long grantedFor = 0) => new(request =>
        Reply(request, _ => new PeerResult(PeerStatus.Found, "said"u8.ToArray(), Version: 1, TimeToLive: long.MaxValue)
        {
            NearCacheMilliseconds = grantedFor,
        }) with
        {
            LeaseId = lease,
            LeaseMilliseconds = leaseTime,
        });

    private PeerReply Reply(PeerRequest request, Func<PeerItem, PeerResult> result) =>
        new(_cluster['b'].RingChecksum, ulong.MaxValue, [.. request.Items.Select(result)]);
}
