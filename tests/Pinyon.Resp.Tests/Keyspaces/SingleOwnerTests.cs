using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Resp.Scripting;
using Pinyon.Resp.Tests.Execution;
using Pinyon.Testing;
using Pinyon.Transactions;

namespace Pinyon.Resp.Tests.Keyspaces;

/// <summary>Tests databases whose keys all have one owner.</summary>
public sealed class SingleOwnerTests
{
    private const string EndlessScript = "redis.call('set', 'k', 1) while true do end";

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(10);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void All_keys_have_one_owner_and_every_node_lists_them() => Run(async cluster =>
    {
        string[] keys = ExecutionCluster.CreateKeys(100);
        await ConnectElsewhere(cluster).PipelineAsync([.. keys.Select(key => $"SET {key} 1")]);

        keys.Select(key => cluster.Virtual.GetOwner(key, "default")).Distinct().ShouldHaveSingleItem();
        for (int node = 0; node < 3; node++)
        {
            (await cluster.Connect(node).RequestAsync("KEYS *")).Items.Count.ShouldBe(100);
            await cluster.Connect(node).ExpectAsync("DBSIZE => :100");
        }
    });

    [Fact]
    public void Different_databases_spread_over_the_members() => Run(async cluster =>
    {
        TestClient client = cluster.Connect();
        for (int i = 1; i < 16; i++) await client.PipelineAsync($"SELECT {i}", "SET a 1", "SET b 1");

        Enumerable.Range(1, 15).Select(i => cluster.Virtual.GetOwner("a", $"db{i}")).Distinct().Count().ShouldBe(3);
        for (int i = 1; i < 16; i++)
        {
            cluster.Virtual.GetOwner("b", $"db{i}").ShouldBe(cluster.Virtual.GetOwner("a", $"db{i}"));
        }
    });

    [Fact]
    public void A_pipeline_keeps_its_exact_order_in_one_round_trip() => Run(async cluster =>
    {
        string sha = await ConnectElsewhere(cluster).CallAsync("SCRIPT", "LOAD", "return redis.call('incr', 'a')");

        (string[] replies, int roundTrips) = await CountRoundTripsAsync(
            cluster,
            "GET c", "SET a 1 NX", $"EVALSHA {sha} 0", "RENAME a b", "MGET a c",
            "MULTI", "INCR b", "SADD s x", "EXEC", "DEL b s", "SET b 9", "GET b");

        replies.ShouldBe(
            ["(nil)", "OK", ":2", "OK", "[(nil), (nil)]", "OK", "QUEUED", "QUEUED", "[:3, :1]", ":2", "OK", "9"]);
        roundTrips.ShouldBe(1);
    });

    [Fact]
    public void A_write_after_a_read_of_its_key_starts_another_round_trip() => Run(async cluster =>
    {
        string sha = await ConnectElsewhere(cluster).CallAsync("SCRIPT", "LOAD", "return redis.call('incr', 'a')");

        (string[] replies, int roundTrips) = await CountRoundTripsAsync(
            cluster,
            "GET a", "SET a 1 NX", $"EVALSHA {sha} 0", "GET a", "RENAME a b", "MGET a b",
            "MULTI", "INCR b", "SADD s x", "EXEC", "DEL a b s", "SET b 9", "GET b");

        replies.ShouldBe(
            ["(nil)", "OK", ":2", "2", "OK", "[(nil), 2]", "OK", "QUEUED", "QUEUED", "[:3, :1]", ":2", "OK", "9"]);
        roundTrips.ShouldBe(4, "SET NX, RENAME and EXEC each write a key that was just read");
    });

    [Fact]
    public void A_pipeline_stays_in_order_around_a_script_that_needs_the_whole_database() => Run(async cluster =>
    {
        string[] replies = await ConnectElsewhere(cluster).PipelineAsync(
            "SET a 1", "EVAL return(redis.call('dbsize')) 0", "SET b 1", "EVAL return(redis.call('flushdb')) 0",
            "SET c 1", "MGET a b c");

        replies.ShouldBe(["OK", ":1", "OK", "OK", "OK", "[(nil), (nil), 1]"]);
    });

    [Fact]
    public void A_script_beyond_the_sharded_bounds_takes_a_constant_number_of_round_trips() => Run(async cluster =>
    {
        const int Keys = ScriptDriver.MaxUndeclaredKeys + 1;
        string fill = $"for\ti=1,{Keys}\tdo\tredis.call('set','k'..i,i)end\treturn(redis.call('dbsize'))";

        (string[] replies, int roundTrips) = await CountRoundTripsAsync(cluster, $"EVAL {fill} 0");

        replies.ShouldBe([$":{Keys + 1}"]);
        roundTrips.ShouldBeLessThanOrEqualTo(3);
    });

