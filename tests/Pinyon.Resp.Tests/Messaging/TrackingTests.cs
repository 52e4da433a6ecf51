using Pinyon.KeyEvents;
using Pinyon.Resp.Tracking;
using Pinyon.TestKit;

namespace Pinyon.Resp.Tests.Messaging;

public sealed class TrackingTests
{
    private const string Everything = ">[invalidate, (nil)]";

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_write_sends_one_invalidation_before_the_write_is_acknowledged(int owner) =>
        RespCluster.Run(3, async cluster =>
        {
            string key = cluster.KeyOwnedBy(owner);
            TestClient client = await ConnectAsync(cluster);
            TestClient writer = cluster.Connect(0);
            await client.CallAsync($"GET {key}");

            await writer.CallAsync($"SET {key} 1");

            (await client.CallAsync("PING")).ShouldBe(Invalidation(key));
            (await client.ReadAsync()).ShouldBe("PONG");
            await writer.CallAsync($"INCR {key}");
            (await client.IsSilentAsync(TimeSpan.FromMinutes(1))).ShouldBeTrue();
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_key_that_expires_long_after_being_read_is_still_invalidated(int owner) =>
        RespCluster.Run(2, async cluster =>
        {
            string key = cluster.KeyOwnedBy(owner);
            TestClient client = await ConnectAsync(cluster);
            await client.CallAsync($"SET {key} 1 EX 30");
            await client.CallAsync($"GET {key}");

            (await client.IsSilentAsync(TimeSpan.FromSeconds(29))).ShouldBeTrue();
            (await client.ReadAsync()).ShouldBe(Invalidation(key));
        });

    [Theory]
    [InlineData("clear")]
    [InlineData("kill")]
    [InlineData("partition")]
    [InlineData("join")]
    public void A_flush_or_a_cluster_change_sends_one_invalidation_for_all_keys(string change) =>
        RespCluster.Run(3, async cluster =>
        {
            TestClient client = await ConnectAsync(cluster);
            await client.CallAsync($"GET {cluster.KeyOwnedBy(1)}");

            if (change is "clear") await cluster.Connect(2).CallAsync("FLUSHDB");
            if (change is "kill") cluster.Virtual.Kill(cluster.Virtual.Nodes[1]);
            if (change is "partition") cluster.Virtual.Partition(cluster.Virtual.Nodes[1]);
            if (change is "join") await cluster.AddAsync();

            (await client.IsSilentAsync(TimeSpan.FromSeconds(2))).ShouldBeFalse();
            (await client.ReadAsync()).ShouldBe(Everything);
            (await client.IsSilentAsync(TimeSpan.FromSeconds(5))).ShouldBeTrue();
        });

    [Fact]
    public void A_key_read_while_its_owner_is_down_is_invalidated_immediately() => RespCluster.Run(3, async cluster =>
    {
        string key = cluster.KeyOwnedBy(1);
        TestClient client = await ConnectAsync(cluster);
        cluster.Virtual.Kill(cluster.Virtual.Nodes[1]);

        (await client.CallAsync($"GET {key}")).ShouldBe("(nil)");

        (await client.ReadAsync()).ShouldBe(Invalidation(key));
    });

    [Fact]
    public void BCAST_covers_all_owners_and_invalidates_everything_during_a_partition() =>
        RespCluster.Run(3, async cluster =>
        {
            TestClient client = await ConnectAsync(cluster, " BCAST PREFIX user:");
            for (int owner = 0; owner < 3; owner++)
            {
                string key = cluster.KeyOwnedBy(owner, "user:");
                await cluster.Connect(2).PipelineAsync($"SET {cluster.KeyOwnedBy(owner)} 1", $"SET {key} 1");
                (await client.ReadAsync()).ShouldBe(Invalidation(key));
            }

            cluster.Virtual.Partition(cluster.Virtual.Nodes[1]);

            for (int i = 0; i < 3; i++) (await client.ReadAsync()).ShouldBe(Everything);
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void NOLOOP_hides_an_invalidation_only_from_the_client_that_wrote_the_key(int owner) =>
        RespCluster.Run(2, async cluster =>
        {
            string key = cluster.KeyOwnedBy(owner);
            TestClient client = await ConnectAsync(cluster, " BCAST NOLOOP");
            TestClient other = await ConnectAsync(cluster, " BCAST NOLOOP");

            (await client.CallAsync($"SET {key} 1")).ShouldBe("OK");

            (await other.ReadAsync()).ShouldBe(Invalidation(key));
            (await client.IsSilentAsync()).ShouldBeTrue();
        });

    [Fact]
    public void NOLOOP_misses_no_later_write_when_the_event_for_its_own_write_is_delayed() =>
        RespCluster.Run(2, async cluster =>
        {
            string key = cluster.KeyOwnedBy(1);
            string other = cluster.KeyOwnedBy(1, "other");
            TestClient client = await ConnectAsync(cluster, " NOLOOP");
            TestClient neighbor = await ConnectAsync(cluster);
            TestClient writer = cluster.Connect(1);
            await client.CallAsync($"GET {key}");
            await neighbor.CallAsync($"GET {other}");
            cluster.Virtual.Delay(cluster.Virtual.Nodes[1], TimeSpan.FromMilliseconds(200));

            // The report of the client's write waits behind that of the other key, so the write's reply overtakes it.
            client.Send($"SET {key} 1");
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(190));
            await writer.CallAsync($"SET {other} 1");
            (await client.ReadAsync()).ShouldBe("OK");
            (await client.CallAsync($"GET {key}")).ShouldBe("1");
            await writer.CallAsync($"SET {key} 2");

            (await client.ReadAsync()).ShouldBe(Invalidation(key));
        });

    [Fact]
    public void Deleting_a_missing_key_sends_no_invalidation() => RespCluster.Run(1, async cluster =>
    {
        TestClient writer = cluster.Connect();
        await writer.CallAsync("SET b 1");
        TestClient client = await ConnectAsync(cluster, " BCAST");

        await writer.PipelineAsync("DEL a", "GETDEL a", "DEL a b");

        (await client.ReadAsync()).ShouldBe(Invalidation("b"));
        (await client.IsSilentAsync()).ShouldBeTrue();
    });

    [Fact]
    public void OPTIN_tracks_only_the_command_or_transaction_after_CLIENT_CACHING() =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = await ConnectAsync(cluster, " OPTIN");
            await client.PipelineAsync("GET a", "CLIENT CACHING yes", "GET b", "GET c");
            await client.PipelineAsync("CLIENT CACHING yes", "MULTI", "PING", "GET d", "EXEC", "GET e");

            await cluster.Connect().PipelineAsync("SET a 1", "SET b 1", "SET c 1", "SET d 1", "SET e 1");

            (await client.ReadAsync()).ShouldBe(Invalidation("b"));
            (await client.ReadAsync()).ShouldBe(Invalidation("d"));
            (await client.IsSilentAsync()).ShouldBeTrue();
        });

    [Fact]
    public void REDIRECT_forwards_invalidations_until_the_target_disconnects() => RespCluster.Run(1, async cluster =>
    {
        TestClient target = cluster.Connect();
        TestClient writer = cluster.Connect();
        long id = target.Session.Id;
        await target.CallAsync("SUBSCRIBE __redis__:invalidate");
        TestClient client = await ConnectAsync(cluster, $" REDIRECT {id}");
        await client.CallAsync("MGET a b");

        await writer.CallAsync("SET a 1");
        (await target.ReadAsync()).ShouldBe("[message, __redis__:invalidate, [a]]");
        await target.CallAsync("QUIT");
        await writer.CallAsync("SET b 1");

        (await client.ReadAsync()).ShouldBe($">[tracking-redir-broken, :{id}]");
        (await client.CallAsync("CLIENT TRACKINGINFO"))
            .ShouldBe($"{{flags: [on, broken_redirect], redirect: :{id}, prefixes: []}}");
    });

    [Fact]
    public void REDIRECT_to_an_unknown_client_ID_advises_connecting_to_the_same_node() =>
        RespCluster.Run(2, async cluster =>
            (await cluster.Connect().CallAsync("CLIENT TRACKING ON REDIRECT 99")).ShouldEndWith("to the same node"));

    [Fact]
    public void Tracking_enabled_inside_a_transaction_applies_to_its_later_commands() =>
        RespCluster.Run(2, async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.PipelineAsync("HELLO 3", "GET a", "MULTI", "CLIENT TRACKING ON OPTIN", "CLIENT CACHING yes");
            await client.PipelineAsync("GET c", "PING", "DBSIZE", "GET d", "EXEC", "GET e");

            foreach (char key in "acde") await cluster.Connect().CallAsync($"SET {key} 1");

            (await client.ReadAsync()).ShouldBe(Invalidation("c"));
            (await client.ReadAsync()).ShouldBe(Invalidation("d"));
            (await client.IsSilentAsync()).ShouldBeTrue();
        });

