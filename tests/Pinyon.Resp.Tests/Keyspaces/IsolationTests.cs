using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting;
using Pinyon.Resp.Tests.Execution;
using Pinyon.Testing;
using Pinyon.Transactions;

namespace Pinyon.Resp.Tests.Keyspaces;

/// <summary>Tests that transactions, scripts and moves are isolated across owners.</summary>
[Collection(typeof(RunsAlone))]
public sealed class IsolationTests
{
    /// <summary>Lua code that waits for ARGV[1] round trips to the owner of the first key.</summary>
    private const string Wait = " for i = 1, ARGV[1] do redis.call('exists', KEYS[1]) end ";

    /// <summary>Lua code that keeps a script from running at its keys' owner in one call.</summary>
    private const string Distributed = " redis.call('randomkey') ";

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(5);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1, false, GroupPlacement.Sharded)]
    [InlineData(3, false, GroupPlacement.Sharded)]
    [InlineData(2, true, GroupPlacement.Sharded)]
    [InlineData(3, false, GroupPlacement.SingleOwner)]
    public void Transactions_are_serializable_in_a_stable_cluster(
        int servers, bool hasEmbeddedOwner, GroupPlacement placement) =>
        RespCluster.Run(
            servers,
            async cluster =>
            {
                if (hasEmbeddedOwner) await cluster.Virtual.AddAsync();
                await CheckAsync(cluster, seed: 1, servers, () => Task.CompletedTask);
            },
            node => node.AddGroup(PinyonNodeOptions.DefaultGroup, group => group.Placement = placement));

    [Theory]
    [InlineData(1, 0, GroupPlacement.Sharded)]
    [InlineData(2, 1, GroupPlacement.Sharded)]
    [InlineData(3, 0, GroupPlacement.Sharded)]
    [InlineData(4, 1, GroupPlacement.Sharded)]
    [InlineData(1, 0, GroupPlacement.SingleOwner)]
    [InlineData(2, 1, GroupPlacement.SingleOwner)]
    [Trait("Tier", "integration")]
    public void Transactions_are_serializable_while_nodes_leave_and_join(
        int seed, int replicas, GroupPlacement placement) =>
        RespCluster.Run(
            3,
            async cluster =>
            {
                // The clients stay on the first two nodes, so a single owner must be another one to leave.
                int attempts = 0;
                while (placement is GroupPlacement.SingleOwner && cluster.Virtual.Nodes[^1] != cluster.GetSingleOwner())
                {
                    attempts++.ShouldBeLessThan(30);
                    await cluster.AddAsync();
                }

                await CheckAsync(cluster, seed, servers: 2, async () =>
                {
                    for (int i = 0; i < 4; i++)
                    {
                        await cluster.Virtual.AdvanceAsync(seed * 10 * Delay);
                        await cluster.Virtual.StopAsync(cluster.Virtual.Nodes[^1]);
                        await cluster.AddAsync();
                    }
                });
            },
            node => node.AddGroup(PinyonNodeOptions.DefaultGroup, group =>
            {
                group.ReplicaCount = replicas;
                group.Placement = placement;
            }));

    [Theory]
    [InlineData(GroupPlacement.Sharded, 0)]
    [InlineData(GroupPlacement.Sharded, 1)]
    [InlineData(GroupPlacement.SingleOwner, 1)]
    public void A_flush_comes_before_or_after_a_whole_transaction(GroupPlacement placement, int replicas) =>
        RespCluster.Run(
            3,
            async cluster =>
            {
                DelayAll(cluster);
                TestClient[] clients = [cluster.Connect(0), cluster.Connect(1), cluster.Connect(2)];
                string[] keys = [.. Enumerable.Range(0, 6).Select(static i => $"page{i}")];
                for (int offset = -12; offset <= 12; offset++)
                {
                    Task flush = SendLaterAsync(clients[0], offset, "FLUSHDB");
                    await SendLaterAsync(
                        clients[1], -offset, ["MULTI", .. keys.Select(key => $"SET {key} 1"), "SADD tag 1", "EXEC"]);
                    await flush;

                    (await clients[2].CallAsync("DBSIZE")).ShouldBeOneOf(":0", $":{keys.Length + 1}");
                    await clients[2].CallAsync("FLUSHDB");
                }

                async Task SendLaterAsync(TestClient client, int halfDelays, params string[] commands)
                {
                    await cluster.Virtual.AdvanceAsync(Math.Max(halfDelays, 0) * Delay / 2);
                    (await client.PipelineAsync(commands))[^1].ShouldNotStartWith("-");
                }
            },
            node => node.AddGroup(PinyonNodeOptions.DefaultGroup, group =>
            {
                group.ReplicaCount = replicas;
                group.Placement = placement;
            }));

    [Fact]
    public void Read_only_transactions_on_a_common_key_do_not_wait_for_each_other() => Run(3, async cluster =>
    {
        string[] reads = ["MULTI", $"GET {cluster.KeyOwnedBy(1)}", $"GET {cluster.KeyOwnedBy(2)}", "EXEC"];
        TimeSpan alone = await TimeAsync(cluster, cluster.Connect().PipelineAsync(reads));

        Task all = Task.WhenAll(Enumerable.Range(0, 20).Select(_ => cluster.Connect().PipelineAsync(reads)));

        (await TimeAsync(cluster, all)).ShouldBe(alone);
        cluster.Virtual.Nodes.Sum(node => node.Node.Statistics.LockWaits).ShouldBe(0);
    });

    [Fact]
    public void Lock_waits_and_restarts_are_counted() => Run(3, async cluster =>
    {
        string[] writes = ["MULTI", $"INCR {cluster.KeyOwnedBy(1)}", $"INCR {cluster.KeyOwnedBy(2)}", "EXEC"];

        await Task.WhenAll(Enumerable.Range(0, 12).Select(i => cluster.Connect(i % 3).PipelineAsync(writes)));

        cluster.Virtual.Nodes.Sum(node => node.Node.Statistics.LockWaits).ShouldBePositive();
        cluster.Virtual.Nodes.Sum(node => node.Node.Statistics.TransactionRestarts).ShouldBePositive();
    });

    [Fact]
    public void An_EXEC_across_two_owners_takes_two_round_trips() => ExecutionCluster.Run(_ => { }, async cluster =>
    {
        DelayAll(cluster);
        TestClient client = cluster.Connect();
        string[] sets = [$"SET {cluster.KeyOwnedBy(1)} 1", $"SET {cluster.KeyOwnedBy(2)} 2"];
        TimeSpan roundTrip = await TimeAsync(cluster, client.PipelineAsync(sets));

        (await TimeAsync(cluster, client.PipelineAsync(["MULTI", .. sets, "EXEC"]))).ShouldBe(2 * roundTrip);
    });

    [Fact]
    public void Scripts_and_commands_on_one_contended_key_are_served_fairly() => Run(3, async cluster =>
    {
        const string Script = "for i = 1, 3 do redis.call('set', ARGV[1] .. i, i) end redis.call('incr', KEYS[1])";
        List<TimeSpan> durations = [];

        await Task.WhenAll(Enumerable.Range(0, 32).Select(async number =>
        {
            TestClient client = cluster.Connect(number % 3);
            object[] command = number == 0 ? ["INCR n"] : ["EVAL", Script, 1, "n", number];
            for (int i = 0; i < 4; i++) durations.Add(await TimeAsync(cluster, client.CallAsync(command)));
        }));

        await cluster.Connect().ExpectAsync("GET n => 128");
        durations.Max().ShouldBeLessThan(3 * durations.Order().ElementAt(durations.Count / 2));
    });

    [Fact]
    public void The_locks_of_a_crashed_node_are_released_within_two_seconds() => Run(3, async cluster =>
    {
        string key = cluster.KeyOwnedBy(1);
        const string Script = Distributed + "redis.call('set', KEYS[1], 7)" + Wait;
        for (int i = 0; i < 8; i++) cluster.Connect().Send("EVAL", Script, 1, key, 1_000);
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));

        cluster.Virtual.Kill(cluster.Virtual.Nodes[0]);

        Task increment = cluster.Connect(1).ExpectAsync($"INCR {key} => :1");
        (await TimeAsync(cluster, increment)).ShouldBeInRange(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(2));
    });

    [Fact]
    public void A_script_that_loses_its_lock_while_its_node_is_frozen_restarts() => Run(3, async cluster =>
    {
        const string Script = Distributed + "local n = redis.call('get', KEYS[1]) or 0" + Wait
            + "redis.call('set', KEYS[1], n + 1) return n + 1";
        string key = cluster.KeyOwnedBy(1);
        Task<string> script = cluster.Connect().CallAsync("EVAL", Script, 1, key, 50);
        await cluster.Virtual.AdvanceAsync(40 * Delay);

        cluster.Virtual.Freeze(cluster.Virtual.Nodes[0]);
        await cluster.Connect(1).ExpectAsync($"INCRBY {key} 10 => :10");
        await cluster.Virtual.HealAsync();

        (await script).ShouldBe(":11");
    });

    [Fact]
    public void EXEC_reports_an_unknown_outcome_if_an_owner_crashes_during_the_commit() => Run(3, async cluster =>
    {
        TestClient client = cluster.Connect();
        string[] writes = [$"INCR {cluster.KeyOwnedBy(1)}", $"INCR {cluster.KeyOwnedBy(2)}"];
        TimeSpan roundTrip = await TimeAsync(cluster, client.PipelineAsync(writes));
        Task<string[]> replies = client.PipelineAsync(["MULTI", .. writes, "EXEC"]);

        await cluster.Virtual.AdvanceAsync(1.25 * roundTrip);
        cluster.Virtual.Kill(cluster.Virtual.Nodes[2]);

        (await replies)[^1].ShouldContain("The outcome is unknown");
    });

    [Fact]
    public void Requests_that_are_blocked_by_an_endless_script_time_out() => RespCluster.Run(
        2,
        async cluster =>
        {
            DelayAll(cluster);
            string key = cluster.KeyOwnedBy(1);
            cluster.Connect().Send("EVAL", Distributed + "redis.call('set', KEYS[1], 7)" + Wait, 1, key, 1_000_000);
            await cluster.Virtual.AdvanceAsync(40 * Delay);
            CacheGroup group = cluster.Virtual.Nodes[1].GetGroup();

            Exception? failure = await Record.ExceptionAsync(() => group.GetAsync(key, Cancellation).AsTask());
            failure.ShouldBeOfType<CacheException>().Failure.ShouldBe(CacheFailure.Busy);
            await cluster.Connect().ExpectAsync($"SET {key} 1 => -TRYAGAIN A long command or transaction…");
            (await cluster.Connect().PipelineAsync($"GET {key}", $"GET {cluster.KeyOwnedBy(1, "b")}"))[1]
                .ShouldBe("(nil)");
            Task rename = cluster.Connect().ExpectAsync($"RENAME {key} {cluster.KeyOwnedBy(0)} => -TRYAGAIN Other…");
            (await TimeAsync(cluster, rename)).ShouldBeLessThan(1.5 * TransactionLockManager.RetryTimeout);
            await cluster.Connect().ExpectAsync($"SCRIPT KILL => OK\nGET {key} => (nil)");
        },
        options: new RespOptions { ScriptTimeout = TimeSpan.FromMinutes(1) });

    [Fact]
    public void A_script_with_a_read_only_token_reads_consistently_and_blocks_no_writer() => RespCluster.Run(
        2,
        async cluster =>
        {
            DelayAll(cluster);
            const string Script =
                "local a = redis.call('get', KEYS[2])" + Wait + "return {a, redis.call('get', KEYS[3])}";
            string[] keys = [cluster.KeyOwnedBy(1), cluster.KeyOwnedBy(0, "a"), cluster.KeyOwnedBy(0, "b")];
            TestClient reader = cluster.Connect();
            TestClient writer = cluster.Connect();
            await reader.CallAsync("AUTH reader");
            await writer.CallAsync("AUTH writer");
            Task<string> read = reader.CallAsync(["EVAL", Script, 3, .. keys, 50]);
            await cluster.Virtual.AdvanceAsync(40 * Delay);

            (await TimeAsync(cluster, writer.CallAsync("MSET", keys[1], 1, keys[2], 1))).ShouldBe(TimeSpan.Zero);

            (await read).ShouldBe("[1, 1]");
        },
        node => node.AddGroup("default", group => group.ReplicaCount = 0),
        options: new RespOptions
        {
            Authenticator = new TestTokens()
                .Add("reader", RespPermissions.Read)
                .Add("writer", RespPermissions.Read | RespPermissions.Write),
        });

    [Theory]
    [InlineData(50)]
    [InlineData(ScriptDriver.MaxUndeclaredKeys - 1_000)]
    [Trait("Tier", "integration")]
    public void A_tag_purge_script_orphans_no_key_during_concurrent_writes_and_a_join(int pages) =>
        Run(3, async cluster =>
        {
            const string Purge = """
                local pages = redis.call('smembers', KEYS[1])
                for i = 1, #pages, 100 do redis.call('del', unpack(pages, i, math.min(i + 99, #pages))) end
                return redis.call('del', KEYS[1])
                """;
            TestClient client = cluster.Connect();
            string[] names = [.. Enumerable.Range(0, pages).Select(static i => $"page{i}")];
            await client.CallAsync(["MSET", .. names.SelectMany(static name => new[] { name, "x" })]);
            await client.CallAsync(["SADD", "tag", .. names]);

            Task<string> purge = client.CallAsync("EVAL", Purge, 1, "tag");
            Task? join = null;
            TestClient writer = cluster.Connect(1);
            for (int i = 0; !purge.IsCompleted; i++)
            {
                await writer.PipelineAsync("MULTI", $"SET page{i} new", $"SADD tag page{i}", "EXEC");
                join ??= cluster.AddAsync();
            }

            await join!;
            (await purge).ShouldBe(":1");
            await client.CallAsync("EVAL", Purge, 1, "tag");
            await client.ExpectAsync("DBSIZE => :0");
        });

    [Fact]
    public void A_restarted_script_publishes_its_message_once_and_after_its_writes() => Run(2, async cluster =>
    {
        const string Script = "redis.call('set', KEYS[1], 1) local n = redis.call('publish', 'news', 'x') "
            + "redis.call('dbsize') return n";
        TestClient subscriber = cluster.Connect(1);
        await subscriber.CallAsync("PSUBSCRIBE n*");

        Task<string> script = cluster.Connect().CallAsync("EVAL", Script, 1, "k");

        (await subscriber.ReadAsync()).ShouldContain("news");
        await cluster.Connect(1).ExpectAsync("GET k => 1");
        (await script).ShouldBe(":1");
        (await subscriber.IsSilentAsync()).ShouldBeTrue();
    });

    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 0)]
    [InlineData(1, 1)]
    public void A_transaction_applies_nothing_if_one_owner_is_out_of_memory(int sourceOwner, int node) =>
        RespCluster.Run(
            2,
            async cluster =>
            {
                TestClient client = cluster.Connect(node);
                string source = cluster.KeyOwnedBy(sourceOwner, "source");
                string target = cluster.KeyOwnedBy(1);
                string filler = cluster.KeyOwnedBy(1, "0-");
                string reply = await client.CallAsync("SETRANGE", source, 49_999, "x");
                for (int i = 0; reply[0] != '-'; i++)
                {
                    reply = await client.CallAsync("SETRANGE", cluster.KeyOwnedBy(1, $"{i}-"), 10_000, "x");
                }

                await client.ExpectAsync($"""
                    RENAME {source} {target} => -OOM…
                    EVAL redis.call('set',KEYS[1],1);redis.call('setrange',KEYS[2],5e4,'x') 2 {source} {target} => -OOM…
                    MULTI => OK
                    DEL {source} => QUEUED
                    SETRANGE {target} 50000 x => QUEUED
                    EXEC => -OOM…
                    MULTI => OK
                    EXPIRE {filler} 100 => QUEUED
                    SETRANGE {filler} 100000 x => QUEUED
                    EXEC => -OOM…
                    SELECT 1 => OK
                    MULTI => OK
                    SET other 1 => QUEUED
                    SELECT 0 => QUEUED
                    SETRANGE {target} 50000 x => QUEUED
                    EXEC => -OOM…
                    DBSIZE => :0
                    SELECT 0 => OK
                    TTL {filler} => :-1
                    STRLEN {source} => :50000
                    """);
            },
            node => node.Configure(options => options.MemoryBytes = 4 << 20)
                .AddGroup(PinyonNodeOptions.DefaultGroup, group =>
                {
                    group.EvictionScope = EvictionScope.None;
                    group.ReplicaCount = 0;
                }));

    [Fact]
    [Trait("Tier", "integration")]
    public void An_oversized_transaction_applies_nothing_and_frees_its_buffers() => Run(2, async cluster =>
    {
        TestClient client = cluster.Connect();
        long count = (cluster.Virtual.Nodes[1].Node.Api.MemoryPlan.TransactionBytes >> 20) + 1;
        string[] writes =
            [.. Enumerable.Range(0, (int)count).Select(i => $"SETRANGE {cluster.KeyOwnedBy(1, $"{i}-")} {1 << 20} x")];
        string increment = $"INCR {cluster.KeyOwnedBy(0)}";

        (await client.PipelineAsync(["MULTI", increment, .. writes, "EXEC"]))[^1].ShouldContain("too large");

        (await client.PipelineAsync(["MULTI", increment, .. writes[..3], "EXEC"]))[^1].ShouldStartWith("[:1,");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void Transactions_across_databases_stay_atomic_while_nodes_restart() => Run(3, async cluster =>
    {
        string[] increments = [.. Enumerable.Range(0, 12).Select(static i => $"INCR n{i}")];
        Task restarts = RestartAsync();

        await Task.WhenAll(Enumerable.Range(0, 4).Select(async number =>
        {
            TestClient client = cluster.Connect(number % 2);
            await client.CallAsync("SELECT", number % 2);
            for (int i = number + 1; !restarts.IsCompleted; i++)
            {
                await client.PipelineAsync(["MULTI", .. increments, $"SELECT {i % 2}", .. increments, "SET other 1"]);
                RespReply reply = await client.RequestAsync("EXEC");
                reply.Items.DistinctBy(static item => item.Text).Count().ShouldBe(2, $"{reply}");
                i.ShouldBeLessThan(200, "The transactions starve the migration.");
            }
        }));
        await restarts;

        async Task RestartAsync()
        {
            for (int i = 0; i < 3; i++)
            {
                await cluster.Virtual.AdvanceAsync(100 * Delay);
                await cluster.Virtual.StopAsync(cluster.Virtual.Nodes[^1]);
                await cluster.AddAsync();
            }
        }
    });

    [Theory]
    [InlineData(2)]
    [InlineData(1)]
    public void A_script_cannot_revive_a_key_that_a_reader_has_seen_expire(int declared) => Run(2, async cluster =>
    {
        const string Script = "redis.call('exists', ARGV[2]) for i = 1, 30 do redis.call('exists', KEYS[1]) end "
            + "return redis.call('persist', ARGV[3])";
        string key = cluster.KeyOwnedBy(0);
        string[] keys = [cluster.KeyOwnedBy(1), key];
        TestClient reader = cluster.Connect();
        await reader.CallAsync("SET", key, 1, "PX", 200);
        Task script = cluster.Connect()
            .CallAsync(["EVAL", Script, declared, .. keys[..declared], 0, cluster.KeyOwnedBy(0, "other"), key]);
        await cluster.Virtual.AdvanceAsync(50 * Delay);

        string during = await reader.CallAsync("GET", key);
        await script;

        (await reader.CallAsync("GET", key)).ShouldBe(during);
    });

    [Fact]
    public void Pipelines_that_use_SET_NX_as_a_lock_lose_no_update() => Run(3, async cluster =>
    {
        string lockKey = cluster.KeyOwnedBy(0);
        string value = cluster.KeyOwnedBy(1);
        await cluster.Connect().CallAsync("SET", value, 0);

        await Task.WhenAll(Enumerable.Range(0, 3).Select(async node =>
        {
            TestClient client = cluster.Connect(node);
            for (int updates = 0; updates < 10;)
            {
                if (await client.PipelineAsync($"SET {lockKey} 1 NX", $"GET {value}") is not ["OK", var old]) continue;
                await client.PipelineAsync($"SET {value} {int.Parse(old) + 1}", $"DEL {lockKey}");
                updates++;
            }
        }));

        await cluster.Connect().ExpectAsync($"GET {value} => 30");
    });

    [Theory]
    [InlineData("MULTI|INCR {0}|DBSIZE|INCR {1}|EXEC")]
    [InlineData("EVAL redis.call('set','{0}',1)redis.call('dbsize')redis.call('set','{1}',1) 0")]
    public void A_transaction_that_counts_the_database_is_never_partly_visible(string commands) =>
        Run(2, async cluster =>
        {
            string first = cluster.KeyOwnedBy(1, "a");
            string second = cluster.KeyOwnedBy(1, "b");
            commands = string.Format(commands, first, second);
            TestClient reader = cluster.Connect(1);

            Task transaction = cluster.Connect().PipelineAsync(commands.Split('|'));
            while (await reader.CallAsync("GET", first) is not "1") await cluster.Virtual.AdvanceAsync(Delay / 5);

            await reader.ExpectAsync($"GET {second} => 1");
            await transaction;
        });

    [Fact]
    public void A_script_writes_undeclared_keys_of_its_owner_in_one_round_trip_and_replicates() => RespCluster.Run(
        2,
        async cluster =>
        {
            DelayAll(cluster);
            TestClient client = cluster.Connect();
            string key = cluster.KeyOwnedBy(1);
            string undeclared = cluster.KeyOwnedBy(1, "other");
            TimeSpan oneWrite = await TimeAsync(cluster, client.CallAsync("INCR", undeclared));

            Task script = client.CallAsync("EVAL", "redis.call('incr', ARGV[1])", 1, key, undeclared);

            (await TimeAsync(cluster, script)).ShouldBe(oneWrite);
            cluster.Virtual.Kill(cluster.Virtual.Nodes[1]);
            await client.ExpectAsync($"GET {undeclared} => 2");
        },
        node => node.AddGroup(PinyonNodeOptions.DefaultGroup, group => group.ReplicaCount = 1));

    [Fact]
    public void A_script_that_writes_an_undeclared_hot_key_invalidates_near_caches() => RespCluster.Run(
        2,
        async cluster =>
        {
            DelayAll(cluster);
            string key = cluster.KeyOwnedBy(1);
            TestClient reader = cluster.Connect();
            await reader.CallAsync("SET", key, 1);
            for (int i = 0; i < 50; i++) await reader.CallAsync("GET", key);
            (await TimeAsync(cluster, reader.CallAsync("GET", key))).ShouldBe(TimeSpan.Zero);

            await cluster.Connect(1).CallAsync("EVAL", "redis.call('incr', ARGV[1])", 0, key);

            await reader.ExpectAsync($"GET {key} => 2");
        },
        node => node.AddGroup(PinyonNodeOptions.DefaultGroup, group => group.NearCacheMinReadsPerSecond = 0));

    [Theory]
    [InlineData("SADD", "SMOVE {0} {1} x => :1")]
    [InlineData("LPUSH", "LMOVE {0} {1} LEFT RIGHT => x")]
    [InlineData("RPUSH", "RPOPLPUSH {0} {1} => x")]
    [InlineData("RPUSH", "LMPOP 2 {1} {0} RIGHT => [{0}, [x]]")]
    public void Moving_an_element_between_owners_does_not_copy_the_collection(string add, string move) =>
        Run(3, async cluster =>
        {
            const int Items = 2_000;
            TestClient client = cluster.Connect();
            string source = cluster.KeyOwnedBy(1);
            await client.CallAsync([add, source, .. Enumerable.Range(0, Items).Select(static i => $"{i,500}"), "x"]);
            long allocated = Allocations.OnThisThread();

            await client.ExpectAsync(string.Format(move, source, cluster.KeyOwnedBy(2)));

            (Allocations.OnThisThread() - allocated).ShouldBeLessThan(Items * 500);
        });

    [Theory]
    [InlineData(2)]
    [InlineData(1)]
    public void A_script_cannot_revive_a_hash_field_that_a_reader_has_seen_expire(int declared) =>
        Run(2, async cluster =>
        {
            const string Script =
                "redis.call('exists', ARGV[2])" + Wait + "redis.call('hpersist', ARGV[3], 'fields', 1, 0)";
            string key = cluster.KeyOwnedBy(0);
            string[] keys = [cluster.KeyOwnedBy(1), key];
            TestClient reader = cluster.Connect();
            await reader.PipelineAsync($"HSET {key} 0 x 1 y", $"HPEXPIRE {key} 45 FIELDS 1 0");
            Task script = cluster.Connect()
                .CallAsync(["EVAL", Script, declared, .. keys[..declared], 2, cluster.KeyOwnedBy(0, "other"), key]);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(50));

            string during = await reader.CallAsync("HGET", key, 0);
            await script;

            (await reader.CallAsync("HGET", key, 0)).ShouldBe(during);
        });

    [Fact]
    public void Pipelined_transactions_blocked_by_a_long_script_stay_in_order() => Run(2, async cluster =>
    {
        string other = cluster.KeyOwnedBy(1, "other");
        string key = cluster.KeyOwnedBy(1);
        cluster.Connect().Send("EVAL", Distributed + Wait, 1, key, 170);
        await cluster.Virtual.AdvanceAsync(40 * Delay);
        string[] writes = [$"INCR {other}", $"INCR {other}", $"APPEND {key} 1", $"APPEND {key} 2"];

        await cluster.Connect().PipelineAsync([.. writes.SelectMany(static write => new[] { "MULTI", write, "EXEC" })]);

        await cluster.Connect().ExpectAsync($"GET {key} => 12");
    });

    [Fact]
    public void A_keyless_script_on_a_resumed_owner_sees_writes_to_the_fallback_node() => Run(2, async cluster =>
    {
        string key = cluster.KeyOwnedBy(1);
        object[] script = ["EVAL", "return redis.call('incr', ARGV[1])", 0, key];
        TestClient client = cluster.Connect(1);
        await client.CallAsync(script);
        cluster.Virtual.Freeze(cluster.Virtual.Nodes[1]);
        await cluster.Connect().ExpectAsync($"SET {key} 10 => OK");

        Task healing = cluster.Virtual.HealAsync();

        (await client.CallAsync(script)).ShouldBe(":11");
        await healing;
    });

    [Fact]
    public void A_write_that_waits_for_a_lock_does_not_stall_a_slot_migration() => Run(2, async cluster =>
    {
        string locked = cluster.KeyOwnedBy(1, "a");
        string[] others = [.. Enumerable.Range(0, 20).Select(i => cluster.KeyOwnedBy(1, $"{i}-"))];
        cluster.Connect().Send("EVAL", Distributed + Wait, 1, locked, 110);
        await cluster.Virtual.AdvanceAsync(40 * Delay);
        Task<string[]> writes = cluster.Connect().PipelineAsync([.. others.Append(locked).Select(k => $"INCR {k}")]);
        await cluster.Virtual.AdvanceAsync(4 * Delay);
        TestClient reader = cluster.Connect();

        for (Task join = cluster.AddAsync(); !join.IsCompleted;)
        {
            (await TimeAsync(cluster, reader.CallAsync(["EXISTS", .. others]))).ShouldBeLessThan(100 * Delay);
        }

        (await writes).ShouldAllBe(reply => reply == ":1");
    });

    [Theory]
    [InlineData("reader")]
    [InlineData("writer")]
    public void Scripts_that_only_read_or_wait_for_one_key_delay_no_other_script(string token) =>
        RunWithTokens(async cluster =>
        {
            for (int i = 0; i < 2 * ScriptEngine.MaxRunning; i++)
            {
                (await LogInAsync(cluster, token)).Send("EVAL", Distributed + Wait, 1, cluster.KeyOwnedBy(1), 200);
            }

            await cluster.Virtual.AdvanceAsync(40 * Delay);
            TestClient client = await LogInAsync(cluster, "writer");

            (await TimeAsync(cluster, client.CallAsync("EVAL", Distributed, 0))).ShouldBeLessThan(40 * Delay);
        });

    [Fact]
    public void A_read_with_a_read_only_token_is_not_starved_by_continuous_writes() => RunWithTokens(async cluster =>
    {
        string busy = cluster.KeyOwnedBy(0);
        TestClient writer = await LogInAsync(cluster, "writer");
        Task<string> read = (await LogInAsync(cluster, "reader")).CallAsync("SINTER", busy, cluster.KeyOwnedBy(1));

        for (int i = 0; !read.IsCompleted; i++)
        {
            await writer.CallAsync("SADD", busy, i);
            await cluster.Virtual.AdvanceAsync(Delay);
        }

        (await read).ShouldBe("[]");
    });

    [Fact]
    public void A_writing_transaction_across_databases_must_start_in_a_writable_one() => RunWithTokens(async cluster =>
    {
        TestClient reader = await LogInAsync(cluster, "reader");

        string[] replies = await reader.PipelineAsync("MULTI", "GET a", "SELECT 1", "EVAL return(1) 1 b", "EXEC");

        replies[^1].ShouldStartWith("-EXECABORT");
    });

    [Fact]
    public void A_read_only_token_may_count_the_database_between_the_keys_of_a_transaction() =>
        RunWithTokens(async cluster =>
        {
            TestClient reader = await LogInAsync(cluster, "reader");

            string[] replies = await reader.PipelineAsync("MULTI", "GET a", "DBSIZE", "GET b", "EXEC");

            replies[^1].ShouldBe("[(nil), :0, (nil)]");
        });

    private static void RunWithTokens(Func<RespCluster, Task> test)
    {
        TestTokens tokens = new TestTokens()
            .Add("reader", RespPermissions.Read)
            .Add("writer", RespPermissions.Read | RespPermissions.Write);
        Run(2, test, new RespOptions { Authenticator = tokens });
    }

    private static async Task<TestClient> LogInAsync(RespCluster cluster, string token)
    {
        TestClient client = cluster.Connect();
        await client.CallAsync("AUTH", token);
        return client;
    }

    private static void Run(int nodes, Func<RespCluster, Task> test, RespOptions? options = null) => RespCluster.Run(
        nodes,
        cluster =>
        {
            DelayAll(cluster);
            return test(cluster);
        },
        options: options);

    private static void DelayAll(RespCluster cluster)
    {
        foreach (VirtualNode node in cluster.Virtual.Nodes) cluster.Virtual.Delay(node, Delay);
    }

    private static async Task<TimeSpan> TimeAsync(RespCluster cluster, Task task)
    {
        long start = cluster.Virtual.Time.GetTimestamp();
        await task;
        return cluster.Virtual.Time.GetElapsedTime(start);
    }

    private static async Task CheckAsync(RespCluster cluster, int seed, int servers, Func<Task> meanwhile)
    {
        DelayAll(cluster);
        var checker = new SerializabilityChecker(seed);
        await checker.RunAsync([.. Enumerable.Range(0, 6).Select(Connect)], steps: 50, meanwhile);
        checker.TransferCount.ShouldBeGreaterThan(50);

        SendCommands Connect(int number)
        {
            TestClient client = cluster.Connect(number % servers);
            return async commands =>
            {
                // A client of the single owner needs no network, so it would never let virtual time pass.
                if (cluster.Virtual.Nodes[0].GetGroup().Api.Local.HasSingleOwner)
                {
                    await cluster.Virtual.AdvanceAsync(Delay);
                }

                foreach (string command in commands) client.Send(command);
                var replies = new RespReply[commands.Length];
                for (int i = 0; i < replies.Length; i++) replies[i] = await client.ReadReplyAsync();
                return replies;
            };
        }
    }
}
