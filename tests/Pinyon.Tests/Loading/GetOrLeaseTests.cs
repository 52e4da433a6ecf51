using System.Text;
using Pinyon.Configuration;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>Tests the load leases of a <see cref="CacheGroup"/>. Node a owns the key, and b is its fallback.</summary>
public sealed class GetOrLeaseTests
{
    private static readonly CacheKey Key = ChangingCluster.KeyInOrder("abc");
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(20);

    [Fact]
    public void One_caller_in_the_cluster_gets_the_lease_and_the_others_get_its_value() => Run(async cluster =>
    {
        Task<GetOrLeaseResult>[] calls = [.. Enumerable.Range(0, 90).Select(i => GetAsync(cluster, "bca"[i % 3]))];
        await cluster.PassAsync(19_000); // Several request timeouts.
        Task<GetOrLeaseResult> holder = calls.Where(call => call.IsCompleted).ShouldHaveSingleItem();

        LoadLeaseToken.TryParse($"{(await holder).Lease}", out LoadLeaseToken lease).ShouldBeTrue();
        SetResult result = await SetAsync(cluster, 'c', lease);
        await cluster.PassAsync(1);

        result.IsStored.ShouldBeTrue();
        calls.ShouldAllBe(call => call.IsCompleted);
        foreach (GetOrLeaseResult waiter in await Task.WhenAll(calls.Where(call => call != holder)))
        {
            waiter.Lease.ShouldBeNull();
            ChangingCluster.TextOf(waiter.Entry).ShouldBe("computed");
            waiter.Entry!.Value.Version.ShouldBe(result.Version);
        }

        (await SetAsync(cluster, 'c', lease)).IsStored.ShouldBeFalse("the lease has been used");
    });