    [Fact]
    public void Disabling_a_group_invalidates_all_tracked_keys() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = await ConnectAsync(cluster);
        await client.PipelineAsync("SET a 1", "GET a");

        cluster.Servers[0].Node.GetLocalGroup("default").Invalidator.Disable("another member has other hash tags");

        (await client.ReadAsync()).ShouldBe(Everything);
    });

    [Fact]
    public void A_full_tracking_table_sends_invalidations_for_evicted_keys() => RespCluster.Run(2, async cluster =>
    {
        ClientTracker tracker = cluster.Servers[0].Features.GetRequired<ClientTracker>();
        tracker.MaxKeys = 3;
        TestClient client = await ConnectAsync(cluster);

        await client.CallAsync("MGET a b c d e");

        (await client.ReadAsync()).ShouldStartWith(">[invalidate, [");
        (await client.ReadAsync()).ShouldStartWith(">[invalidate, [");
        tracker.Statistics.ShouldBe(new TrackingStatistics(Clients: 1, Keys: 3, Items: 3, Prefixes: 0));
        await client.CallAsync("CLIENT TRACKING OFF");
        tracker.Statistics.ShouldBe(default(TrackingStatistics));
    });

    [Fact]
    public void Too_many_or_overlapping_BCAST_prefixes_are_refused() => RespCluster.Run(1, async cluster =>
    {
        string prefixes = string.Concat(Enumerable.Range(0, KeyWatcher.MaxPrefixes).Select(i => $" PREFIX {i}:"));
        await ConnectAsync(cluster, $" BCAST{prefixes}");
        TestClient client = cluster.Connect();

        (await client.CallAsync("CLIENT TRACKING ON BCAST PREFIX new:")).ShouldStartWith("-ERR The clients of one");
        (await client.CallAsync("CLIENT TRACKING ON BCAST PREFIX a PREFIX ab")).ShouldStartWith("-ERR Prefix 'a' over");
        (await client.CallAsync("CLIENT GETREDIR")).ShouldBe(":-1");
    });

    private static string Invalidation(string key) => $">[invalidate, [{key}]]";

    private static async Task<TestClient> ConnectAsync(RespCluster cluster, string options = "")
    {
        TestClient client = cluster.Connect(0);
        await client.CallAsync("HELLO 3");
        (await client.CallAsync($"CLIENT TRACKING ON{options}")).ShouldBe("OK");
        return client;
    }
}
