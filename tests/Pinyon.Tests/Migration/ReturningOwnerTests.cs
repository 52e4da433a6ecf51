using Pinyon.Configuration;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Migration;

/// <summary>Tests the moment in which a lost owner becomes reachable again.</summary>
public sealed class ReturningOwnerTests
{
    private static CacheKey Key { get; } = ChangingCluster.KeyOf(("ab", 'b'));

    /// <summary>A key whose owner is a, and whose heir is b.</summary>
    private static CacheKey OfA { get; } = ChangingCluster.KeyInOrder("abc");

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_resumed_owner_serves_no_old_value_and_receives_only_the_changes(int replicas) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas), async cluster =>
        {
            CacheKey[] keys = [OfA, .. ChangingCluster.KeysOf(("abc", 'a')).Skip(100).Take(200)];
            foreach (CacheKey key in keys) await cluster.SetAsync('a', key, "old");
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(5);
            cluster.Freeze('a');
            await cluster.SetAsync('c', OfA, "new");
            int sentEntries = 0;
            cluster.Transport.BeforeDelivery = (_, request) =>
            {
                if (request.Operation is PeerOperation.Replicate) sentEntries += request.Items.Length;
                return default;
            };

            cluster.Thaw('a');

            (await cluster.GetAsync('a', OfA)).ShouldBe("new");
            await cluster.PassAsync(500);
            cluster.ShouldBeSettled("abc");
            keys[1..].ShouldAllBe(key => cluster.StoredAt('a', key) == "old");
            sentEntries.ShouldBe(1);
            cluster.Log.Texts.ShouldContain(line => line.StartsWith("This node was paused or cut off."));
            cluster.Log.Texts.Where(line => line.Contains("Finished migrating to a")).TakeLast(2)
                .ShouldContain(line => line.Contains("entries: 1)"));
        });

    [Fact]
    public void A_transfer_that_has_waited_in_a_frozen_owner_is_not_served() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(5);
            cluster.Freeze('b');
            await cluster.SetAsync('a', Key, "old");
            TaskCompletionSource<PeerRequest> transfer = new();
            cluster.Transport.BeforeDelivery = async (_, request) =>
            {
                if (!ChangingCluster.IsTransfer(request) || !transfer.TrySetResult(request)) return;
                cluster.Freeze('b');
                await cluster.PassAsync(60_000);
            };
            cluster.Thaw('b');
            await transfer.Task;
            await cluster['a'].PingAsync("b");
            await cluster.SetAsync('a', Key, "new");

            cluster.Thaw('b');
            await cluster['b'].Handler.HandleAsync(await transfer.Task, CancellationToken.None);

            (await cluster.GetAsync('b', Key)).ShouldBe("new");
        });

    [Fact]
    public void A_resumed_owner_yields_to_the_replica_of_an_heir_whose_crash_nobody_has_noticed() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            await cluster.On('c').IncrementAsync(OfA, 1);
            cluster.Transport.Latency = () => TimeSpan.FromMilliseconds(5);
            cluster.Freeze('a');
            foreach (char name in "bc") cluster.SetAt(name, "bc");
            await cluster.PassAsync(15_000);
            await cluster.On('c').IncrementAsync(OfA, 10);
            await cluster.StopAsync('b');

            cluster.Thaw('a');
            cluster.SetLinks("a", "b", InProcessLinkState.Refused);

            (await cluster.On('a').IncrementAsync(OfA, 100)).ShouldBe(111);
        });

    [Theory]
    [InlineData("abc", false)]
    [InlineData("abc", true)]
    [InlineData("bac", false)]
    public void A_value_that_the_absent_node_loads_does_not_replace_a_write(string preferenceList, bool usesLease)
    {
        CacheKey key = ChangingCluster.KeyInOrder(preferenceList);
        GroupOptions group = ChangingCluster.Group(replicas: 1);
        group.Loader = usesLease ? null : new ScriptedLoader().LoadAsync;
        group.LoadScheduler = new ImmediateScheduler();
        ChangingCluster.Run("abc", group, async cluster =>
        {
            cluster.SetLinks("a", "bc", InProcessLinkState.Silent);
            await cluster.SetAsync('c', key, "written");
            await cluster.PassAsync(1_000);
            await (usesLease ? LoadWithLeaseAsync(cluster.On('a')) : cluster.On('a').GetAsync(key).AsTask());

            await ReconnectAsync(cluster);

            "ab".ShouldAllBe(name => cluster.StoredAt(name, key) == "written");
        });
    }

    [Fact]
    public void An_entry_that_was_read_only_at_the_heir_does_not_idle_out() =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            var session = new CacheValue("session"u8.ToArray()) { TimeToIdle = TimeSpan.FromSeconds(10) };
            await cluster.On('a').SetAsync(OfA, session);
            await cluster.CutOffAsync('a', "bc");
            for (int second = 0; second < 20; second++)
            {
                await cluster.PassAsync(1_000);
                await cluster.GetAsync('c', OfA);
            }

            await ReconnectAsync(cluster);

            (await cluster.GetAsync('c', OfA)).ShouldBe("session");
        });

    [Theory]
    [InlineData(InProcessLinkState.Silent)]
    [InlineData(InProcessLinkState.Refused)]
    [Trait("Tier", "integration")]
    public void An_owner_that_all_members_have_forgotten_returns_without_harm(object cut) =>
        ChangingCluster.Run("abc", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            CacheKey[] keys = [.. Enumerable.Range(0, 90).Select(i => new CacheKey($"key-{i}"))];
            foreach (CacheKey key in keys) await cluster.SetAsync('b', key, "old");
            await cluster.PassAsync(2_000);
            cluster.SetLinks("a", "bc", (InProcessLinkState)cut);
            foreach (char name in "abc") cluster.SetAt(name, name is 'a' ? "a" : "bc");
            await cluster.PassAsync(15_000);
            foreach (CacheKey key in keys[..30]) await cluster.SetAsync('b', key, "new");
            foreach (CacheKey key in keys[60..]) await cluster.On('b').RemoveAsync(key);
            await cluster.PassAsync(TimeSpan.FromMinutes(25).TotalMilliseconds);

            cluster.Set("abc");
            await ReconnectAsync(cluster);

            string?[] values = await Task.WhenAll(keys.Select(key => cluster.GetAsync('c', key)));
            values.Chunk(30).Select(third => third.Distinct().Single()).ShouldBe(["new", "old", null]);
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void The_writes_of_an_isolated_owner_survive_when_its_copy_is_replaced() =>
        ChangingCluster.Run("", ChangingCluster.Group(replicas: 1), async cluster =>
        {
            cluster.Groups[0].Placement = GroupPlacement.SingleOwner;
            cluster.MemoryPlan = MemoryPlan.Largest with { WorkingBytes = 1 << 20 };
            foreach (char name in "abc") cluster.Start($"{name}", "abc", joins: false);
            char owner = cluster.On('a').GetOwner("any").Name[0];
            string others = string.Concat("abc".Except([owner]));
            string[] keys = ["untouched", "written", "deleted"];
            foreach (string key in keys) await cluster.SetAsync(owner, key, "old");
            await cluster.IsolateAsync(owner, others);
            await cluster.SetAsync(owner, "written", "new");
            await cluster.On(owner).RemoveAsync("deleted");
            for (int i = 0; i < 20_000; i++) await cluster.On(others[0]).RemoveAsync($"gone-{i}");

            cluster.SetLinks($"{owner}", others, InProcessLinkState.Up);
            await cluster.PassAsync(5_000);

            cluster.ShouldBeSettled("abc");
            keys.Select(key => cluster.StoredAt(owner, key)).ShouldBe(["old", "new", null]);
        });

    [Fact]
    public void A_fallback_node_keeps_a_write_that_the_leaving_owner_migrates_straight_back() => Run(async cluster =>
    {
        await cluster.SetAsync('a', Key, "instead");
        cluster.Transport.BeforeDelivery = async (_, request) =>
            await cluster.PassAsync(ChangingCluster.IsTransfer(request) ? 400 : 0);
        cluster.Transport.BeforeReply = async (to, request) =>
        {
            if (to.Name is not "b" || request.Operation is not PeerOperation.Replicate) return;
            _ = cluster['b'].LeaveAsync(CancellationToken.None);
            await cluster.PassAsync(200);
        };

        await HealAsync(cluster);

        (await cluster.GetAsync('a', Key)).ShouldBe("instead");
    });

    [Fact]
    public void A_clear_issued_while_the_link_is_reopening_reaches_the_owner() => Run(async cluster =>
    {
        cluster.Transport.BeforeReply = async (_, _) =>
        {
            cluster.Transport.BeforeReply = null;
            await cluster.On('a').ClearAsync(CancellationToken.None);
        };

        await HealAsync(cluster);

        (await cluster.GetAsync('b', Key)).ShouldBeNull();
    });

    private static async Task LoadWithLeaseAsync(CacheGroup group)
    {
        GetOrLeaseResult miss = await group.GetOrLeaseAsync(OfA, TimeSpan.FromSeconds(10));
        var ifLeased = WriteCondition.IfLeased(miss.Lease.ShouldNotBeNull());
        (await group.TrySetAsync(OfA, new CacheValue("loaded"u8.ToArray()), ifLeased)).IsStored.ShouldBeTrue();
    }

    private static async Task ReconnectAsync(ChangingCluster cluster)
    {
        cluster.SetLinks("a", "bc", InProcessLinkState.Up);
        await cluster.PassAsync(4_000);
        cluster.ShouldBeSettled("abc");
    }

    private static Task HealAsync(ChangingCluster cluster)
    {
        cluster.SetLinks("a", "b", InProcessLinkState.Up);
        return cluster.PassAsync(5_000);
    }

    private static void Run(Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            await cluster.SetAsync('a', Key, "old");
            cluster.SetLinks("a", "b", InProcessLinkState.Silent);
            await cluster['a'].PingAsync("b", CancellationToken.None);
            await test(cluster);
        });
}
