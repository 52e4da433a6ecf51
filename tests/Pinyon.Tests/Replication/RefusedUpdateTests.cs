using Pinyon.Messages;
using Pinyon.Reports;
using Pinyon.Store;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Replication;

/// <summary>Tests when a counter can be incremented during an outage. Its owner is a, and its heir is b.</summary>
public sealed class RefusedUpdateTests
{
    private static readonly CacheKey Key = ChangingCluster.KeyInOrder("abc");

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Nobody_updates_the_keys_of_an_owner_that_is_cut_off(int replicas) => Run(replicas, async cluster =>
    {
        await cluster.CutOffAsync('a', "bc");

        (await IncrementAsync(cluster, "abc")).ShouldBe("NotJoined UpdateRefused UpdateRefused");
        await cluster.PassAsync(6_000);
        await HealAsync(cluster);

        (await IncrementAsync(cluster, "bac")).ShouldBe("42 43 44");
    });

    [Fact]
    public void A_node_that_is_cut_off_does_not_update_the_keys_of_the_others() => Run(1, async cluster =>
    {
        await cluster.CutOffAsync('b', "ac");

        (await IncrementAsync(cluster, "abc")).ShouldBe("42 NotJoined 43");
    });

    [Fact]
    public void Every_kind_of_conditional_write_is_refused_but_no_plain_one() => Run(1, async cluster =>
    {
        CacheGroup group = cluster.On('c');
        ulong version = (await group.GetIfPresentAsync(Key))!.Value.Version;
        await cluster.CutOffAsync('a', "bc");

        await ShouldBeRefusedAsync(group.TrySetAsync(Key, default, WriteCondition.IfAbsent));
        await ShouldBeRefusedAsync(group.TrySetAsync(Key, default, WriteCondition.IfVersion(version)));
        await ShouldBeRefusedAsync(group.RemoveAsync(Key, version));
        await ShouldBeRefusedAsync(group.ExpireAsync(Key, TimeSpan.FromSeconds(1)));

        (await cluster.GetAsync('c', Key)).ShouldBe("41");
        await cluster.SetAsync('c', Key, "7");
        (await group.RemoveAsync(Key)).ShouldBeTrue();

        static async Task ShouldBeRefusedAsync<T>(ValueTask<T> update) =>
            (await Assert.ThrowsAsync<CacheException>(update.AsTask)).Failure.ShouldBe(CacheFailure.UpdateRefused);
    });

    [Fact]
    public void A_streamed_conditional_value_is_refused_before_it_is_read() => Run(1, async cluster =>
    {
        await cluster.CutOffAsync('a', "bc");
        var value = new ChunkedValueStream(new byte[1 << 20], 60_000);
        var header = new PeerHeader(0, 0, IsRedirected: true, NotAfter: ulong.MaxValue);
        var item = new PeerItem(Key) { Stream = value, When = Condition.IfAbsent };

        using PeerReply reply = await cluster['b'].Handler.HandleAsync(
            new PeerRequest(PeerOperation.Set, cluster.On('b').Name, header, [item]), CancellationToken.None);

        (reply.Results[0].Status, value.Position).ShouldBe((PeerStatus.UpdateRefused, 0));
    });

    [Theory]
    [InlineData("abc")]
    [InlineData("bc")]
    public void The_heir_updates_after_ten_seconds_of_silence_whatever_the_member_list(string members) =>
        Run(1, async cluster =>
        {
            await cluster.CutOffAsync('a', "bc");
            cluster.Set(members);

            await cluster.PassAsync(9_800);
            (await IncrementAsync(cluster, "bc")).ShouldBe("UpdateRefused UpdateRefused");
            DescribeHealth(cluster, 'b').ShouldEndWith("for 10s. Silent members: a.");

            await cluster.PassAsync(400);
            (await IncrementAsync(cluster, "bc")).ShouldBe("42 43");
            DescribeHealth(cluster, 'b').ShouldBeNull();
        });

    [Fact]
    public void An_update_that_waits_too_long_for_a_returned_owner_is_known_not_to_be_applied() =>
        Run(0, async cluster =>
        {
            // The owner cannot get its slot back while it does not reach c.
            await cluster.CutOffAsync('a', "bc");
            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(40);
            await cluster.PassAsync(2_000);

            (await IncrementAsync(cluster, "ac")).ShouldBe("NotJoined UpdateRefused");
            DescribeHealth(cluster, 'b').ShouldStartWith("This node holds back updates");

            await HealAsync(cluster);
            (await IncrementAsync(cluster, "c")).ShouldBe("42");
        });

