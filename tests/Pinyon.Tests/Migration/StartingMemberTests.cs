using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Views;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Tests a restarted member that is reachable before it has found the others and requested its slots.
/// </summary>
public sealed class StartingMemberTests
{
    /// <summary>Longer than the request timeout. A start may take up to 5 s.</summary>
    private const int StartTime = 4_000;

    private static CacheKey Key { get; } = ChangingCluster.KeyOf(("abc", 'b'));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_slow_restart_fails_no_request_on_other_members(bool isLossNoticed) => Run("abc", async cluster =>
    {
        foreach (char name in "abc") await cluster.SetAsync(name, Key, "old");
        await cluster.StopAsync('b');
        if (isLossNoticed) await cluster.SetAsync('a', Key, "meanwhile");

        cluster.Start("b", "b", isReady: false);
        TimeSpan began = cluster.Time.Elapsed;
        await cluster.SetAsync('a', Key, "new");
        (await cluster.GetAsync('c', Key)).ShouldBe("new");
        await cluster.PassAsync(StartTime);
        (await cluster.GetAsync('a', Key)).ShouldBe("new");
        await cluster.SetAsync('c', Key, "newer");
        (cluster.Time.Elapsed - began).ShouldBeLessThan(TimeSpan.FromMilliseconds(StartTime + 500));

        cluster.SetAt('b', "abc");
        await cluster['b'].JoinAsync();
        for (int i = 0; i < 20; i++)
        {
            foreach (char name in "abc") (await cluster.GetAsync(name, Key)).ShouldBe("newer");
            await cluster.PassAsync(100);
        }

        cluster.ShouldBeSettled("abc");
    });