    [Fact]
    public void A_script_scans_and_deletes_keys_and_sees_its_own_writes() => Run(async cluster =>
    {
        const string Script = """
            redis.call('set', 'key-new', 1)
            local cursor, deleted = 0, 0
            repeat
                local page = redis.call('scan', cursor, 'match', 'key*', 'count', 10)
                cursor = tonumber(page[1])
                for _, key in ipairs(page[2]) do deleted = deleted + redis.call('del', key) end
            until cursor == 0
            return {deleted, redis.call('keys', '*')}
            """;
        TestClient client = ConnectElsewhere(cluster);
        await client.PipelineAsync(["SET other 1", .. ExecutionCluster.CreateKeys(200).Select(key => $"SET {key} 1")]);

        (await client.CallAsync("EVAL", Script, 0)).ShouldBe("[:201, [other]]");
    });

    [Fact]
    public void A_scan_with_a_pattern_uses_large_pages_while_a_script_blocks_the_database() => Run(async cluster =>
    {
        const string Script = "return #redis.call('scan', 0, 'match', 'key*', 'count', 10)[2]";
        TestClient client = ConnectElsewhere(cluster);
        await client.PipelineAsync([.. ExecutionCluster.CreateKeys(200).Select(key => $"SET {key} 1")]);

        (await client.RequestAsync("EVAL", Script, 0)).Integer.ShouldBeGreaterThan(100);
    });

    [Fact]
    public void A_flush_inside_a_transaction_removes_only_the_earlier_writes() => Run(async cluster =>
    {
        TestClient client = ConnectElsewhere(cluster);

        string[] replies = await client.PipelineAsync(
            "SET old 1", "MULTI", "SET a 1", "FLUSHDB", "SET b 1", "DBSIZE", "EXEC", "KEYS *");

        replies[^2..].ShouldBe(["[OK, OK, OK, :1]", "[b]"]);
    });

    [Fact]
    public void A_running_script_blocks_only_its_own_database_and_can_be_killed() => Run(async cluster =>
    {
        VirtualNode owner = cluster.GetSingleOwner();
        TestClient other = cluster.Connect(owner);
        TestClient running = ConnectElsewhere(cluster);
        TestClient blocked = ConnectElsewhere(cluster);
        running.Send("EVAL", EndlessScript, 0);
        (await running.IsSilentAsync(Delay)).ShouldBeTrue();

        blocked.Send("INCR unrelated");
        (await blocked.IsSilentAsync(Delay)).ShouldBeTrue();
        for (int i = 1; i < 16; i++) await other.ExpectAsync($"SELECT {i} => OK\nINCR k => :1");
        await ConnectElsewhere(cluster).ExpectAsync("SCRIPT KILL => OK");

        (await running.ReadAsync()).ShouldContain("killed");
        (await blocked.ReadAsync()).ShouldBe(":1");
        await blocked.ExpectAsync("GET k => (nil)");
    });