    [Fact]
    public void The_heir_never_updates_while_the_other_members_reach_the_owner() => Run(1, async cluster =>
    {
        await cluster.CutOffAsync('a', "b");
        await cluster.PassAsync(60_000);

        (await IncrementAsync(cluster, "abc")).ShouldBe("42 UpdateRefused 43");
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_silent_owner_is_replaced_as_soon_as_its_process_has_ended(bool restarts) => Run(1, async cluster =>
    {
        await cluster.CutOffAsync('a', "bc");

        await cluster.StopAsync('a');
        cluster.SetLinks("a", "bc", restarts ? InProcessLinkState.Up : InProcessLinkState.Refused);
        if (restarts) cluster.Start("a", "abc", isReady: false);
        await cluster.PassAsync(2_000);

        (await IncrementAsync(cluster, "bc")).ShouldBe("42 43");
    });

    [Fact]
    public void A_node_below_its_minimum_refuses_updates_until_it_has_caught_up() => Run(1, async cluster =>
    {
        await cluster.CutOffAsync('a', "bc");
        await cluster.PassAsync(60_000);
        (await IncrementAsync(cluster, "abc")).ShouldBe("NotJoined 42 43");
        cluster['a'].Api.Health.JoinObstacle.ShouldNotBeNull().ShouldContain("because it is below MinMembers");

        // The node regains its minimum, but cannot reach its heir yet.
        cluster.SetLinks("a", "c", InProcessLinkState.Up);
        await cluster.PassAsync(30_000);
        (await IncrementAsync(cluster, "bca")).ShouldBe("44 45 OwnershipConflict");

        await HealAsync(cluster);
        (await IncrementAsync(cluster, "abc")).ShouldBe("46 47 48");
    }, minMembers: 2);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Members_that_leave_or_exit_do_not_count_against_the_minimum(bool leaves) => Run(2, async cluster =>
    {
        foreach (char name in "ab")
        {
            if (leaves) await cluster[name].LeaveAsync();
            await cluster.StopAsync(name);
            await cluster['c'].PingAsync($"{name}");
        }

        (await IncrementAsync(cluster, "c")).ShouldBe("42");
    }, minMembers: 3);

    [Fact]
    public void With_a_minimum_of_all_members_a_silent_death_stops_updates_until_a_node_joins() =>
        Run(1, async cluster =>
        {
            await cluster.CutOffAsync('c', "ab");
            cluster.Set("ab");
            await cluster.PassAsync(60_000);
            (await IncrementAsync(cluster, "ab")).ShouldBe("UpdateRefused UpdateRefused");
            DescribeHealth(cluster, 'a').ShouldStartWith("This node refuses all updates, because it is below");

            cluster.Start("d", "abd");
            await cluster.ChangeAsync("abd");
            await cluster.PassAsync(3_000);

            (await IncrementAsync(cluster, "ab")).ShouldBe("42 43");
        }, minMembers: 3);

    [Theory]
    [InlineData(160)] // Ends during a back-off.
    [InlineData(184)] // Ends during the attempt that would follow that back-off.
    public void An_update_that_is_postponed_until_a_short_timeout_ends_in_time_and_as_unapplied(int milliseconds) =>
        ChangingCluster.Run("", ChangingCluster.Group(), async cluster =>
        {
            cluster.RequestTimeout = TimeSpan.FromMilliseconds(milliseconds);
            foreach (char name in "abc") cluster.Start($"{name}", "abc");
            await cluster.PassAsync(3_000);
            cluster.Transport.Listen(TestCluster.MemberNamed("a"), new Postponing(cluster['a'].Handler));
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(1);
            TimeSpan start = cluster.Time.Elapsed;

            (await IncrementAsync(cluster, "c")).ShouldBe("UpdateRefused");

            (cluster.Time.Elapsed - start).ShouldBeLessThanOrEqualTo(cluster.RequestTimeout);
        });

    private static void Run(int replicas, Func<ChangingCluster, Task> test, int minMembers = 1) =>
        ChangingCluster.Run("", ChangingCluster.Group(replicas), async cluster =>
        {
            cluster.MinMembers = minMembers;
            foreach (char name in "abc") cluster.Start($"{name}", "abc");
            await cluster.PassAsync(3_000);
            await cluster.SetAsync('c', Key, "41");
            await test(cluster);
        });

    private static Task HealAsync(ChangingCluster cluster)
    {
        cluster.SetLinks("a", "bc", InProcessLinkState.Up);
        return cluster.PassAsync(3_000);
    }

    /// <summary>Increments the counter through each node in turn, and returns the sums or failures.</summary>
    private static async Task<string> IncrementAsync(ChangingCluster cluster, string nodes)
    {
        List<string> results = [];
        foreach (char node in nodes)
        {
            try
            {
                results.Add($"{await cluster.On(node).IncrementAsync(Key)}");
            }
            catch (CacheException exception)
            {
                results.Add($"{exception.Failure}");
            }
        }

        return string.Join(' ', results);
    }

    private static string? DescribeHealth(ChangingCluster cluster, char node) => cluster[node].Api.Health.FindProblems()
        .SingleOrDefault(problem => problem.Code is HealthProblem.RefusedUpdates)?.Message;

    /// <summary>The handler of a, which postpones every update.</summary>
    private sealed class Postponing(IPeerHandler inner) : IPeerHandler
    {
        public PeerHello Hello => inner.Hello;

        public ValueTask<PeerReply> HandleAsync(PeerRequest request, CancellationToken cancellationToken)
        {
            if (request.Operation is not PeerOperation.Update) return inner.HandleAsync(request, cancellationToken);

            var postponed = new PeerResult(PeerStatus.UpdatePostponed, Owner: TestCluster.MemberNamed("a"));
            return new(new PeerReply(request.Header.RingChecksum, request.Header.Clock, [postponed]));
        }
    }
}
