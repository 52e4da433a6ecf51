namespace Pinyon.Tests.Migration;

/// <summary>
/// Replicated entries survive the loss of one member after another, if there is time to recover in between.
/// </summary>
public sealed class ReplicaRecoveryTests
{
    private const int Count = 1_000;

    private static readonly string[] Orders = ["abcab", "cbacb"];

    [Fact]
    public void Nothing_is_lost_when_two_of_three_nodes_crash_and_restart_unnoticed() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 2), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("abc", 'a'), ("bc", 'b'));
            await cluster.SetAsync('a', key, "kept");
            await cluster.StopAsync('a');
            await cluster.StopAsync('b');

            cluster.Start("a", "abc");
            cluster.Start("b", "abc");
            await cluster.PassAsync(5_000);

            foreach (char name in "abc") cluster.StoredAt(name, key).ShouldBe("kept");
        });

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void Nothing_is_lost_when_a_node_is_killed_right_after_importing_its_slots(
        bool isNoticed, bool anotherJoins) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey key = ChangingCluster.KeyOf(("ab", 'a'), ("abc", 'c'), ("abcd", 'c'), ("abd", 'd'));
            await cluster.SetAsync('a', key, "kept");
            cluster.Start("c", "abc");
            cluster.Set("abc");
            await cluster.PassAsync(500);
            cluster.ShouldBeSettled("abc");
            await cluster.StopAsync('c');
            if (isNoticed) await cluster['a'].PingAsync("c");

            if (anotherJoins)
            {
                cluster.Start("d", "abcd");
                cluster.Set("abcd");
                await cluster.PassAsync(5_000);
            }

            await cluster.ChangeAsync(anotherJoins ? "abd" : "ab");
            await cluster.PassAsync(5_000);

            (await cluster.GetAsync('b', key)).ShouldBe("kept");
        });

    [Fact]
    public void A_replica_about_to_take_over_migrates_its_entries_to_a_joining_member() =>
        Run("abc", async cluster =>
    {
        CacheKey key = ChangingCluster.KeyOf(("abc", 'c'), ("abcd", 'c'), ("ab", 'a'), ("abd", 'd'));
        await cluster.SetAsync('a', key, "kept");
        await cluster.StopAsync('c');
        await cluster['a'].PingAsync("c");
        cluster.Transport.BeforeDelivery = async (_, _) => await cluster.PassAsync(20);

        await cluster.ChangeAsync("ab");
        cluster.Start("d", "abcd");
        foreach (char name in "ab") cluster.SetAt(name, "abd");
        await cluster.PassAsync(4_000);
        await cluster.ChangeAsync("abd");
        await cluster.PassAsync(10_000);

        (await cluster.GetAsync('b', key)).ShouldBe("kept");
    });

    [Fact]
    public void A_dead_owner_is_marked_down_once_the_membership_provider_suspects_it() => Run("ab", async cluster =>
    {
        Member suspect = cluster['b'].Self with { State = MemberState.Suspect };
        await cluster.StopAsync('b');

        ((MutableMembership)cluster['a'].Views.Membership).Set([cluster['a'].Self, suspect]);
        await cluster.PassAsync(100);

        cluster['a'].Statistics.LinksDown.ShouldBe(1);
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void Killing_and_restarting_nodes_one_at_a_time_loses_nothing() => Run("abc", async cluster =>
    {
        Dictionary<CacheKey, string> written = await FillAsync(cluster);
        foreach (char name in Orders[0])
        {
            await cluster.StopAsync(name);
            string others = "abc".Replace($"{name}", "");
            await WriteAsync(cluster, others, written);
            await ShouldHaveAsync(cluster, others, written);
            cluster.Start($"{name}", "abc");
            for (int i = 0; i < 10; i++)
            {
                await ShouldHaveAsync(cluster, others, written);
                await cluster.PassAsync(500);
            }

            await ShouldHaveAsync(cluster, "abc", written);
        }
    });

    // With gossip, a restarted member has a new run ID, and may request its slots before the others know it.
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(10)]
    [InlineData(100)]
    [InlineData(3_000)]
    public void A_killed_node_that_restarts_with_a_new_run_ID_recovers_all_entries(int unknown) =>
        Run("abc", async cluster =>
        {
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(1);
            Dictionary<CacheKey, string> written = await FillAsync(cluster);
            await cluster.StopAsync('c');
            await WriteAsync(cluster, "ab", written);
            cluster.RenewRunId('c');
            cluster.Start("c", "abc");
            await cluster.PassAsync(unknown);
            cluster.SetAt('a', "abc");
            cluster.SetAt('b', "abc");

            await cluster.PassAsync(5_000);
            await ShouldHaveAsync(cluster, "abc", written);
        });

    // A new member's request for its slots may reach the others before the view change does.
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(10)]
    [InlineData(100)]
    [InlineData(3_000)]
    [Trait("Tier", "integration")]
    public void A_join_loses_nothing_while_a_killed_node_is_still_a_member(int unknown) => Run("abc", async cluster =>
    {
        cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(1);
        Dictionary<CacheKey, string> written = await FillAsync(cluster);
        await cluster.StopAsync('a');
        await WriteAsync(cluster, "bc", written);
        cluster.Start("d", "abcd");
        await cluster.PassAsync(unknown);
        cluster.SetAt('b', "abcd");
        cluster.SetAt('c', "abcd");

        await cluster.PassAsync(5_000);
        await ShouldHaveAsync(cluster, "bcd", written);
    });

    [Fact]
    public void A_node_killed_again_right_after_regaining_its_slots_recovers_all_entries() =>
        Run("abc", async cluster =>
        {
            Dictionary<CacheKey, string> written = await FillAsync(cluster);
            for (int i = 0; i < 3; i++)
            {
                await cluster.StopAsync('c');
                await WriteAsync(cluster, "ab", written);
                cluster.Start("c", "abc");
                await cluster.PassAsync(500);
                await ShouldHaveAsync(cluster, "abc", written);
            }
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void Killing_and_removing_and_readding_nodes_one_at_a_time_loses_nothing() => Run("abc", async cluster =>
    {
        Dictionary<CacheKey, string> written = await FillAsync(cluster);
        foreach (char name in Orders[1])
        {
            await cluster.StopAsync(name);
            string others = "abc".Replace($"{name}", "");
            await WriteAsync(cluster, others, written);
            await cluster.ChangeAsync(others);
            await WriteAsync(cluster, others, written);
            await ShouldHaveAsync(cluster, others, written);
            cluster.Start($"{name}", "abc");
            await cluster.ChangeAsync("abc");
            await ShouldHaveAsync(cluster, "abc", written);
            await cluster.PassAsync(10_000);
            await ShouldHaveAsync(cluster, "abc", written);
        }
    });

    [Fact]
    public void Killing_a_node_after_a_rolling_restart_loses_nothing() => Run("abc", async cluster =>
    {
        Dictionary<CacheKey, string> written = await FillAsync(cluster);
        foreach (char name in "abc")
        {
            await cluster[name].LeaveAsync();
            await cluster.StopAsync(name);
            cluster.Start($"{name}", "abc");
            await cluster.PassAsync(10_000);
        }

        foreach (char name in "ab")
        {
            await cluster.StopAsync(name);
            await ShouldHaveAsync(cluster, "abc".Replace($"{name}", ""), written);
            cluster.Start($"{name}", "abc");
            await cluster.PassAsync(10_000);
        }
    });

    [Fact]
    public void Killing_a_node_after_the_cluster_shrinks_loses_nothing() => Run("abcd", async cluster =>
    {
        Dictionary<CacheKey, string> written = await FillAsync(cluster);

        foreach (string left in new[] { "abc", "ab" })
        {
            await cluster.ChangeAsync(left);
            await cluster.PassAsync(10_000);
        }

        await cluster.StopAsync('a');
        await ShouldHaveAsync(cluster, "b", written);
    });

    [Theory]
    [InlineData("ab", 0)]
    [InlineData("ba", 0)]
    [InlineData("bc", 300)]
    [InlineData("ca", 3000)]
    public void With_two_replicas_two_nodes_killed_together_recover_all_entries(string killed, int pause) =>
        Run("abc", replicas: 2, test: async cluster =>
        {
            string other = string.Concat("abc".Except(killed));
            Dictionary<CacheKey, string> written = await FillAsync(cluster);
            foreach (char name in killed) await cluster.StopAsync(name);
            await WriteAsync(cluster, other, written);

            foreach (char name in killed)
            {
                cluster.Start($"{name}", "abc");
                await cluster.PassAsync(pause);
            }

            await cluster.PassAsync(10_000);
            await ShouldHaveAsync(cluster, "abc", written);
        });

    // The node that returns first is empty, but precedes the surviving nodes in the preference list of many of the
    // second node's slots.
    [Theory]
    [InlineData("cd", true, 100, true)]
    [InlineData("cd", true, 100, false)]
    [InlineData("cd", false, 100, true)]
    [InlineData("cd", false, 100, false)]
    [InlineData("dc", true, 3_000, true)]
    [InlineData("dc", true, 3_000, false)]
    [InlineData("dc", false, 3_000, true)]
    [InlineData("dc", false, 3_000, false)]
    [InlineData("ab", true, 0, true)]
    [InlineData("ab", true, 0, false)]
    [InlineData("ab", false, 0, true)]
    [InlineData("ab", false, 0, false)]
    [Trait("Tier", "integration")]
    public void Nothing_is_lost_when_two_nodes_are_killed_and_only_one_returns(
        string killed, bool isNew, int pause, bool isNoticed) =>
        Run("abcd", replicas: 2, test: async cluster =>
        {
            string others = string.Concat("abcd".Except(killed));
            Dictionary<CacheKey, string> written = await FillAsync(cluster);
            foreach (char name in killed) await cluster.StopAsync(name);
            if (isNoticed) await WriteAsync(cluster, others, written);

            if (isNew) cluster.RenewRunId(killed[0]);
            cluster.Start($"{killed[0]}", "abcd");
            foreach (char name in others) cluster.SetAt(name, "abcd");
            await cluster.PassAsync(pause);
            if (pause > 1_000) await ShouldHaveAsync(cluster, others + killed[0], written);
            await cluster.ChangeAsync("abcd".Replace($"{killed[1]}", ""));
            await cluster.PassAsync(10_000);

            await ShouldHaveAsync(cluster, others + killed[0], written);
        });

    // The leaving node is the fallback or replica for the lost node's slots, so those entries would otherwise be lost.
    [Theory]
    [InlineData("ab", false)]
    [InlineData("ba", false)]
    [InlineData("bc", true)]
    [InlineData("cb", true)]
    public void A_leaving_node_migrates_the_entries_that_it_holds_for_a_dead_node(
        string names, bool isNoticed) =>
        Run("abcd", async cluster =>
        {
            string others = string.Concat("abcd".Except(names));
            Dictionary<CacheKey, string> written = await FillAsync(cluster);
            await cluster.StopAsync(names[0]);
            if (isNoticed) await WriteAsync(cluster, others, written);

            await cluster[names[1]].LeaveAsync();
            await cluster.StopAsync(names[1]);
            await cluster.ChangeAsync(others);
            await cluster.PassAsync(10_000);

            await ShouldHaveAsync(cluster, others, written);
        });

    private static void Run(string names, Func<ChangingCluster, Task> test, int replicas = 1) =>
        ChangingCluster.Run(names, ChangingCluster.Group(replicas), test);

    private static async Task<Dictionary<CacheKey, string>> FillAsync(ChangingCluster cluster)
    {
        Dictionary<CacheKey, string> written = [];
        for (int i = 0; i < Count; i++)
        {
            var key = new CacheKey($"entry-{i}");
            await cluster.SetAsync('a', key, written[key] = $"{i}");
        }

        return written;
    }

    /// <summary>Writes every tenth key again, and a few new ones.</summary>
    private static async Task WriteAsync(ChangingCluster cluster, string names, Dictionary<CacheKey, string> written)
    {
        int round = written.Count;
        for (int i = 0; i < Count / 10; i++)
        {
            var key = new CacheKey($"entry-{(i % 2 == 0 ? i * 10 : round + i)}");
            await cluster.SetAsync(names[i % names.Length], key, written[key] = $"{i} of {round}");
        }
    }

    private static async Task ShouldHaveAsync(
        ChangingCluster cluster, string names, Dictionary<CacheKey, string> written)
    {
        foreach (char name in names)
        {
            IReadOnlyList<BatchGetResult> found = await cluster.On(name).GetManyAsync(
                [.. written.Keys], TestContext.Current.CancellationToken);
            string[] faults = [.. found
                .Where(result => ChangingCluster.TextOf(result.Entry) != written[result.Key])
                .Select(result => $"{result.Key}: {result.Error?.Message ?? ChangingCluster.TextOf(result.Entry)}")];
            faults.ShouldBeEmpty($"{faults.Length} of {written.Count} through {name}");
        }
    }
}