    [Fact]
    public void A_script_from_another_node_runs_after_waiting_seconds_for_the_database() => Run(async cluster =>
    {
        TestClient client = ConnectElsewhere(cluster);
        CacheGroup group = cluster.GetSingleOwner().GetGroup();
        TransactionCoordinator blocker = group.Api.CreateTransaction(TransactionMode.Locking);

        await blocker.RunAsync(async () =>
        {
            await group.Api.LockAsync(blocker, ["held"]);
            client.Send("EVAL", "redis.call('incr', 'n') return redis.call('dbsize')", 0);
            (await client.IsSilentAsync(2 * FailoverPolicy.WriteAttemptTimeout)).ShouldBeTrue();
            return false;
        });

        (await client.ReadAsync()).ShouldBe(":1");
        await client.ExpectAsync("GET n => 1");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_script_restarts_if_a_key_that_it_has_read_is_removed_without_the_lock() => Run(async cluster =>
    {
        const string Script = "local n = redis.call('exists', 'page') for i = 1, 3e7 do end "
            + "return {n, redis.call('exists', 'page')}";
        TestClient client = ConnectElsewhere(cluster);
        await client.CallAsync("SET page 1");
        client.Send("EVAL", Script, 0);
        (await client.IsSilentAsync(TimeSpan.FromMilliseconds(3))).ShouldBeTrue();

        await cluster.GetSingleOwner().GetGroup().RemoveByPrefixAsync("page", Cancellation);

        (await client.ReadAsync()).ShouldBe("[:0, :0]");
    });

    [Fact]
    public void The_writes_after_a_flush_are_applied_although_another_member_misses_it() => Run(async cluster =>
    {
        VirtualNode owner = cluster.GetSingleOwner();
        TestClient client = cluster.Connect(owner);
        await client.CallAsync("SET old 1");
        cluster.Virtual.Freeze(cluster.Virtual.Nodes.First(node => node != owner));

        await client.PipelineAsync("MULTI", "FLUSHDB", "SET new 1", "DBSIZE", "EXEC");

        await client.ExpectAsync("MGET old new => [(nil), 1]");
    });

    [Fact]
    public void Scripts_publish_in_the_order_of_their_commits() => Run(
        async cluster =>
        {
            const string Script = "if ARGV[1] == 'a' then redis.call('set', 'k', 1) end "
                + "redis.call('dbsize') redis.call('publish', 'news', ARGV[1])";
            VirtualNode owner = cluster.GetSingleOwner();
            TestClient subscriber = cluster.Connect(owner);
            await subscriber.CallAsync("SUBSCRIBE news");
            await cluster.Connect(owner).CallAsync("SCRIPT", "LOAD", Script);
            cluster.Virtual.Delay(owner, Delay);

            cluster.Connect(owner).Send("EVAL", Script, 0, "a");
            await cluster.Connect(owner).CallAsync("EVAL", Script, 0, "b");

            (await subscriber.ReadAsync()).ShouldEndWith("a]");
        },
        replicas: 1);

    [Fact]
    public void Replacing_all_nodes_loses_no_write() => Run(async cluster =>
    {
        await cluster.Connect().PipelineAsync([.. ExecutionCluster.CreateKeys(300).Select(key => $"SET {key} 1")]);

        for (int i = 0; i < 3; i++)
        {
            await cluster.AddAsync();
            await cluster.Virtual.StopAsync(cluster.Virtual.Nodes[0]);
            await cluster.Connect(3 + i).ExpectAsync($"INCR key0 => :{i + 2}\nDBSIZE => :300");
        }
    });

    [Fact]
    public void Killing_the_owner_loses_no_acknowledged_write_if_there_is_a_replica() => Run(
        async cluster =>
        {
            TestClient client = ConnectElsewhere(cluster);
            await client.PipelineAsync("SET a 1", "MULTI", "HSET h f 1", "DBSIZE", "SET b 1", "EXEC");
            await client.CallAsync("EVAL", "for i = 1, 3000 do redis.call('set', 'k' .. i, i) end", 0);

            cluster.Virtual.Kill(cluster.GetSingleOwner());
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(30));

            await client.ExpectAsync("MGET a b k1 k3000 => [1, 1, 1, 3000]\nHGET h f => 1\nDBSIZE => :3003");
        },
        replicas: 1);

    [Fact]
    public void A_script_at_the_owner_invalidates_the_copies_of_tracking_clients() => Run(async cluster =>
    {
        TestClient tracker = ConnectElsewhere(cluster);
        await tracker.PipelineAsync("HELLO 3", "SET k 1", "CLIENT TRACKING ON", "GET k");

        await ConnectElsewhere(cluster).CallAsync("EVAL", "redis.call('set', 'k', redis.call('dbsize') + 1)", 0);

        (await tracker.ReadAsync()).ShouldContain("invalidate");
    });

    [Fact]
    public void A_script_at_the_owner_invalidates_the_near_cache_of_a_dotnet_client() => Run(async cluster =>
    {
        CacheGroup group = (await cluster.Virtual.AddClientAsync()).GetGroup();
        TestClient client = ConnectElsewhere(cluster);
        await client.CallAsync("SET k 1");
        for (int i = 0; i < 200; i++) await group.GetAsync("k", Cancellation);

        await client.CallAsync("EVAL", "redis.call('set', 'k', redis.call('dbsize') + 1)", 0);

        (await group.GetAsync("k", Cancellation)).ShouldNotBeNull().Bytes.ToArray().ShouldBe("2"u8.ToArray());
    });

    [Fact]
    public void A_transaction_across_two_databases_is_still_atomic() => Run(async cluster =>
    {
        string[] replies = await cluster.Connect().PipelineAsync(
            "MULTI", "SET a 1", "SELECT 1", "SET a 2", "EVAL return(redis.call('incr','a')) 0", "EXEC",
            "SELECT 0", "GET a");

        replies[^3..].ShouldBe(["[OK, OK, OK, :3]", "OK", "1"]);
    });

    [Fact]
    public void WATCH_notices_a_key_that_a_transaction_creates_and_then_flushes() => Run(async cluster =>
    {
        TestClient watcher = cluster.Connect();
        await watcher.CallAsync("WATCH w");

        string[] replies =
            await cluster.Connect().PipelineAsync("MULTI", "SET w 1", "FLUSHDB", "SET a 1", "KEYS *", "DBSIZE", "EXEC");

        replies[^1].ShouldBe("[OK, OK, OK, [a], :1]");
        (await watcher.PipelineAsync("MULTI", "PING", "EXEC"))[^1].ShouldBe("(nil)");
    });

    private static void Run(Func<RespCluster, Task> test, int replicas = 0) => ExecutionCluster.Run(
        group =>
        {
            group.Placement = GroupPlacement.SingleOwner;
            group.ReplicaCount = replicas;
        },
        test);

    private static TestClient ConnectElsewhere(RespCluster cluster) =>
        cluster.Connect(cluster.Virtual.Nodes.First(node => node != cluster.GetSingleOwner()));

    private static async Task<(string[] Replies, int RoundTrips)> CountRoundTripsAsync(
        RespCluster cluster, params string[] commands)
    {
        TestClient client = ConnectElsewhere(cluster);
        cluster.Virtual.Delay(cluster.GetSingleOwner(), Delay);
        TimeSpan one = await cluster.MeasureAsync(() => client.CallAsync("SET probe 1"));
        string[] replies = [];
        TimeSpan all = await cluster.MeasureAsync(async () => replies = await client.PipelineAsync(commands));
        return (replies, (int)Math.Round(all / one));
    }
}