    [Fact]
    public void A_fallback_write_stays_readable_while_the_restarted_owner_is_slow_to_sync() =>
        Run("ab", async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'b'));
            await cluster.SetAsync('a', ChangingCluster.KeyOf(("ab", 'a')), "own");
            await cluster.StopAsync('b');
            await cluster.SetAsync('a', key, "written");
            cluster.Transport.BeforeDelivery = async (_, request) =>
                await cluster.PassAsync(
                    request.Operation is PeerOperation.ExchangeSlotStatus ? 500 : 0);

            cluster.Start("b", "ab");

            for (int i = 0; i < 30; i++)
            {
                (await cluster.GetAsync('a', key)).ShouldBe("written");
                await cluster.PassAsync(100);
            }
        });

    [Fact]
    public void No_peer_considers_a_member_down_once_its_join_completes() => Run("ab", async cluster =>
    {
        await cluster.StopAsync('b');
        await cluster['a'].PingAsync("b");
        cluster.Transport.BeforeDelivery = async (to, _) => await cluster.PassAsync(to.Name is "b" ? 300 : 0);

        cluster.Start("b", "ab", isReady: false);
        await cluster['b'].JoinAsync();

        cluster['a'].Statistics.LinksDown.ShouldBe(0);
    });

    // With gossip, the others see the new process before it requests its slots.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_restarted_member_that_has_not_joined_yet_delays_no_request(bool isLossNoticed) =>
        Run("abc", async cluster =>
        {
            foreach (char name in "ac") await cluster.SetAsync(name, Key, "old");
            await cluster.StopAsync('b');
            if (isLossNoticed) await cluster.SetAsync('a', Key, "meanwhile");
            cluster.RenewRunId('b');
            cluster.Start("b", "abc", isReady: false);
            await cluster.ChangeAsync("abc");
            TimeSpan began = cluster.Time.Elapsed;

            await cluster.SetAsync('a', Key, "new");

            (await cluster.GetAsync('c', Key)).ShouldBe("new");
            cluster.Time.Elapsed.ShouldBe(began);
        });

    [Fact]
    public void No_write_fails_when_the_fallback_learns_a_new_owner_address_before_the_caller() =>
        Run("abc", async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'b'), ("ac", 'c'));
            await cluster.StopAsync('b');
            await cluster.SetAsync('a', key, "meanwhile");
            cluster.Move('b');
            cluster.Start("b", "abc");
            cluster.SetAt('c', "abc");
            while (!cluster['b'].View.IsServing(key.Slot)) await cluster.PassAsync(10);

            Task write = cluster.SetAsync('a', key, "new");
            await cluster.PassAsync(300);
            cluster.SetAt('a', "abc");

            await write;
            foreach (char name in "abc") (await cluster.GetAsync(name, key)).ShouldBe("new");
        });

    [Fact]
    public void Requests_succeed_while_the_caller_has_the_old_run_ID_of_a_restarted_owner() => Run("", async cluster =>
    {
        CacheKey key = ChangingCluster.KeyInOrder("bca");
        await RestartUnknownToAAsync(cluster);
        while (!cluster['b'].View.IsServing(key.Slot)) await cluster.PassAsync(10);

        await cluster.SetAsync('c', key, "old");
        (await cluster.GetAsync('a', key)).ShouldBe("old");
        await cluster.SetAsync('a', key, "new");

        cluster.SetAt('a', "abc");
        await cluster.PassAsync(2_000);
        foreach (char name in "abc") (await cluster.GetAsync(name, key)).ShouldBe("new");
        cluster.ShouldBeSettled("abc");
    });

    [Fact]
    public void A_late_status_from_a_terminated_process_does_not_replace_the_link() => Run("", async cluster =>
    {
        await RestartUnknownToAAsync(cluster);
        await cluster.ChangeAsync("abc");
        MemberLink link = cluster['a'].View.FindLink("b")!;
        var late = new SlotStatusMessage(new SlotStatus(RunId: 1), Sequence: 1, link.Member with { RunId = 1 }, 0);

        await cluster['a'].Handler.HandleAsync(
            new PeerRequest(
                PeerOperation.ExchangeSlotStatus, PinyonNodeOptions.DefaultGroup, default, [new() { Detail = late }]),
            CancellationToken.None);

        cluster['a'].View.FindLink("b").ShouldBeSameAs(link);
    });

    [Fact]
    public void A_member_that_learns_of_a_restart_late_sees_no_miss() => Run("abc", async cluster =>
    {
        CacheKey key = ChangingCluster.KeyInOrder("bca");
        await cluster.SetAsync('a', key, "kept");
        await cluster['b'].LeaveAsync();
        await cluster.StopAsync('b');
        await cluster['a'].PingAsync("b");
        cluster.SetLinks("a", "b", InProcessLinkState.Held);

        cluster.Start("b", "abc");
        await cluster.PassAsync(300);

        (await cluster.GetAsync('a', key)).ShouldBe("kept");
        cluster.SetLinks("a", "b", InProcessLinkState.Up);
        await cluster.PassAsync(2_000);
        cluster.ShouldBeSettled("abc");
    });

    [Fact]
    public void Members_that_ping_each_other_before_joining_form_one_cluster() => Run("", async cluster =>
    {
        foreach (char name in "abc") cluster.Start($"{name}", "abc", isReady: false);
        MemberLink[] links = [.. "abc".SelectMany(name => cluster[name].View.Links)];
        await Task.WhenAll(links.Select(link => link.ProbeAsync()));
        links.ShouldAllBe(link => link.State == LinkState.Down);

        await Task.WhenAll("abc".Select(name => cluster[name].JoinAsync()));

        await cluster.SetAsync('a', Key, "new");
        await cluster.PassAsync(2_000);
        foreach (char name in "abc") (await cluster.GetAsync(name, Key)).ShouldBe("new");
        links.ShouldAllBe(link => link.State == LinkState.Open);
        cluster.ShouldBeSettled("abc");
    });

    [Fact]
    public void A_node_that_reaches_no_peer_serves_requests_after_startup() => Run("", async cluster =>
    {
        cluster.Start("b", "abc", isReady: false);

        await cluster['b'].JoinAsync();

        await cluster.SetAsync('b', Key, "new");
        (await cluster.GetAsync('b', Key)).ShouldBe("new");
    });

    [Fact]
    public void A_node_announces_that_it_is_ready_only_when_it_serves_its_slots() => Run("ac", async cluster =>
    {
        cluster.Transport.BeforeDelivery = async (_, _) => await cluster.PassAsync(50);
        cluster.Start("b", "abc", isReady: false);
        cluster.Set("abc");

        await JoinUntilReadyAsync(cluster['b']);

        cluster['b'].View.IsServing(Key.Slot).ShouldBeTrue();
    });

    [Fact]
    public void A_ready_node_has_the_writes_of_a_member_that_answered_its_join_too_late() => Run("", async cluster =>
    {
        cluster.Start("a", "ab", isReady: false);
        await JoinUntilReadyAsync(cluster['a']);
        await cluster.SetAsync('a', Key, "written");
        cluster.SetLinks("a", "b", InProcessLinkState.Silent);
        cluster.Start("b", "ab", isReady: false);
        await cluster['b'].JoinAsync();
        cluster.SetLinks("a", "b", InProcessLinkState.Up);

        while (!cluster['b'].Api.Health.HasFinishedJoining()) await cluster.PassAsync(1);

        (await cluster.GetAsync('b', Key)).ShouldBe("written");
        cluster.ShouldBeSettled("ab");
    });

    [Theory]
    [InlineData(InProcessLinkState.Refused, 0.1)]
    [InlineData(InProcessLinkState.Silent, 5.1)]
    internal void A_lost_member_delays_readiness_only_briefly(InProcessLinkState link, double seconds) =>
        Run("a", async cluster =>
        {
            cluster.SetLinks("a", "b", link);
            cluster.Start("b", "ab", isReady: false);

            await JoinUntilReadyAsync(cluster['b']);

            cluster.Time.Elapsed.TotalSeconds.ShouldBeLessThanOrEqualTo(seconds);
        });

    [Fact]
    public void A_ready_node_stays_ready_when_a_member_falls_silent() => Run("", async cluster =>
    {
        foreach (char name in "ab") cluster.Start($"{name}", "ab", isReady: false);
        await Task.WhenAll(JoinUntilReadyAsync(cluster['a']), JoinUntilReadyAsync(cluster['b']));

        await cluster.CutOffAsync('a', "b");

        cluster['b'].Api.Health.HasFinishedJoining().ShouldBeTrue();
    });

    [Fact]
    public void A_node_that_was_ready_after_its_join_stays_ready_even_if_nobody_had_asked() => Run("", async cluster =>
    {
        cluster.SetLinks("a", "b", InProcessLinkState.Refused);
        cluster.Start("a", "ab", isReady: false);
        await cluster['a'].JoinAsync();

        cluster.Start("b", "b", isReady: false);
        cluster.SetLinks("a", "b", InProcessLinkState.Up);
        cluster.Transport.BeforeDelivery = (_, _) => throw new PeerException(PeerFailure.Unreachable, "wrong secret");
        await cluster.PassAsync(120);

        cluster['a'].Api.Health.HasFinishedJoining().ShouldBeTrue();
    });

    private static async Task JoinUntilReadyAsync(PinyonNode node)
    {
        var ready = new TaskCompletionSource();
        await node.JoinAsync();
        node.Api.Health.WhenReady(ready.SetResult);
        await ready.Task;
    }

    private static void Run(string names, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run(names, ChangingCluster.Group(), test);

    // Restarts b with run ID 2, while a still lists run ID 1. The new process refuses connections for the old one.
    private static async Task RestartUnknownToAAsync(ChangingCluster cluster)
    {
        cluster.RenewRunId('b');
        foreach (char name in "abc") cluster.Start($"{name}", "abc");
        await cluster.PassAsync(2_000);
        await cluster.StopAsync('b');
        cluster.Transport.BeforeDelivery = (to, _) => to.RunId != 1
            ? default
            : throw new PeerException(PeerFailure.Unreachable, "b has restarted", new ForeignNodeException("run ID"))
            {
                WasNeverSent = true,
            };
        cluster.RenewRunId('b');
        cluster.Start("b", "abc");
        cluster.SetAt('c', "abc");
    }
}
