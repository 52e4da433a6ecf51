using Pinyon.KeyEvents;
using Pinyon.Resp.Tests.Execution;
using Pinyon.Testing;

namespace Pinyon.Resp.Tests.Messaging;

public sealed class KeyspaceNotificationTests
{
    [Theory]
    [InlineData("KEg", "gKE")]
    [InlineData("KA", "AK")]
    [InlineData("nE$", "$nE")]
    [InlineData("", "")]
    [InlineData("E?", null)]
    public void Event_class_flags_are_parsed_and_formatted_as_in_Redis(string text, string? expected) =>
        (KeyspaceEventClasses.TryParse(text, out KeyspaceEventClasses classes) ? classes.ToString() : null)
            .ShouldBe(expected);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void Events_for_a_replicated_key_arrive_once_and_in_order(int owner) => ExecutionCluster.Run(
        group => group.ReplicaCount = 1,
        async cluster =>
        {
            string key = cluster.KeyOwnedBy(owner);
            TestClient writer = cluster.Connect(0);
            TestClient subscriber = cluster.Connect(1);
            await ConfigureAsync(cluster, "KAn");
            await subscriber.CallAsync($"SUBSCRIBE __keyspace@0__:{key}");

            await writer.PipelineAsync($"SET {key} 1 EX 60", $"INCR {key}", $"PERSIST {key}");
            await cluster.Virtual.Nodes[2].GetGroup().IncrementAsync(key);
            await writer.PipelineAsync($"DEL {key}", $"DEL {key}", $"SET {key} 1 PX 500");

            string[] expected =
                ["new", "set", "expire", "incrby", "persist", "incrby", "del", "new", "set", "expire", "expired"];
            foreach (string name in expected) (await subscriber.ReadReplyAsync()).Items[2].Text.ShouldBe(name);
            (await subscriber.IsSilentAsync(TimeSpan.FromSeconds(5))).ShouldBeTrue();
        });

    [Fact]
    public void SET_with_an_expiration_in_the_past_also_publishes_an_expired_event() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient subscriber = cluster.Connect();
            await ConfigureAsync(cluster, "KA");
            await subscriber.CallAsync("SUBSCRIBE __keyspace@0__:key");

            await cluster.Connect().CallAsync("SET key 1 EXAT 1");

            string[] expected = ["set", "expire", "expired"];
            foreach (string name in expected) (await subscriber.ReadReplyAsync()).Items[2].Text.ShouldBe(name);
        });

    [Fact]
    public void An_owner_publishes_events_for_a_database_that_only_another_node_declares() =>
        RespCluster.Run(1, async cluster =>
        {
            VirtualNode declarer = await cluster.AddAsync(
                node => node.Configure(options => options.AddGroup("pages", group => group.RedisDatabase = 3)));
            string key = cluster.KeyOwnedBy(0);
            TestClient subscriber = cluster.Connect(declarer);
            TestClient tracker = cluster.Connect(declarer);
            await ConfigureAsync(cluster, "E$");
            await subscriber.CallAsync("PSUBSCRIBE *");
            await tracker.PipelineAsync("HELLO 3", "CLIENT TRACKING ON BCAST");

            await cluster.Connect(declarer).PipelineAsync("SELECT 3", $"SET {key} 1");

            (await subscriber.ReadAsync()).ShouldBe($"[pmessage, *, __keyevent@3__:set, {key}]");
            (await tracker.ReadAsync()).ShouldBe($">[invalidate, [{key}]]");
        });

    [Fact]
    public void Evicting_a_tracked_key_sends_both_an_event_and_an_invalidation() => ExecutionCluster.Run(
        group => (group.MaxEntries, group.Eviction) = (1, EvictionPolicyKind.Lru),
        async cluster =>
        {
            TestClient client = cluster.Connect(0);
            string key = cluster.KeyOwnedBy(1);
            await ConfigureAsync(cluster, "Ee");
            await client.PipelineAsync("HELLO 3", "PSUBSCRIBE *", $"SET {key} 1", "CLIENT TRACKING ON", $"GET {key}");

            await cluster.Connect(1).CallAsync($"SET {cluster.KeyOwnedBy(1, "other")} 1");

            string[] pushes = [await client.ReadAsync(), await client.ReadAsync()];
            pushes.ShouldBe(
                [$">[pmessage, *, __keyevent@0__:evicted, {key}]", $">[invalidate, [{key}]]"], ignoreOrder: true);
        });

    [Fact]
    public void The_cluster_setting_overrides_the_default_of_a_node_that_joins_later() =>
        RespCluster.Run(2, async cluster =>
        {
            TestClient subscriber = cluster.Connect(1);
            await ConfigureAsync(cluster, "Eg");
            await subscriber.CallAsync("PSUBSCRIBE *");

            (await cluster.AddAsync()).Node.Api.KeyEvents.Notifier.SetDefault(default);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(3));
            string key = cluster.KeyOwnedBy(2);
            await cluster.Connect(0).PipelineAsync($"SET {key} 1", $"DEL {key}");

            (await subscriber.ReadAsync()).ShouldBe($"[pmessage, *, __keyevent@0__:del, {key}]");
            await ConfigureAsync(cluster, "");
            await cluster.Connect(0).PipelineAsync($"SET {key} 1", $"DEL {key}");
            (await subscriber.IsSilentAsync()).ShouldBeTrue();
        });

    [Fact]
    public void Events_that_overflow_the_queue_to_a_peer_are_counted_as_undelivered() =>
        RespCluster.Run(2, async cluster =>
        {
            PinyonNode node = cluster.Servers[0].Node;
            await ConfigureAsync(cluster, "Eg");
            byte[] key = new byte[60_000];

            // Nothing is sent during this loop, because it awaits nothing.
            for (long bytes = 0; bytes < 2 * node.Api.MemoryPlan.QueueBytes; bytes += key.Length)
            {
                node.Api.KeyEvents.Notifier.Notify("default", "del", KeyspaceEventClasses.Generic, key);
            }

            node.Api.Channels.UndeliveredMessages.ShouldBePositive();
        });

    private static Task ConfigureAsync(RespCluster cluster, string text)
    {
        KeyspaceEventClasses.TryParse(text, out KeyspaceEventClasses classes).ShouldBeTrue();
        return cluster.Servers[0].Node.Api.KeyEvents.Notifier.ConfigureAsync(classes);
    }
}