    [Fact]
    public void A_waiter_receives_a_large_value_as_a_stream() => Run(async cluster =>
    {
        LoadLeaseToken lease = await LeaseAsync(cluster, 'b');
        Task<GetOrLeaseResult> waiter = cluster.On('a').Api.Leases
            .GetOrLeaseAsync(Key, Duration, load: true, streamLargeValue: true, CancellationToken.None).AsTask();
        await cluster.PassAsync(1);

        await cluster.On('b').TrySetAsync(Key, new CacheValue(new byte[200_000]), WriteCondition.IfLeased(lease));

        await using Stream stream = (await waiter).Entry.ShouldNotBeNull().Stream.ShouldNotBeNull();
        stream.Length.ShouldBe(200_000);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_released_or_expired_lease_passes_to_exactly_one_waiter(bool isReleased) => Run(async cluster =>
    {
        LoadLeaseToken first = await LeaseAsync(cluster, 'b');
        Task<GetOrLeaseResult>[] waiters = [.. "abc".Select(node => GetAsync(cluster, node))];
        await cluster.PassAsync(isReleased ? 1 : Duration.TotalMilliseconds - 1);
        waiters.ShouldAllBe(waiter => !waiter.IsCompleted);

        if (isReleased) (await cluster.On('c').ReleaseLeaseAsync(Key, first)).ShouldBeTrue();
        await cluster.PassAsync(3);

        GetOrLeaseResult next = await waiters.Where(waiter => waiter.IsCompleted).ShouldHaveSingleItem();
        (await SetAsync(cluster, 'b', first)).IsStored.ShouldBeFalse();
        (await cluster.On('b').ReleaseLeaseAsync(Key, first)).ShouldBeFalse();
        (await SetAsync(cluster, 'b', next.Lease.ShouldNotBeNull())).IsStored.ShouldBeTrue();
        await Task.WhenAll(waiters);
    });

    [Theory]
    [InlineData(9, true)]
    [InlineData(11, false)]
    public void An_uncontested_lease_still_allows_a_set_for_ten_seconds_after_expiring(int seconds, bool isStored) =>
        Run(async cluster =>
        {
            LoadLeaseToken lease = await LeaseAsync(cluster, 'b');

            await cluster.PassAsync(Duration.TotalMilliseconds + (seconds * 1000));

            (await SetAsync(cluster, 'b', lease)).IsStored.ShouldBe(isStored);
        });

    [Theory]
    [InlineData("set", false)]
    [InlineData("remove", false)]
    [InlineData("clear", false)]
    [InlineData("tag", false)]
    [InlineData("prefix", false)]
    [InlineData("other tag", true)]
    [InlineData("other prefix", true)]
    public void A_leased_set_is_refused_only_if_another_write_affected_the_key(string write, bool isStored) =>
        Run(async cluster =>
        {
            LoadLeaseToken lease = await LeaseAsync(cluster, 'b');
            CacheGroup other = cluster.On('c');
            await (write switch
            {
                "set" => cluster.SetAsync('c', Key, "newer"),
                "remove" => other.RemoveAsync(Key).AsTask(),
                "clear" => other.ClearAsync().AsTask(),
                "tag" or "other tag" => other.RemoveByTagAsync(write).AsTask(),
                "prefix" => other.RemoveByPrefixAsync("key-").AsTask(),
                _ => other.RemoveByPrefixAsync("keys").AsTask(),
            });

            (await SetAsync(cluster, 'b', lease)).IsStored.ShouldBe(isStored);

            (await cluster.GetAsync('c', Key) == "computed").ShouldBe(isStored);
        });

    [Theory]
    [InlineData("0000000000000000")]
    [InlineData("0200000000000000")]
    [InlineData("ffffffffffffffff")]
    public void A_token_with_a_forged_version_changes_neither_the_lease_nor_the_clock(string version) =>
        Run(async cluster =>
        {
            LoadLeaseToken lease = await LeaseAsync(cluster, 'b');
            LoadLeaseToken.TryParse(version + $"{lease}"[version.Length..], out LoadLeaseToken forged).ShouldBeTrue();

            (await SetAsync(cluster, 'b', forged)).ShouldBe(new SetResult { IsStored = false, Version = 0 });
            (await cluster.On('b').ReleaseLeaseAsync(Key, forged)).ShouldBeFalse();

            SetResult stored = await SetAsync(cluster, 'b', lease);
            SetResult next = await cluster.On('b').TrySetAsync(Key, default, WriteCondition.IfVersion(stored.Version));
            next.Version.ShouldBeInRange(stored.Version + 1, stored.Version + 1000);
        });

    [Fact]
    public void A_token_for_another_key_is_refused_even_with_the_same_version() => Run(async cluster =>
    {
        await cluster.PassAsync(1050);
        LoadLeaseToken own = await LeaseAsync(cluster, 'a');
        LoadLeaseToken other = await LeaseAsync(cluster, 'b', ChangingCluster.KeyInOrder("bca"));
        other.Version.ShouldBe(own.Version, "two owners issued their versions in the same millisecond");

        (await SetAsync(cluster, 'c', other)).IsStored.ShouldBeFalse();
    });

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("0123456789abcdef0123456")]
    [InlineData("0123456789abcdef012345678")]
    [InlineData("0123456789abcdef0123456g")]
    [InlineData("0123456789abcdef0123456\0")]
    public void TryParse_rejects_a_malformed_lease_token(string? text) =>
        LoadLeaseToken.TryParse(text, out _).ShouldBeFalse();

    [Theory]
    [InlineData(99)]
    [InlineData(60_001)]
    public void A_lease_duration_that_is_out_of_range_throws(int milliseconds) => Run(async cluster =>
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(
            () => cluster.On('b')
                .GetOrLeaseAsync(Key, TimeSpan.FromMilliseconds(milliseconds), TestContext.Current.CancellationToken)
                .AsTask()));

    [Theory]
    [InlineData('a')]
    [InlineData('c')]
    public void A_cancelled_waiter_is_not_granted_the_next_lease(char node) => Run(async cluster =>
    {
        LoadLeaseToken lease = await LeaseAsync(cluster, 'b');
        using var cancellation = new CancellationTokenSource(TimeSpan.FromSeconds(1), cluster.Time);
        Task cancelled = cluster.On(node).GetOrLeaseAsync(Key, Duration, cancellation.Token).AsTask();
        await cluster.PassAsync(1001);
        cancelled.IsCanceled.ShouldBeTrue();

        await cluster.On('b').ReleaseLeaseAsync(Key, lease);

        await ShouldBeGrantedAtOnceAsync(cluster);
    });

    [Fact]
    public void A_caller_cancelled_while_its_grant_is_in_transit_releases_the_lease() => Run(async cluster =>
    {
        var held = new TaskCompletionSource();
        cluster.Transport.BeforeReply = (_, request) =>
            new ValueTask(request.Operation is PeerOperation.AcquireLoadLease ? held.Task : Task.CompletedTask);
        using var cancellation = new CancellationTokenSource(TimeSpan.FromMilliseconds(10), cluster.Time);
        Task cancelled = cluster.On('c').GetOrLeaseAsync(Key, Duration, cancellation.Token).AsTask();
        await cluster.PassAsync(20);

        held.SetResult();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        await ShouldBeGrantedAtOnceAsync(cluster);
    });

    [Fact]
    public void Waiters_time_out_after_two_minutes_if_lease_holders_keep_vanishing() => Run(async cluster =>
    {
        Task<GetOrLeaseResult>[] calls = [.. Enumerable.Range(0, 10).Select(_ => GetAsync(cluster, 'b'))];
        await cluster.PassAsync(119_000);
        calls.Count(call => call.IsCompletedSuccessfully).ShouldBe(6);
        calls.ShouldAllBe(call => !call.IsFaulted);

        await cluster.PassAsync(5000);

        calls.ShouldAllBe(call => call.IsCompleted);
        (await Assert.ThrowsAsync<CacheException>(() => Task.WhenAll(calls))).Failure.ShouldBe(CacheFailure.TimedOut);
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void Waiters_beyond_the_limit_fail_as_busy_while_other_keys_can_be_leased() => Run(async cluster =>
    {
        int limit = MemoryPlan.Embedded.LeaseWaiters;
        for (int round = 0; round < 2; round++) // The second round shows that all permits have been returned.
        {
            LoadLeaseToken lease = await LeaseAsync(cluster, 'b');
            Task<GetOrLeaseResult>[] waiters = [.. Enumerable.Range(0, limit).Select(_ => GetAsync(cluster, 'c'))];
            await cluster.PassAsync(1);

            CacheException error = await Assert.ThrowsAsync<CacheException>(() => GetAsync(cluster, 'c'));

            error.Failure.ShouldBe(CacheFailure.Busy);
            await LeaseAsync(cluster, 'c', $"other-{round}");
            await SetAsync(cluster, 'c', lease);
            (await Task.WhenAll(waiters)).ShouldAllBe(waiter => waiter.Entry != null);
            await cluster.On('b').RemoveAsync(Key);
        }
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_group_with_a_loader_grants_a_lease_only_if_the_loader_finds_nothing(bool isFound)
    {
        GroupOptions group = ChangingCluster.Group();
        group.LoadScheduler = new ImmediateScheduler();
        group.Loader = (_, _, _) => new(isFound ? ScriptedLoader.Text("loaded") : LoadResult.NotFound);
        ChangingCluster.Run("abc", group, async cluster =>
        {
            GetOrLeaseResult result = await GetAsync(cluster, 'b');

            if (!isFound) await SetAsync(cluster, 'b', result.Lease.ShouldNotBeNull());
            result.Entry.HasValue.ShouldBe(isFound);
            (await cluster.GetAsync('c', Key)).ShouldBe(isFound ? "loaded" : "computed");
        });
    }

    [Theory]
    [InlineData("join")]
    [InlineData("leave")]
    [InlineData("kill")]
    [InlineData("freeze")]
    public void An_owner_change_passes_the_lease_to_one_waiter_and_fails_no_request(string change) =>
        Run(async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("abcd", 'd'));
            LoadLeaseToken first = await LeaseAsync(cluster, 'b', key);
            Task<GetOrLeaseResult>[] waiters = [.. "bcbc".Select(node => GetAsync(cluster, node, key))];
            await cluster.PassAsync(2500); // The change comes near the end of a request timeout.

            if (change is "join") cluster.Start("d", "abcd");
            if (change is "join" or "leave") await cluster.ChangeAsync(change is "join" ? "abcd" : "bc");
            if (change is "kill") await cluster.StopAsync('a');
            if (change is "freeze") cluster.Transport.SetLink(TestCluster.MemberNamed("a"), InProcessLinkState.Silent);
            await cluster.PassAsync(5000);

            GetOrLeaseResult next = await waiters.Where(waiter => waiter.IsCompleted).ShouldHaveSingleItem();
            (await SetAsync(cluster, 'b', first, key)).IsStored.ShouldBeFalse();
            (await SetAsync(cluster, 'c', next.Lease.ShouldNotBeNull(), key)).IsStored.ShouldBeTrue();
            (await Task.WhenAll(waiters)).Count(waiter => waiter.Entry is not null).ShouldBe(waiters.Length - 1);
        });

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(), test);

    private static Task<GetOrLeaseResult> GetAsync(ChangingCluster cluster, char node, CacheKey? key = null) =>
        cluster.On(node).GetOrLeaseAsync(key ?? Key, Duration).AsTask();

    private static async Task<LoadLeaseToken> LeaseAsync(ChangingCluster cluster, char node, CacheKey? key = null) =>
        (await GetAsync(cluster, node, key)).Lease.ShouldNotBeNull();

    private static Task<SetResult> SetAsync(
        ChangingCluster cluster, char node, LoadLeaseToken lease, CacheKey? key = null)
    {
        var value = new CacheValue(Encoding.ASCII.GetBytes("computed")) { Tags = ["tag"] };
        return cluster.On(node).TrySetAsync(key ?? Key, value, WriteCondition.IfLeased(lease)).AsTask();
    }

    private static async Task ShouldBeGrantedAtOnceAsync(ChangingCluster cluster)
    {
        await cluster.PassAsync(1);
        Task<LoadLeaseToken> next = LeaseAsync(cluster, 'b');
        await cluster.PassAsync(1);
        next.IsCompletedSuccessfully.ShouldBeTrue();
    }
}
