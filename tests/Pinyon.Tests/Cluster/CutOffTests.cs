using Pinyon.Reports;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests when a node is cut off from its cluster, and what it does then. The key's owner is a.</summary>
public sealed class CutOffTests
{
    private static readonly CacheKey Key = ChangingCluster.KeyOf(("ab", 'a'), ("abc", 'a'), ("abcde", 'a'));

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_lone_node_serves_and_acknowledges_nothing_until_it_has_caught_up(int replicas) =>
        Run("abc", async cluster =>
        {
            await CutAsync(cluster, "a", "bc");
            await cluster.SetAsync('b', Key, "new");

            CacheGroup group = cluster.On('a');
            await ShouldBeRefusedAsync(() => group.GetAsync(Key).AsTask());
            await ShouldBeRefusedAsync(() => cluster.SetAsync('a', Key, "lost"));
            await ShouldBeRefusedAsync(() => group.RemoveAsync(Key).AsTask());
            await ShouldBeRefusedAsync(() => group.IncrementAsync(Key).AsTask());
            await ShouldBeRefusedAsync(() => group.RemoveByTagAsync("tag").AsTask());
            cluster['a'].Api.Health.FindProblems().ShouldContain(problem => problem.Code == HealthProblem.CutOff);

            cluster.SetLinks("a", "bc", InProcessLinkState.Up);
            while (IsCutOff(cluster, 'a')) await cluster.PassAsync(1);
            (await cluster.GetAsync('a', Key)).ShouldBe("new");
        }, replicas: replicas);

    [Fact]
    public void A_node_whose_links_return_one_by_one_waits_for_the_member_that_has_its_keys() =>
        Run("abc", async cluster =>
        {
            CacheKey key = ChangingCluster.KeyInOrder("abc");
            await cluster.SetAsync('a', key, "old");
            await CutAsync(cluster, "a", "bc");
            await cluster.SetAsync('b', key, "new");

            cluster.SetLinks("a", "c", InProcessLinkState.Up);
            await cluster.PassAsync(8_000);
            ListCutOff(cluster, "abc").ShouldBe("a");
            cluster.SetLinks("a", "b", InProcessLinkState.Up);
            await cluster['a'].Views.LocalState.StartGate.Opened;

            (await cluster.GetAsync('a', key)).ShouldBe("new");
        }, replicas: 0);

    [Fact]
    public void A_removal_that_discovers_the_cut_is_not_acknowledged() => Run("abc", async cluster =>
    {
        cluster.SetLinks("a", "bc", InProcessLinkState.Silent);

        await Assert.ThrowsAsync<CacheException>(() => cluster.On('a').RemoveByTagAsync("tag", Cancellation).AsTask());
    });

    [Fact]
    public void An_idle_node_notices_the_cut_within_eight_seconds() => Run("abc", async cluster =>
    {
        cluster.SetLinks("a", "bc", InProcessLinkState.Silent);

        await cluster.PassAsync(8_000);

        ListCutOff(cluster, "abc").ShouldBe("a");
    });

    [Theory]
    [InlineData("a", "b", "")]
    [InlineData("ab", "cd", "")]
    [InlineData("a", "bcd", "a")]
    [InlineData("ab", "cde", "ab")]
    public void Only_a_side_with_fewer_than_half_is_cut_off(string side, string others, string expected) =>
        Run(side + others, async cluster =>
        {
            await CutAsync(cluster, side, others);

            ListCutOff(cluster, side + others).ShouldBe(expected);
        });

    [Theory]
    [InlineData(1, "")]
    [InlineData(3, "ab")]
    public void The_phase_ends_after_30_seconds_unless_the_node_is_below_its_minimum(int minMembers, string later) =>
        Run("abcde", async cluster =>
        {
            await CutAsync(cluster, "ab", "cde");
            foreach (char name in "ab") cluster.SetAt(name, "ab");

            await cluster.PassAsync(28_000);
            ListCutOff(cluster, "ab").ShouldBe("ab");
            await cluster.PassAsync(4_000);
            ListCutOff(cluster, "ab").ShouldBe(later);
            if (later == "") (await cluster.On('b').IncrementAsync(ChangingCluster.KeyInOrder("cdeab"))).ShouldBe(1);
        }, minMembers);

    [Theory]
    [InlineData(1, "")]
    [InlineData(2, "a")]
    public void Links_that_fail_long_after_each_other_cut_off_a_node_below_its_minimum(int minMembers, string cutOff) =>
        Run("abc", async cluster =>
        {
            await CutAsync(cluster, "a", "b");
            cluster.SetAt('a', "ac");
            await cluster.PassAsync(60_000);

            await CutAsync(cluster, "a", "c");

            ListCutOff(cluster, "abc").ShouldBe(cutOff);
        }, minMembers);

    [Theory]
    [InlineData("exit")]
    [InlineData("join")]
    public void The_phase_ends_when_members_exit_or_join(string change) => Run("abc", async cluster =>
    {
        await CutAsync(cluster, "a", "bc");
        cluster.SetAt('a', "a");
        await cluster.PassAsync(60_000);

        if (change is "exit") cluster.SetLinks("a", "b", InProcessLinkState.Refused);
        else cluster.Start("d", "ad");
        if (change is "join") cluster.SetAt('a', "ad");
        await cluster.PassAsync(5_000);

        (await cluster.GetAsync('a', Key)).ShouldBe("old");
    }, minMembers: 2);

