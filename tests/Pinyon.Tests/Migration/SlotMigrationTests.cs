using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Migration;

/// <summary>Entries migrate with their slots when members join, leave and restart.</summary>
public sealed class SlotMigrationTests
{
    private const int Count = 2_000;

    [Fact]
    [Trait("Tier", "integration")]
    public void A_joining_node_imports_its_slots_without_causing_a_miss() =>
        Run("abc", async cluster =>
        {
            await FillAsync(cluster);
            cluster.Start("d", "abcd");
            cluster.Set("abcd");

            for (int i = 0; i < 20; i++)
            {
                foreach (char name in "abcd") await ShouldHaveAllAsync(cluster, name);
                await cluster.PassAsync(50);
            }

            cluster.ShouldBeSettled("abcd");
        });

    [Fact]
    public void A_node_requests_no_slots_and_acknowledges_no_clear_before_it_joins() => Run("a", async cluster =>
    {
        (Member a, Member b) = (TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b"));
        var list = new MutableMembership([b]);
        await using var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = "b",
            Membership = list,
            Transport = cluster.Transport.CreateSender(b, cluster.Time),
            MemoryBytes = 16 << 20,
            TimeProvider = cluster.Time,
            WaitForJoin = true,
        });

        Task clear = node.GetGroup(PinyonNodeOptions.DefaultGroup).ClearAsync(CancellationToken.None).AsTask();
        (await Assert.ThrowsAsync<CacheException>(() => clear)).Failure.ShouldBe(CacheFailure.NotJoined);

        list.Set([a, b]); // the provider may now detect a name conflict
        await cluster.PassAsync(5_000);
        cluster.Transport.GetRequestCount(a, PeerOperation.ExchangeSlotStatus).ShouldBe(0);

        _ = node.JoinAsync(CancellationToken.None);
        await cluster.PassAsync(100);
        cluster.Transport.GetRequestCount(a, PeerOperation.ExchangeSlotStatus).ShouldBePositive();
    });

    [Fact]
    public void A_graceful_leave_loses_no_entries() => Run("abc", async cluster =>
    {
        await FillAsync(cluster);

        await cluster['b'].LeaveAsync();
        await ShouldHaveAllAsync(cluster, 'b');
        await cluster.StopAsync('b');

        await ShouldHaveAllAsync(cluster, 'a');
        await cluster.ChangeAsync("ac");
        await ShouldHaveAllAsync(cluster, 'c');
        cluster.ShouldBeSettled("ac");
    });

    [Fact]
    public void A_leaving_node_waits_for_its_only_peer_to_unfreeze() => Run("ab", async cluster =>
    {
        await FillAsync(cluster);
        cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Held);
        await cluster['a'].View.Links[0].ProbeAsync();

        Task leave = cluster['a'].LeaveAsync();
        await cluster.PassAsync(4000);
        cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Up);
        await leave;
        await cluster.StopAsync('a');

        await ShouldHaveAllAsync(cluster, 'b');
    });

    [Fact]
    public void Removing_a_running_node_from_the_member_list_loses_no_entries() => Run("abc", async cluster =>
    {
        await FillAsync(cluster);

        await cluster.ChangeAsync("ac");

        foreach (char name in "abc") await ShouldHaveAllAsync(cluster, name);
        await cluster.PassAsync(10_000);
        foreach (char name in "abc") await ShouldHaveAllAsync(cluster, name);
        cluster.ShouldBeSettled("ac");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_node_restarted_in_place_recovers_all_entries() => Run("abc", async cluster =>
    {
        await FillAsync(cluster);

        foreach (char name in "bcab")
        {
            await cluster[name].LeaveAsync();
            await cluster.StopAsync(name);
            foreach (char other in "abc".Replace($"{name}", "")) await ShouldHaveAllAsync(cluster, other);
            cluster.Start($"{name}", "abc");
            foreach (char other in "abc") await ShouldHaveAllAsync(cluster, other);
            await cluster.PassAsync(10_000);
            foreach (char other in "abc") await ShouldHaveAllAsync(cluster, other);
            cluster.ShouldBeSettled("abc");
        }
    });

    [Fact]
    public void Slots_that_migrate_away_and_back_keep_the_interim_writes_and_removals() => Run("abc", async cluster =>
    {
        CacheKey[] keys = [.. KeysOf(("abc", 'a'), ("abcd", 'd')).Take(3)];
        foreach (CacheKey key in keys) await cluster.SetAsync('b', key, "old");
        cluster.Start("d", "abcd");
        await cluster.ChangeAsync("abcd");
        await cluster.PassAsync(100);
        await cluster.SetAsync('a', keys[0], "new");
        await cluster.On('b').RemoveAsync(keys[1]);

        await cluster.ChangeAsync("abc");

        for (int i = 0; i < 20; i++)
        {
            (await cluster.GetAsync('c', keys[0])).ShouldBe("new");
            (await cluster.GetAsync('c', keys[1])).ShouldBeNull();
            (await cluster.GetAsync('c', keys[2])).ShouldBe("old");
            await cluster.PassAsync(500);
        }

        cluster.ShouldBeSettled("abc");
    });

    [Fact]
    public void All_writes_made_during_a_slot_migration_are_kept() => Run("abc", async cluster =>
    {
        cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(3);
        await FillAsync(cluster);
        cluster.Start("d", "abcd");
        cluster.Set("abcd");
        Dictionary<CacheKey, string> written = [];
        for (int i = 0; i < 500; i++)
        {
            CacheKey key = KeyAt(i * 7 % Count);
            written[key] = $"again {i}";
            await cluster.SetAsync("abcd"[i % 4], key, written[key]);
        }

        await cluster.PassAsync(5000);

        cluster.ShouldBeSettled("abcd");
        foreach ((CacheKey key, string value) in written) (await cluster.GetAsync('b', key)).ShouldBe(value);
    });

    [Fact]
    public void The_target_takes_over_a_slot_when_the_source_fails_mid_migration() => Run("abc", async cluster =>
    {
        await FillAsync(cluster);
        cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(20);
        cluster.Start("d", "abcd");
        cluster.Set("abcd");
        await cluster.PassAsync(100);
        cluster.Transport.SetLink(TestCluster.MemberNamed("a"), InProcessLinkState.Refused);

        await cluster.PassAsync(5000);

        CacheKey key = KeysOf(("abc", 'a'), ("abcd", 'd')).First();
        cluster['d'].View.IsServing(key.Slot).ShouldBeTrue();
        await cluster.SetAsync('b', key, "new");
        (await cluster.GetAsync('c', key)).ShouldBe("new");
    });

    [Fact]
    public void Killing_the_new_owner_soon_after_a_migration_resurrects_no_entry() => Run("abc", async cluster =>
    {
        CacheKey key = KeysOf(("abc", 'a'), ("abcd", 'd')).First();
        await cluster.SetAsync('a', key, "old");
        cluster.Start("d", "abcd");
        await cluster.ChangeAsync("abcd");
        await cluster.PassAsync(500);
        (await cluster.GetAsync('b', key)).ShouldBe("old");
        await cluster.On('b').RemoveAsync(key);

        await cluster.StopAsync('d');
        await cluster.PassAsync(10);
        cluster.Start("d", "abcd");
        await cluster.PassAsync(5_000);

        foreach (char name in "abcd") (await cluster.GetAsync(name, key)).ShouldBeNull();
    });

    // After a network partition, the members of the two sides may not all see each other at once.
    [Theory]
    [InlineData(200)]
    [InlineData(5)]
    public void A_write_migrated_to_a_temporary_owner_reaches_the_final_owner(int moment) =>
        Run("abc", async cluster =>
        {
            CacheKey[] keys = [.. KeysOf(("abc", 'a'), ("bc", 'b')).Take(20)];
            Cut(cluster, 'c', InProcessLinkState.Refused);
            foreach ((char name, string side) in new[] { ('a', "ab"), ('b', "ab"), ('c', "c") })
            {
                cluster.SetAt(name, side);
            }

            await cluster.PassAsync(2000);
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "old");
            await cluster.PassAsync(10);
            foreach (CacheKey key in keys) await cluster.SetAsync('c', key, "new");

            Cut(cluster, 'c', InProcessLinkState.Up);
            cluster.SetAt('a', "abc");
            cluster.SetAt('b', "bc");
            cluster.SetAt('c', "bc");
            await cluster.PassAsync(moment);
            cluster.Set("abc");
            await cluster.PassAsync(10_000);

            foreach (CacheKey key in keys) (await cluster.GetAsync('b', key)).ShouldBe("new");
            cluster.ShouldBeSettled("abc");
        });

    [Fact]
    public void Requests_succeed_while_a_peer_still_lists_a_killed_owner() => Run("abc", async cluster =>
    {
        CacheKey key = KeysOf(("abc", 'a'), ("bc", 'c')).First();
        await cluster.StopAsync('a');
        await cluster.SetAsync('b', key, "one");
        cluster.SetAt('b', "bc");
        await cluster.PassAsync(1);

        (await cluster.GetAsync('b', key)).ShouldBe("one");
        await cluster.SetAsync('b', key, "two");
        cluster.SetAt('c', "bc");
        await cluster.PassAsync(100);

        (await cluster.GetAsync('b', key)).ShouldBe("two");
        (await cluster.GetAsync('c', key)).ShouldBe("two");
    });

    [Fact]
    public void A_read_whose_connection_breaks_during_migration_reaches_the_new_owner() => Run("abc", async cluster =>
    {
        CacheKey key = KeysOf(("abc", 'a'), ("abcd", 'd')).First();
        await cluster.SetAsync('b', key, "one");
        bool isBroken = false;
        cluster.Transport.BeforeDelivery = async (_, request) =>
        {
            if (isBroken || request.Operation is not PeerOperation.Get) return;
            isBroken = true;
            cluster.Start("d", "abcd");
            cluster.Set("abcd");
            while (cluster['a'].View.IsServing(key.Slot)) await cluster.PassAsync(1);
            throw new PeerException(PeerFailure.Unreachable, "It has closed the connection.");
        };

        (await cluster.GetAsync('c', key)).ShouldBe("one");
    });

    private static void Run(string names, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run(names, ChangingCluster.Group(), test);

    private static void Cut(ChangingCluster cluster, char one, InProcessLinkState link)
    {
        foreach (char other in "abc".Replace($"{one}", ""))
        {
            cluster.Transport.SetLink(TestCluster.MemberNamed($"{one}"), TestCluster.MemberNamed($"{other}"), link);
            cluster.Transport.SetLink(TestCluster.MemberNamed($"{other}"), TestCluster.MemberNamed($"{one}"), link);
        }
    }

    private static CacheKey KeyAt(int number) => new($"entry-{number}");

    private static IEnumerable<CacheKey> KeysOf(params (string Members, char Owner)[] owners) =>
        ChangingCluster.KeysOf(owners);

    private static async Task FillAsync(ChangingCluster cluster)
    {
        for (int i = 0; i < Count; i++) await cluster.SetAsync('a', KeyAt(i), $"{i}");
    }

    private static async Task ShouldHaveAllAsync(ChangingCluster cluster, char name)
    {
        IReadOnlyList<BatchGetResult> found = await cluster.On(name).GetManyAsync(
            [.. Enumerable.Range(0, Count).Select(KeyAt)], TestContext.Current.CancellationToken);
        string[] faults = [.. found
            .Where(result => result.Entry is null)
            .Select(result => $"{result.Key}: {result.Error?.Message ?? "missing"}")];
        faults.ShouldBeEmpty($"{faults.Length} through {name}");
    }
}