    [Fact]
    public void Nodes_that_are_all_cut_off_find_each_other_again() => Run("abc", async cluster =>
    {
        await CutAsync(cluster, "a", "bc");
        await CutAsync(cluster, "b", "c");
        await cluster.PassAsync(60_000);
        ListCutOff(cluster, "abc").ShouldBe("abc");

        cluster.SetLinks("a", "bc", InProcessLinkState.Up);
        cluster.SetLinks("b", "c", InProcessLinkState.Up);
        await cluster.PassAsync(5_000);

        foreach (char name in "abc") (await cluster.GetAsync(name, Key)).ShouldBe("old");
    }, minMembers: 2);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Members_that_leave_or_exit_cut_nobody_off(bool leaves) => Run("abcde", async cluster =>
    {
        foreach (char name in "bcde")
        {
            if (leaves) await cluster[name].LeaveAsync();
            await cluster.StopAsync(name);
            if (leaves) cluster.SetLinks("a", $"{name}", InProcessLinkState.Silent);
        }

        await cluster.PassAsync(10_000);

        cluster.Log.Texts.ShouldNotContain(line => line.Contains("cut off"));
        (await cluster.GetAsync('a', Key)).ShouldBe("old");
    }, minMembers: 3);

    [Fact]
    public void Members_that_die_silently_and_are_replaced_one_by_one_cut_nobody_off() => Run("abc", async cluster =>
    {
        foreach ((char dead, string members) in new[] { ('b', "acd"), ('c', "ade"), ('d', "aef") })
        {
            await cluster.CutOffAsync(dead, members[..^1]);
            cluster.Start($"{members[^1]}", members);
            foreach (char name in members) cluster.SetAt(name, members);
            cluster.SetLinks($"{dead}", "def".Replace($"{dead}", ""), InProcessLinkState.Silent);
            await cluster.PassAsync(7_000);

            ListCutOff(cluster, members).ShouldBe("");
        }

        cluster['a'].Views.LocalState.StartGate.OpenCount.ShouldBe(1);
    });

    [Fact]
    public void A_client_that_reaches_both_sides_uses_the_larger_one() => Run("abc", async cluster =>
    {
        cluster.Start("X", "abc");
        await cluster.PassAsync(1_000);
        (await cluster.GetAsync('X', Key)).ShouldBe("old");
        await CutAsync(cluster, "a", "bc");

        await cluster.SetAsync('b', Key, "new");
        (await cluster.GetAsync('X', Key)).ShouldBe("new");
        await cluster.SetAsync('X', Key, "newer");
        (await cluster.GetAsync('c', Key)).ShouldBe("newer");
        Task increment = cluster.On('X').IncrementAsync(Key, cancellationToken: Cancellation).AsTask();
        (await Assert.ThrowsAsync<CacheException>(() => increment)).Failure.ShouldBe(CacheFailure.UpdateRefused);
    });

    [Fact]
    public void A_member_that_still_reaches_the_node_is_sent_to_its_fallback_node() => Run("abcde", async cluster =>
    {
        CacheKey key = ChangingCluster.KeyInOrder("acbde");
        await cluster.SetAsync('b', key, "old");
        await CutAsync(cluster, "a", "cde");
        ListCutOff(cluster, "abcde").ShouldBe("a");

        await cluster.SetAsync('d', key, "new");
        (await cluster.GetAsync('b', key)).ShouldBe("new");
        await cluster.SetAsync('b', key, "newer");
        (await cluster.GetAsync('e', key)).ShouldBe("newer");
    });

    private static void Run(string names, Func<ChangingCluster, Task> test, int minMembers = 1, int replicas = 1) =>
        ChangingCluster.Run("", ChangingCluster.Group(replicas), async cluster =>
        {
            cluster.MinMembers = minMembers;
            foreach (char name in names) cluster.Start($"{name}", names);
            await cluster.PassAsync(3_000);
            await cluster.SetAsync('a', Key, "old");
            await test(cluster);
        });

    private static async Task CutAsync(ChangingCluster cluster, string side, string others)
    {
        await Task.WhenAll(side.Select(name => cluster.CutOffAsync(name, others)));
        await cluster.PassAsync(100);
    }

    private static bool IsCutOff(ChangingCluster cluster, char name) => cluster[name].Api.Health.IsCutOff;

    private static string ListCutOff(ChangingCluster cluster, string names) =>
        string.Concat(names.Where(name => IsCutOff(cluster, name)));

    private static async Task ShouldBeRefusedAsync(Func<Task> call)
    {
        CacheException error = await Assert.ThrowsAsync<CacheException>(call);
        error.Failure.ShouldBe(CacheFailure.NotJoined);
        error.Message.ShouldMatch("Nothing was read or applied.*1 of 3 members.*return, exit or join, or after 30 s");
    }
}
